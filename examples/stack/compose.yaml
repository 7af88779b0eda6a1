# One container as broker, console, schema registry and init job:
#   SHOP_PASSWORD=change-me docker compose -f examples/stack/compose.yaml up --build --wait
services:
  kafka:
    build: ../..
    ports:
      - "127.0.0.1:9092:9092" # Kafka clients; other containers use kafka:9092
      - "127.0.0.1:8081:8081" # the schema registry; other containers use http://kafka:8081
      - "127.0.0.1:9644:9644" # the console: http://localhost:9644
    environment:
      SLUICE_SCHEMA_REGISTRY: 0.0.0.0:8081
      SLUICE_INIT: /setup/setup.yaml # the container is healthy once this is applied
      SHOP_PASSWORD: ${SHOP_PASSWORD:?choose a password for the user shop}
    volumes:
      - .:/setup:ro
      - data:/var/lib/kafka/data

volumes:
  data:
