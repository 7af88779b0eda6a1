#!/usr/bin/env bash
# The seconds of each command that moves many records, as a table in Markdown: records.sh > TABLE
#
# A record is an order of about 200 bytes of JSON. The CPU is the command's own. Needs kcat and jq. Everything is on loopback.
#
#   RECORDS (200000)   ONLY (a regular expression for the rows that are timed)   PORT (24400, and the next)   SLUICE (bin/sluice)
set -euo pipefail
# shellcheck source=compat-tests/perf/brokers.sh
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
records=${RECORDS:-200000} port=${PORT:-24400} run=$(mktemp -d)
export SLUICE_BOOTSTRAP=127.0.0.1:$port SLUICE_SCHEMA_REGISTRY_URL=http://127.0.0.1:$((port + 1))
trap 'end_all; rm -rf "$run"' EXIT
cd "$run"
argv=("$sluice" serve --listen "$SLUICE_BOOTSTRAP" --data data --admin off --schema-registry "${SLUICE_SCHEMA_REGISTRY_URL#*//}")
begin "$port" broker.log
"$sluice" wait >&2

seq "$records" | awk '{
  printf "{\"id\":%d,\"customer\":\"customer-%d\",\"total\":%.2f,\"paid\":%s,", $1, $1 % 9973, $1 % 20000 / 100, $1 % 3 ? "true" : "false"
  printf "\"note\":\"leave it at the back door, and ring twice\",\"items\":[{\"sku\":\"tea-%d\",\"count\":2},{\"sku\":\"cup-%d\",\"count\":1}]}\n", $1 % 97, $1 % 89
}' > orders
jq -c '{key: .customer, value: ., headers: {source: "shop"}}' orders > orders.jsonl
{ echo id,customer,total,note; jq -r '[.id, .customer, .total, .note] | @csv' orders; } > orders.csv
cat > order.proto <<'P'
syntax = "proto3";
message Order {
  message Item { string sku = 1; int32 count = 2; }
  int32 id = 1; string customer = 2; double total = 3; bool paid = 4; string note = 5; repeated Item items = 6;
}
P
cat > order.avsc <<'P'
{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, {"name": "customer", "type": "string"},
  {"name": "total", "type": "double"}, {"name": "paid", "type": "boolean"}, {"name": "note", "type": "string"},
  {"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item",
    "fields": [{"name": "sku", "type": "string"}, {"name": "count", "type": "int"}]}}}]}
P

# row WHAT COMMAND...: a row that is not selected still runs if it writes, because later ones read its topic.
row() {
  local TIMEFORMAT='%R %U %S'
  [[ $1 =~ ${ONLY:-.} || $3 == produce ]] || return 0
  { time "${@:2}" > out 2> err; } 2> took || { cat err >&2; exit 1; }
  [[ ! $1 =~ ${ONLY:-.} ]] || awk -v what="$1" '{ printf "| %s | %.2f | %.2f |\n", what, $1, $2 + $3 }' took
}
for topic in lines kcat json csv protobuf avro; do "$sluice" topic create $topic --partitions 6 >&2; done
read_all=("$sluice" consume --until-end)

echo "| $records records | seconds | CPU, s |"
echo "|---|---|---|"
row "produce lines" "$sluice" produce lines < orders
row "the same with kcat" kcat -P -b "$SLUICE_BOOTSTRAP" -t kcat < orders
row "produce JSON records" "$sluice" produce json --input json < orders.jsonl
row "produce CSV" "$sluice" produce csv --input csv --rows objects < orders.csv
row "produce Protobuf" "$sluice" produce protobuf --value-schema-file order.proto --value-message Order < orders
row "produce Avro" "$sluice" produce avro --value-schema-file order.avsc < orders
row "consume lines" "${read_all[@]}" lines
row "the same with kcat" kcat -C -b "$SLUICE_BOOTSTRAP" -t lines -c "$records" -q
row "consume as JSON records" "${read_all[@]}" json -o json
row "consume as CSV" "${read_all[@]}" lines -o csv --column .value.total
row "consume Protobuf as JSON records" "${read_all[@]}" protobuf -o json --value-schema-file order.proto --value-message Order
row "consume Avro as JSON records" "${read_all[@]}" avro -o json --value-schema-file order.avsc
row "consume with a filter" "${read_all[@]}" lines --filter '.value.total > 199'
row "the same with jq, from a file" jq -c 'select(.total > 199)' orders
row "consume with a filter on an array" "${read_all[@]}" lines --filter 'any(.value.items[]; .sku == "tea-1")'
row "consume with a text" "${read_all[@]}" lines --contains customer-9972
row "consume the latest of each key" "${read_all[@]}" json --latest
row "copy" "$sluice" copy json copied
row "dump" "$sluice" dump --records data/json-*/*.log
