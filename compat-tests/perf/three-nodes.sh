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
soon=log.segment.delete.delay.ms=0
export KAFKA_REF_RUN=$run/kafka
trap 'end_all; "$kafka" stop' EXIT

KAFKA_REF_PROPS=$soon "$kafka" start 3 "$port" >&2
kafka_pids=$("$kafka" status | sed -E 's/.* pid ([0-9]+) .*/\1/' | paste -sd,)

# The nodes of Sluice have the files of Kafka's, with ports and folders of their own.
first=$((port + 10)) sluice_pids=
for n in 1 2 3; do
  dir=$run/sluice/$n; mkdir -p "$dir"
  sed -E "s#$run/kafka/#$run/sluice/#; $(for i in 1 2 3; do printf 's/:%d\\b/:%d/g; s/:%d\\b/:%d/g; ' $((port + i - 1)) $((first + i - 1)) $((port + 100 + i)) $((first + 100 + i)); done)" \
    "$run/kafka/$n/server.properties" > "$dir/server.properties"
  "$sluice" format --config "$dir/server.properties" --cluster-id MkU3OEVBNTcwNTJENDM2Qg > "$dir/format.log" 2>&1
  argv=("$sluice" serve --config "$dir/server.properties" --admin off)
  "${argv[@]}" > "$dir/out.log" 2>&1 &
  pids+=($!) sluice_pids+=${sluice_pids:+,}$!
done
for n in 0 1 2; do "$sluice" wait -b "127.0.0.1:$((first + n))" >&2; done

addresses() { echo "127.0.0.1:$1,127.0.0.1:$(($1 + 1)),127.0.0.1:$(($1 + 2))"; }
# Three JVMs on two cores need several gigabytes of traffic before their CPU per GB settles.
"$perf" compare -rounds 7 -warmup=false -scenarios "$list" -only rf3-1K -peer "kafka=$(addresses "$port")@$kafka_pids" >&2
"$perf" compare -rounds "$rounds" -scenarios "$list" -json "$results" ${ONLY:+-only "$ONLY"} \
  -peer "kafka=$(addresses "$port")@$kafka_pids" -peer "sluice=$(addresses "$first")@$sluice_pids" >&2 || say "some runs failed"
echo "$(date -I), commit $(git -C "$here" rev-parse --short HEAD), $rounds rounds interleaved in $((($(date +%s) - began) / 60)) minutes, load average at the end $(cut -d' ' -f1-3 /proc/loadavg), \`compat-tests/perf/three-nodes.sh\`:"
echo
"$perf" table -scenarios "$list" "$results"
say "results in $run"
