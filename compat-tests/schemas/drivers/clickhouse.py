"""ClickHouse's format AvroConfluent. Usage: clickhouse.py read JOB, with a value in hex on each line."""

import json
import sys

import chdb

job = json.loads(sys.argv[2])
columns = "id Int32, price Tuple(cents Int32), items Map(String, Int32), note String"
data = "".join(sys.stdin.read().split())
settings = f"format_avro_schema_registry_url = '{job['registry']}', input_format_avro_allow_missing_fields = 1"
query = f"SELECT * FROM format(AvroConfluent, '{columns}', unhex('{data}')) SETTINGS {settings}"
for line in str(chdb.query(query, "JSONEachRow")).splitlines():
    print(json.dumps({name: value for name, value in json.loads(line).items() if value != ""}))
