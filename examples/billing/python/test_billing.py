"""Needs requirements.txt and Sluice's wheel, which has the fixture `kafka`."""

from billing import billing


def test_bills_an_order(kafka):
    kafka.create_topic("orders", partitions=3)
    with billing(kafka.bootstrap_servers):
        kafka.wait_for_assignment("billing")
        kafka.send("orders", "tea")
        kafka.wait_for_records("invoices", 1)
        assert kafka.values("invoices") == ["invoice for tea"]
