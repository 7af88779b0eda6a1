"""Follows the commands of clear_test.go with librdkafka."""

import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

cluster = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
topic = os.environ["TOPIC"]
producer = Producer({**cluster, "enable.idempotence": True})
transactional = Producer({**cluster, "transactional.id": topic})
transactional.init_transactions()
consumer = Consumer({**cluster, "group.id": topic, "auto.offset.reset": "error", "fetch.wait.max.ms": 100})
consumer.subscribe([topic])


def send(client, value):
    errors = []
    client.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    client.flush()
    if errors != [None]:
        raise KafkaException(errors)


def poll(read):
    message = consumer.poll(0.5)
    if message is None:
        return
    if message.error():
        raise KafkaException(message.error())
    read.append(message.value().decode())


for line in sys.stdin:
    command, _, value = line.strip().partition(" ")
    read = []
    if command == "send":
        send(producer, value)
    elif command == "begin":
        transactional.begin_transaction()
    elif command == "add":
        send(transactional, value)
    elif command == "commit":
        transactional.commit_transaction()
    elif command == "rewind":
        consumer.seek(TopicPartition(topic, 0, 0))
        poll(read)
    else:
        while value not in read:
            poll(read)
        consumer.commit(asynchronous=False)
    print(" ".join(read), flush=True)
consumer.close()
