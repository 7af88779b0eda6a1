"""The terminal UI Kaskade, without a terminal. Usage: kaskade_ui.py read JOB"""

import asyncio
import json
import sys

from kaskade.consumer import KaskadeConsumer, ListRecords
from kaskade.deserializers import Deserialization

job = json.loads(sys.argv[2])


async def shown_records():
    kafka = {"bootstrap.servers": job["bootstrap"], "auto.offset.reset": "earliest"}
    registry = {"url": job["registry"]}
    app = KaskadeConsumer(job["topic"], kafka, registry, {}, {}, Deserialization.BYTES, Deserialization.REGISTRY)
    async with app.run_test() as pilot:
        table = app.query_one(ListRecords)
        while len(table.records) < job["records"]:
            await app.workers.wait_for_complete()
            await pilot.press("n")  # consume more
        return list(table.records.values())


for record in asyncio.run(shown_records()):
    print(json.dumps(record.value_deserialized()))
