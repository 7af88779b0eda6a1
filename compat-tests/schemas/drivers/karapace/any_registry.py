"""A pytest plug-in with the fixtures that point Karapace's tests at the registry in $REGISTRY_URL."""

import os
import sys
from collections.abc import AsyncIterator
from types import SimpleNamespace
from unittest.mock import MagicMock
from urllib.parse import quote

import pytest
import requests
from karapace.core.client import Client

URL = os.environ["REGISTRY_URL"]

# The tests import Karapace's server without running it. These are its telemetry and what its build makes.
for unused in (
    "karapace.core.protobuf.protopace",
    "karapace.core.protobuf.protopace.protopace",
    "karapace.version",
    "opentelemetry.exporter.otlp.proto.grpc.metric_exporter",
    "opentelemetry.exporter.otlp.proto.grpc.trace_exporter",
):
    sys.modules[unused] = MagicMock(__version__="0")


def empty_the_registry() -> None:
    """The tests expect a new registry each. A subject can go only after those that refer to it."""
    requests.put(f"{URL}/mode", json={"mode": "READWRITE"})
    requests.delete(f"{URL}/config")
    left = None
    while (subjects := requests.get(f"{URL}/subjects?deleted=true").json()) != left:
        left = subjects
        for subject in subjects:
            name = quote(subject, safe="")
            requests.delete(f"{URL}/mode/{name}")
            requests.delete(f"{URL}/subjects/{name}")
            requests.delete(f"{URL}/subjects/{name}?permanent=true")


@pytest.fixture
def kafka_servers() -> SimpleNamespace:
    return SimpleNamespace(bootstrap_servers=[os.environ["BOOTSTRAP"]])


@pytest.fixture
def registry_cluster() -> SimpleNamespace:
    empty_the_registry()
    return SimpleNamespace(schemas_topic="_schemas")


@pytest.fixture
async def registry_async_client(registry_cluster: SimpleNamespace) -> AsyncIterator[Client]:
    client = Client(server_uri=URL)
    yield client
    await client.close()
