"""The aiokafka application of TestEvents. application_test.go describes its input and output."""
import asyncio
import os
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

BOOTSTRAP, TOPIC = os.environ["BOOTSTRAP"], os.environ["TOPIC"]
TRANSACTIONAL_ID = os.environ.get("TRANSACTIONAL_ID")
PARTITIONS = int(os.environ["PARTITIONS"])


async def consume():
    consumer = AIOKafkaConsumer(
        TOPIC, bootstrap_servers=BOOTSTRAP, group_id=TOPIC,
        auto_offset_reset="earliest", isolation_level="read_committed",
    )
    await consumer.start()
    while True:
        try:
            message = await consumer.getone()
            print("read", message.key.decode(), flush=True)
        except KafkaError as error:
            print(repr(error), file=sys.stderr)
            await asyncio.sleep(0.1)  # a lasting error would starve the producer


async def main():
    results = []

    async def start(first, count, size):
        for key in range(first, first + count):
            results.append(await producer.send(TOPIC, os.urandom(size), str(key).encode(), key % PARTITIONS))

    async def wait():
        try:
            await asyncio.gather(*results)
        finally:
            results.clear()

    producer = AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, enable_idempotence=True, transactional_id=TRANSACTIONAL_ID)
    await producer.start()
    consuming = asyncio.create_task(consume())
    commands = {
        "start": start,
        "wait": wait,
        "begin": producer.begin_transaction,
        "commit": producer.commit_transaction,
        "abort": producer.abort_transaction,
    }
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *arguments = line.split()
        try:
            await commands[name](*map(int, arguments))
            print("ok", flush=True)
        except Exception as error:
            print("failed", repr(error), flush=True)
    consuming.cancel()


asyncio.run(main())
