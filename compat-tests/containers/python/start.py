"""Starts the image with Testcontainers for Python. ../testcontainers_test.go describes the protocol."""

import sys

from testcontainers.community.kafka import KafkaContainer, RedpandaContainer

image, mode = sys.argv[1:]
container = RedpandaContainer(image) if mode == "redpanda" else KafkaContainer(image)
if mode == "kraft":
    container.with_kraft()
with container:
    print("bootstrap", container.get_bootstrap_server(), flush=True)
    sys.stdin.read()
