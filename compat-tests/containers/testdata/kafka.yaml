# Services that start Kafka's scripts on its sample files, or mount a ZooKeeper broker's file.
# ../definitions_test.go runs them.
x-service: &service
  image: sluice

services:
  sample-zookeeper:
    <<: *service
    command: >-
      bin/kafka-server-start.sh config/server.properties --override zookeeper.connect=zookeeper:2181
      --override listeners=PLAINTEXT://0.0.0.0:9092 --override advertised.listeners=PLAINTEXT://localhost:19001
    ports: ["19001:9092"]

  sample-kraft:
    <<: *service
    working_dir: /opt/kafka
    command:
      - sh
      - -c
      - >-
        bin/kafka-storage.sh format -t $$(bin/kafka-storage.sh random-uuid) -c config/kraft/server.properties &&
        bin/kafka-server-start.sh config/kraft/server.properties --override advertised.listeners=PLAINTEXT://localhost:19002
    ports: ["19002:9092"]

  sample-standalone:
    <<: *service
    command:
      - sh
      - -c
      - >-
        kafka-storage.sh format --standalone -t $$(kafka-storage.sh random-uuid) -c /opt/kafka/config/server.properties &&
        kafka-server-start.sh /opt/kafka/config/server.properties --override advertised.listeners=PLAINTEXT://localhost:19003
    ports: ["19003:9092"]

  mounted:
    <<: *service
    volumes: ["./zookeeper-broker.properties:/opt/kafka/config/server.properties:ro"]
    ports: ["19004:9092"]
