"""The Python readers of TestRandomLogs, as the argument says. logs_read_test.go describes their input and output."""
import asyncio
import os
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

MAX_WAIT_MS, LINGER_SECONDS = 50, 0.2


class Read:
    """One line of the input, and the output for it."""

    def __init__(self, line):
        self.id, self.bootstrap, self.topic, self.isolation, *numbers = line.split()
        self.fetch_bytes, self.start, self.last, self.end = map(int, numbers)
        self.output = [self.id]
        self.deadline = None

    def deliver(self, offset, key, value):
        self.output.append(f"{offset}:{key.decode()}:{-1 if value is None else len(value)}")

    def goes_on(self, at_end):
        if at_end and self.deadline is None:
            self.deadline = time.monotonic() + LINGER_SECONDS
        return self.deadline is None or time.monotonic() < self.deadline

    def options(self):
        """Returns the options that kafka-python and aiokafka share."""
        size = {"max_partition_fetch_bytes": self.fetch_bytes} if self.fetch_bytes else {}
        return {"bootstrap_servers": self.bootstrap, "client_id": self.id, "isolation_level": self.isolation,
                "fetch_max_wait_ms": MAX_WAIT_MS, "auto_offset_reset": "none", **size}


def read_confluent(read):
    from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

    size = {"max.partition.fetch.bytes": read.fetch_bytes} if read.fetch_bytes else {}
    consumer = Consumer({
        "bootstrap.servers": read.bootstrap, "client.id": read.id, "group.id": read.id, "enable.auto.commit": False,
        "isolation.level": read.isolation, "fetch.wait.max.ms": MAX_WAIT_MS, "enable.partition.eof": True,
        "check.crcs": True, **size,
    })
    consumer.assign([TopicPartition(read.topic, 0, read.start)])
    at_end = False
    while read.goes_on(at_end):
        message = consumer.poll(0.05)
        if message is None:
            continue
        if not message.error():
            read.deliver(message.offset(), message.key(), message.value())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            at_end = message.offset() >= read.end
        else:
            raise KafkaException(message.error())
    consumer.close()


def read_kafka_python(read):
    from kafka import KafkaConsumer, TopicPartition

    partition = TopicPartition(read.topic, 0)
    consumer = KafkaConsumer(**read.options())
    consumer.assign([partition])
    consumer.seek(partition, read.start)
    while read.goes_on(consumer.position(partition) >= read.end):
        for record in consumer.poll(timeout_ms=50).get(partition, []):
            read.deliver(record.offset, record.key, record.value)
    consumer.close()


async def read_aiokafka(read):
    from aiokafka import AIOKafkaConsumer, TopicPartition

    partition = TopicPartition(read.topic, 0)
    async with AIOKafkaConsumer(**read.options()) as consumer:
        consumer.assign([partition])
        consumer.seek(partition, read.start)
        while read.goes_on(await consumer.position(partition) >= read.end):
            for record in (await consumer.getmany(timeout_ms=50)).get(partition, []):
                read.deliver(record.offset, record.key, record.value)


def read_pykafka(read):
    from pykafka import KafkaClient

    client = KafkaClient(read.bootstrap, broker_version="0.10.0")
    size = {"fetch_message_max_bytes": read.fetch_bytes} if read.fetch_bytes else {}
    consumer = client.topics[read.topic].get_simple_consumer(
        compacted_topic=True, auto_start=False, fetch_wait_max_ms=MAX_WAIT_MS, **size)
    consumer._running = True  # so that fetch works without the threads, which would begin at the log's start
    consumer._partitions_by_id[0].set_offset(read.start - 1)
    offset = -1
    while read.goes_on(offset >= read.last):
        consumer.fetch()
        while (message := consumer.consume(block=False)) is not None:
            read.deliver(message.offset, message.partition_key, message.value)
            offset = message.offset
    consumer._running = False


def run(line):
    read = Read(line)
    try:
        READERS[sys.argv[1]](read)
    except Exception:
        print(line, traceback.format_exc(), file=sys.stderr, flush=True)
        os._exit(1)  # the other threads may never end
    os.write(1, (" ".join(read.output) + "\n").encode())  # print would mix the lines of the threads


READERS = {
    "confluent-kafka": read_confluent,
    "kafka-python": read_kafka_python,
    "aiokafka": lambda read: asyncio.run(read_aiokafka(read)),
    "pykafka": read_pykafka,
}
with ThreadPoolExecutor(6) as pool:
    pool.map(run, sys.stdin)
