"""A worker of queue q at the client's defaults. Each job is its duration in milliseconds."""

import sys
import time

from confluent_kafka import ShareConsumer

consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "q"})
consumer.subscribe(["q"])
while True:
    for job in consumer.poll(1.0):
        if job.error():
            print(job.error(), file=sys.stderr)
            continue
        duration_ms = int(job.value() or 0)
        print(f"ran {duration_ms} ms", flush=True)
        time.sleep(duration_ms / 1000)
