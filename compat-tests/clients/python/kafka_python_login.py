"""Logs in as alice with each MECHANISM:PASSWORD argument and prints the outcomes."""

import os
import sys

from kafka import KafkaAdminClient
from kafka.errors import KafkaError

for attempt in sys.argv[1:]:
    mechanism, password = attempt.split(":")
    try:
        admin = KafkaAdminClient(
            bootstrap_servers=os.environ["BOOTSTRAP"],
            bootstrap_timeout_ms=4000,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism=mechanism,
            sasl_plain_username="alice",
            sasl_plain_password=password,
        )
        admin.list_topics()
        admin.close()
        print(attempt, "accepted")
    except KafkaError as error:
        print(attempt, "refused", error)
