"""Logs in as alice with each METHOD:SECRET argument and prints the outcomes."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import KafkaException, Producer


def settings(method, secret):
    if method == "OAUTHBEARER":
        return {"sasl.mechanism": method, "oauth_cb": lambda _: (secret, time.time() + 600)}
    if method == "OIDC":
        return {
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.method": "oidc",
            "sasl.oauthbearer.token.endpoint.url": os.environ["TOKEN_URL"],
            "sasl.oauthbearer.client.id": "alice",
            "sasl.oauthbearer.client.secret": secret,
        }
    return {"sasl.mechanism": method, "sasl.username": "alice", "sasl.password": secret}


def outcome(attempt):
    common = {"bootstrap.servers": os.environ["BOOTSTRAP"], "security.protocol": "SASL_PLAINTEXT", "log_level": 0}
    try:
        producer = Producer(common | settings(*attempt.split(":")))
        producer.poll(0)
        producer.list_topics(timeout=10)
    except (KafkaException, ValueError) as error:
        return f"{attempt} refused {error}"
    return f"{attempt} accepted"


with ThreadPoolExecutor(len(sys.argv)) as pool:
    print("\n".join(pool.map(outcome, sys.argv[1:])))
