"""A worker of queue q at the client's defaults. See defaultQueue for its jobs and its output."""

import sys
import time

from confluent_kafka import ShareConsumer

consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "q"})
consumer.subscribe(["q"])
while True:
    jobs = consumer.poll(1.0)
    for job in jobs:
        if job.error():
            print(job.error(), file=sys.stderr)
            continue
        value = (job.value() or b"0").decode()
        print(f"ran {value} at {time.time_ns() // 1_000_000}", flush=True)
        time.sleep(int(value.split(",")[0]) * int(sys.argv[2]) / 1000)
    if jobs:
        print(f"finished at {time.time_ns() // 1_000_000}", flush=True)
