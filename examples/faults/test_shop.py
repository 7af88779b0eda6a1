"""Tests of shop.py under faults. See docs/guides/test-controls.md."""

import pytest
from shop import OrderFailed, Shop
from sluice_kafka import Broker


def test_order_is_stored(kafka):
    Shop(kafka.bootstrap_servers).order("tea")
    assert kafka.values("orders") == ["tea"]


def test_retriable_error_is_retried(kafka):
    fault = kafka.controls.add_fault(api="Produce", topic="orders", error="NOT_ENOUGH_REPLICAS", count=2)
    Shop(kafka.bootstrap_servers).order("tea")
    assert kafka.controls.hits(fault) == 2
    assert kafka.values("orders") == ["tea"]


def test_permanent_error_reaches_the_caller(kafka):
    kafka.controls.add_fault(api="Produce", topic="orders", error="TOPIC_AUTHORIZATION_FAILED")
    with pytest.raises(OrderFailed, match="TOPIC_AUTHORIZATION_FAILED"):
        Shop(kafka.bootstrap_servers).order("tea")


@pytest.mark.parametrize("idempotent, expected", [(True, ["tea"]), (False, ["tea", "tea"])])
def test_lost_acknowledgement(kafka, idempotent, expected):
    kafka.controls.add_fault(api="Produce", drop="after", count=1)
    Shop(kafka.bootstrap_servers, idempotent).order("tea")
    assert kafka.values("orders") == expected


@pytest.fixture
def cluster():
    cluster = Broker(nodes=3)
    yield cluster
    cluster.stop()


def test_leader_stops(cluster):
    shop = Shop(cluster.bootstrap_servers)
    shop.order("tea")
    cluster.controls.move_leader("orders", 0, 2)
    cluster.controls.stop_node(2)
    shop.order("coffee")
    assert cluster.values("orders") == ["tea", "coffee"]
