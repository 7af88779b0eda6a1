#!/usr/bin/env bash
# The kcat reader of TestRandomLogs. logs_read_test.go describes its input and output.
set -euo pipefail
[ $# -gt 0 ] || exec xargs -L 1 -P 6 "$0"
id=$1 bootstrap=$2 topic=$3 isolation=$4 fetch_bytes=$5 start=$6
options=(-X "client.id=$id" -X "isolation.level=$isolation" -X fetch.wait.max.ms=50)
[ "$fetch_bytes" = 0 ] || options+=(-X "max.partition.fetch.bytes=$fetch_bytes")
records=$(kcat -C -q -e -b "$bootstrap" -t "$topic" -p 0 -o "$start" "${options[@]}" -f ' %o:%k:%S')
echo "$id$records"
