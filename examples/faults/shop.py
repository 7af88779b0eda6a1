"""The application that test_shop.py tests. See docs/guides/test-controls.md."""

from confluent_kafka import KafkaError, Producer


class OrderFailed(Exception):
    """The broker did not confirm the order."""


class Shop:
    def __init__(self, bootstrap: str, idempotent: bool = True) -> None:
        self._producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": idempotent})

    def order(self, item: str) -> None:
        """Returns once the broker has stored the order."""
        results: list[KafkaError | None] = []
        self._producer.produce("orders", item.encode(), on_delivery=lambda error, _: results.append(error))
        self._producer.flush()
        if results[0] is not None:
            raise OrderFailed(results[0].name())
