# Three nodes without authentication: docker compose -f examples/cluster/compose.yaml up --build
# Containers connect to kafka1:19092, and clients on the host to localhost:9092.
# docs/develop/testing.md says how far this file is tested.
x-node: &node
  build: ../..
  restart: unless-stopped
  stop_grace_period: 1m

x-environment: &environment
  SLUICE_PROFILE: kafka
  CLUSTER_ID: c2x1aWNlLWV4YW1wbGUtMQ # replace with a result of `sluice random-uuid`
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_LISTENERS: INTERNAL://:19092,HOST://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT

services:
  kafka1:
    <<: *node
    ports: ["127.0.0.1:9092:9092"]
    volumes: ["kafka1:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka1:19092,HOST://localhost:9092

  kafka2:
    <<: *node
    ports: ["127.0.0.1:9093:9092"]
    volumes: ["kafka2:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka2:19092,HOST://localhost:9093

  kafka3:
    <<: *node
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["kafka3:/var/lib/kafka/data"]
    environment:
      <<: *environment
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka3:19092,HOST://localhost:9094

volumes:
  kafka1:
  kafka2:
  kafka3:
