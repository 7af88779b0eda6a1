"""The librdkafka application of TestEvents. application_test.go describes its input and output."""
import os
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer

BOOTSTRAP, TOPIC = os.environ["BOOTSTRAP"], os.environ["TOPIC"]
TRANSACTIONAL_ID = os.environ.get("TRANSACTIONAL_ID")
PARTITIONS = int(os.environ["PARTITIONS"])


def report(line):
    os.write(1, f"{line}\n".encode())  # print would mix the lines of the two threads


def consume():
    consumer = Consumer({
        "bootstrap.servers": BOOTSTRAP,
        "group.id": TOPIC,
        "group.protocol": os.environ.get("GROUP_PROTOCOL", "classic"),
        "auto.offset.reset": "earliest",
    })
    consumer.subscribe([TOPIC])
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            print(message.error(), file=sys.stderr)
        else:
            report(f"read {message.key().decode()}")


def start(first, count, size):
    for key in range(first, first + count):
        producer.produce(TOPIC, os.urandom(size), str(key), key % PARTITIONS, lambda error, _: results.append(error))


def wait():
    while len(producer) > 0:
        producer.poll(1)
    errors = [error for error in results if error]
    results.clear()
    if errors:
        raise KafkaException(errors[0])


results = []
# A transaction's records would otherwise share one batch for each partition, and none would follow another in flight.
batching = {"linger.ms": 0, "batch.num.messages": 1} if TRANSACTIONAL_ID else {}
producer = Producer(
    {"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True, "transactional.id": TRANSACTIONAL_ID, **batching}
)
if TRANSACTIONAL_ID:
    producer.init_transactions()
threading.Thread(target=consume, daemon=True).start()
commands = {
    "start": start,
    "wait": wait,
    "begin": producer.begin_transaction,
    "commit": producer.commit_transaction,
    "abort": producer.abort_transaction,
}
for line in sys.stdin:
    name, *arguments = line.split()
    try:
        commands[name](*map(int, arguments))
        report("ok")
    except Exception as error:
        report(f"failed {error!r}")
