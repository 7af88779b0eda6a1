"""Replaces the conftest.py of moto's tests, whose account_id fixture calls STS."""

import os

import boto3
import pytest


@pytest.fixture
def account_id():
    return "123456789012"


@pytest.fixture(autouse=True)
def delete_queues():
    """Gives each test an empty broker, as moto's own reset would."""
    yield
    sqs = boto3.client("sqs", region_name="us-east-1", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    for url in sqs.list_queues().get("QueueUrls", []):
        sqs.delete_queue(QueueUrl=url)
