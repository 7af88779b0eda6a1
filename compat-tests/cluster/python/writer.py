"""A writer of the cluster's history with librdkafka: what clients_test.go does in Go, and programs_test.go reads."""
import os
import sys
import threading
import time

from confluent_kafka import Producer

bootstrap, topic, writer = sys.argv[1:4]
partitions, burst, interval_ms, buffered = (int(a) for a in sys.argv[4:8])
ending = threading.Event()


def await_end():
    sys.stdin.read()
    ending.set()


def report(partition, number):
    def on_delivery(error, message):
        if error is None:
            # librdkafka has no offset for a record that it knows to be there only because its repetition was refused.
            offset = -1 if message.offset() is None else message.offset()
            print(f"acked {partition} {offset} {number}", flush=True)
        else:
            print(f"failed {partition} {number} {error}", flush=True)
    return on_delivery


threading.Thread(target=await_end, daemon=True).start()
login = {
    "security.protocol": "SASL_SSL", "ssl.ca.location": os.environ["SECURE_CA"], "ssl.endpoint.identification.algorithm": "none",
    "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "app", "sasl.password": "secret",
} if "SECURE_CA" in os.environ else {}
timeouts = {"request.timeout.ms": 5000, "socket.timeout.ms": 6000}
if timeout_ms := os.environ.get("REQUEST_TIMEOUT_MS"):
    timeouts = {} if timeout_ms == "default" else dict.fromkeys(timeouts, int(timeout_ms))
producer = Producer(login | timeouts | {
    "bootstrap.servers": bootstrap, "enable.idempotence": "NOT_IDEMPOTENT" not in os.environ, "acks": "all", "message.timeout.ms": 0,
    "linger.ms": 0, "reconnect.backoff.max.ms": 500, "topic.metadata.refresh.fast.interval.ms": 100, "log_level": 3,
})
numbers = [0] * partitions
while not ending.is_set():
    for partition in range(partitions):
        for _ in range(burst):
            if len(producer) < buffered:
                producer.produce(topic, f"{writer}/{numbers[partition]}", partition=partition, on_delivery=report(partition, numbers[partition]))
                numbers[partition] += 1
    deadline = time.monotonic() + interval_ms / 1000
    while (left := deadline - time.monotonic()) > 0:
        producer.poll(left)
producer.flush()
print("done", flush=True)
