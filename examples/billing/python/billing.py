"""The application that test_billing.py tests. See docs/start/integration-tests.md."""

import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaException, Producer


def bill(bootstrap: str, stopping: threading.Event) -> None:
    """Writes an invoice for each order."""
    producer = Producer({"bootstrap.servers": bootstrap})
    with contextlib.closing(Consumer({"bootstrap.servers": bootstrap, "group.id": "billing"})) as consumer:
        consumer.subscribe(["orders"])
        while not stopping.is_set():
            for order in consumer.consume(timeout=0.1):
                if order.error():
                    raise KafkaException(order.error())
                producer.produce("invoices", b"invoice for " + order.value())
                producer.flush()


@contextlib.contextmanager
def billing(bootstrap: str) -> Iterator[None]:
    """Runs the application in the background."""
    stopping = threading.Event()
    with ThreadPoolExecutor() as threads:
        running = threads.submit(bill, bootstrap, stopping)
        try:
            yield
        finally:
            stopping.set()
            running.result()
