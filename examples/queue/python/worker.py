"""Processes the jobs of a queue with confluent-kafka (librdkafka).

pip install 'confluent-kafka>=2.16'
python worker.py localhost:9092 jobs

This client cannot renew a lock, so give the queue a --lock that is longer than any job.
"""

import sys
import time

from confluent_kafka import AcknowledgeType, ShareConsumer


def process(job: str, attempt: int) -> AcknowledgeType:
    """Stands for the real work."""
    print(job, "attempt", attempt, flush=True)
    if job.startswith("slow"):
        time.sleep(1)
    if job.startswith("invalid"):
        return AcknowledgeType.REJECT  # to the dead-letter topic
    if job.startswith("flaky") and attempt < 3:
        return AcknowledgeType.RELEASE  # again after the back-off
    return AcknowledgeType.ACCEPT


def main(args: list[str]) -> None:
    if len(args) < 2:
        sys.exit("usage: worker.py BOOTSTRAP QUEUE [TOPIC]")
    consumer = ShareConsumer(
        {
            "bootstrap.servers": args[0],
            "group.id": args[1],
            "share.acknowledgement.mode": "explicit",
            # A job's lock runs from its fetch, so take only what can be finished within one lock.
            "max.poll.records": 1,
            # By default, the poll after a job of five minutes fails. This is the maximum, one day.
            "max.poll.interval.ms": 86_400_000,
        }
    )
    try:
        consumer.subscribe([args[-1]])
        while True:
            # Each poll sends the acknowledgements of the one before.
            for message in consumer.poll(1.0):
                if message.error():
                    print(message.error(), file=sys.stderr)
                    continue
                job = (message.value() or b"").decode(errors="replace")
                consumer.acknowledge(message, process(job, message.delivery_count()))
    except KeyboardInterrupt:
        pass
    finally:
        consumer.close()


if __name__ == "__main__":
    main(sys.argv[1:])
