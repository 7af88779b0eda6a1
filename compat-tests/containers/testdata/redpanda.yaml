# One service for each way in which Compose files start Redpanda. ../definitions_test.go runs them.
x-service: &service
  image: sluice

services:
  # A flag and its value in one argument, two networks, and the registry on two ports.
  joined:
    <<: *service
    command:
      - redpanda
      - start
      - --kafka-addr inside://0.0.0.0:9092,host://0.0.0.0:19001
      - --advertise-kafka-addr inside://joined:9092,host://localhost:19001
      - --schema-registry-addr inside://0.0.0.0:8081,host://0.0.0.0:18001
      - --pandaproxy-addr 0.0.0.0:8082
      - --rpc-addr joined:33145
      - --seeds joined:33145
      - --mode dev-container
      - --default-log-level=warn
    ports: ["19001:19001", "18001:18001"]
    volumes: ["data:/var/lib/redpanda/data"]
    healthcheck:
      test: ["CMD-SHELL", "rpk cluster health | grep -E 'Healthy:.+true'"]

  # The command and flags in the first argument. rpk must find the port by itself.
  first-argument:
    <<: *service
    command: ["redpanda start --smp 1", "--kafka-addr 0.0.0.0:19002", "--advertise-kafka-addr localhost:19002"]
    ports: ["19002:19002"]
    healthcheck:
      test: ["CMD", "rpk", "cluster", "info"]

  # Nothing is advertised.
  string:
    <<: *service
    command: rpk redpanda start --overprovisioned --memory 512M --node-id 3 --check=false --set redpanda.default_topic_partitions=2
    ports: ["9092:9092"]
    healthcheck:
      test: ["CMD", "curl", "-sf", "http://localhost:9644/v1/status/ready"]

  # A shell as the entry point, and addresses from variables.
  shell:
    <<: *service
    entrypoint: ["/bin/bash", "-c", "exec /usr/bin/rpk redpanda start --smp=1"]
    environment:
      REDPANDA_KAFKA_ADDRESS: 0.0.0.0:9092
      REDPANDA_ADVERTISE_KAFKA_ADDRESS: localhost:19004
    ports: ["19004:9092"]
    healthcheck:
      test: ["CMD", "rpk", "topic", "list"]

  secured:
    <<: *service
    command: [redpanda, start, --kafka-addr=0.0.0.0:19005, --advertise-kafka-addr=localhost:19005, --set, redpanda.enable_sasl=true, --set, "redpanda.superusers=['admin']"]
    environment:
      RP_BOOTSTRAP_USER: admin:admin-secret
    ports: ["19005:19005", "18005:8081"]
    healthcheck:
      test: ["CMD", "rpk", "cluster", "info", "-X", "user=admin", "-X", "pass=admin-secret"]

  # An init step, whose command is for the entry point of Redpanda's image.
  init:
    <<: *service
    command: topic create created-by-init -p 2 --brokers joined:9092

volumes:
  data:
