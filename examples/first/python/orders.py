"""Writes two orders and reads them in a consumer group. See docs/start/first-application.md."""

import os

from kafka import KafkaConsumer, KafkaProducer


def main() -> None:
    bootstrap = os.environ.get("BOOTSTRAP", "localhost:9092")
    items = [b"tea", b"coffee"]

    producer = KafkaProducer(bootstrap_servers=bootstrap)
    for item in items:
        producer.send("orders", key=b"alice", value=item).get(timeout=30)
    producer.close()

    consumer = KafkaConsumer("orders", bootstrap_servers=bootstrap, group_id="billing", auto_offset_reset="earliest")
    for _ in items:
        record = next(consumer)
        print(f"offset {record.offset}: {record.key.decode()} ordered {record.value.decode()}")
    consumer.commit()
    consumer.close()


if __name__ == "__main__":
    main()
