#!/usr/bin/env bash
# Every figure of three-nodes.txt, of three nodes of Apache Kafka and three of Sluice beside each other, as a table in Markdown: three-nodes.sh > TABLE
#
# Each node is broker and controller. Sluice syncs, and Kafka does not. Everything is on loopback; what it starts it stops. Ten minutes for five
# rounds with ONLY=rf3.
#
#   ROUNDS (5)   PORT (24500: Kafka's three, Sluice's 10 above; controllers 100 above those)   RUN (a new folder: data and results)
#   ONLY         prefixes of scenarios, comma separated
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
rounds=${ROUNDS:-5} port=${PORT:-24500} run=${RUN:-$(mktemp -d)}
list=$here/three-nodes.txt results=$run/results.json
mkdir -p "$run"; rm -f "$results"
began=$(date +%s)
export KAFKA_REF_RUN=$run/kafka
trap 'end_all; "$kafka" stop' EXIT

begin_clusters "$port"
# Three JVMs on two cores need several gigabytes of traffic before their CPU per GB settles.
"$perf" compare -rounds 7 -warmup=false -scenarios "$list" -only rf3-1K -peer "$kafka_peer" >&2
"$perf" compare -rounds "$rounds" -scenarios "$list" -json "$results" ${ONLY:+-only "$ONLY"} \
  -peer "$kafka_peer" -peer "$sluice_peer" >&2 || say "some runs failed"
echo "$(date -I), commit $(git -C "$here" rev-parse --short HEAD), $rounds rounds interleaved in $((($(date +%s) - began) / 60)) minutes, load average at the end $(cut -d' ' -f1-3 /proc/loadavg), \`compat-tests/perf/three-nodes.sh\`:"
echo
"$perf" table -scenarios "$list" "$results"
say "results in $run"
