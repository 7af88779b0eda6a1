"""Logs in as alice with each MECHANISM:SECRET argument and prints the outcomes."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

from kafka import KafkaAdminClient
from kafka.errors import KafkaError
from kafka.net.sasl.oauth import AbstractTokenProvider


class Token(AbstractTokenProvider):
    def __init__(self, value):
        self.value = value

    def token(self):
        return self.value


def outcome(attempt):
    mechanism, secret = attempt.split(":")
    try:
        admin = KafkaAdminClient(
            bootstrap_servers=os.environ["BOOTSTRAP"],
            bootstrap_timeout_ms=10000,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism=mechanism,
            sasl_plain_username="alice",
            sasl_plain_password=secret,
            sasl_oauth_token_provider=Token(secret),
        )
        admin.list_topics()
        admin.close()
    except KafkaError as error:
        return f"{attempt} refused {error}"
    return f"{attempt} accepted"


with ThreadPoolExecutor(len(sys.argv)) as pool:
    print("\n".join(pool.map(outcome, sys.argv[1:])))
