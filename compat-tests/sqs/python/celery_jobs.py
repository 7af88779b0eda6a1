"""A Celery application. As a script, it submits tasks and waits for a worker to run them all."""

import os
import pathlib
import time

from celery import Celery

# Celery takes the endpoint from its URL, and the credentials from the environment.
app = Celery("celery_jobs", broker=os.environ["AWS_ENDPOINT_URL"].replace("http://", "sqs://"))
app.conf.broker_transport_options = {"is_secure": False, "region": os.environ["AWS_DEFAULT_REGION"]}
results = pathlib.Path(os.environ["RESULTS"])


@app.task(name="record", bind=True, acks_late=True)
def record(task, name):
    if name == "flaky" and task.request.retries == 0:
        raise task.retry(countdown=1)
    with results.open("a") as file:
        print(name, file=file)


if __name__ == "__main__":
    names = [f"job-{i}" for i in range(20)] + ["flaky"]
    results.touch()
    for name in names:
        record.delay(name)
    record.apply_async(["countdown"], countdown=2)
    wanted = sorted([*names, "countdown"])
    while len(results.read_text().split()) < len(wanted):
        time.sleep(0.1)
    assert sorted(results.read_text().split()) == wanted
