# A broker with a client in a container and any client on the host: docker compose -f examples/compose.yaml up --build
# Nothing is configured: a client is told an address that it can reach, the one in the container kafka's own, one on the host localhost:9092.
services:
  kafka:
    build: ..
    ports:
      - "127.0.0.1:9092:9092" # on the host: kcat -L -b localhost:9092
      - "127.0.0.1:9644:9644" # metrics, readiness and reset: curl localhost:9644/ready
    # Under another port of the host, say 29092, the broker must be told, as it cannot see it:
    #   ports: ["127.0.0.1:29092:9092"]
    #   environment: {SLUICE_PUBLISHED_PORT: 29092}
    volumes:
      - data:/var/lib/kafka/data

  client: # any image with a Kafka client would do
    build: ..
    depends_on:
      kafka:
        condition: service_healthy
    command: ["sh", "-c", "echo 'hello from a container' | sluice produce -b kafka:9092 greetings && sluice consume -b kafka:9092 greetings --until-end"]

volumes:
  data:
