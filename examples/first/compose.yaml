# The first application and its broker. See docs/start/container.md.
services:
  kafka:
    image: sluice
    ports:
      - "127.0.0.1:9092:9092" # clients on the host
      - "127.0.0.1:9644:9644" # the console and metrics
    environment:
      KAFKA_CREATE_TOPICS: "orders:1:1" # name:partitions:replicas
    volumes:
      - data:/var/lib/kafka/data

  app:
    image: orders
    build: go
    environment:
      BOOTSTRAP: kafka:9092
    depends_on:
      kafka:
        condition: service_healthy

volumes:
  data:
