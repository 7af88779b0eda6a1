#!/usr/bin/env bash
# Every figure of one-node.txt, of Apache Kafka and of Sluice in turn, as a table in Markdown: one-node.sh > TABLE
#
# Runs the scenarios with both brokers beside each other first, then, each with a broker of its own, what needs one that is fresh: memory of
# connections, many topics, start. Sluice syncs and Kafka does not, and Kafka is warmed up. Everything is on loopback; what it starts it
# stops. Half an hour for five rounds.
#
#   ROUNDS (5)   PORT (24300: Kafka; +1 Sluice, +2 and +3 the fresh ones; controllers 100 above)   RUN (a new folder: data and results)
#   LIST         another list of scenarios than one-node.txt
#   ONLY         prefixes of scenarios beside each other, comma separated; empty for none of them; FRESH= to leave out the others
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
rounds=${ROUNDS:-5} port=${PORT:-24300} run=${RUN:-$(mktemp -d)}
list=$here/${LIST:-one-node.txt} results=$run/results.json
mkdir -p "$run"; rm -f "$results"
began=$(date +%s)
trap end_all EXIT
# Files of a scenario's topics are removed when it is over, not a minute later, during another one.
soon=log.segment.delete.delay.ms=0

# fresh NAME PORT COMMAND...: a figure of a broker that has done nothing before. Its files stay until all is over: ext4 is slow to make files
# within a minute of removing many.
fresh() {
  local name=$1 port=$2; shift 2
  command_of "$name" "$port" "$run/fresh-$name-$1-$n" log.segment.delete.delay.ms=600000
  begin "$port" "$run/fresh-$name.log"
  sleep 3 # what a start leaves to be done
  timeout 180 "$perf" "$@" -bootstrap "127.0.0.1:$port" -pid "$pid" -label "$name" -json "$results" > "$run/fresh-$name.out" || say "$1 on $name failed"
  end
}
startup() { # NAME PORT
  command_of "$1" "$2" "$run/startup" $soon
  timeout 300 "$perf" startup -bootstrap "127.0.0.1:$2" -label "$1" -json "$results" -log "$run/fresh-$1.log" -- "${argv[@]}" > "$run/fresh-$1.out" || say "startup of $1 failed"
}

if [ "${ONLY-all}" ]; then
  command_of kafka "$port" "$run/kafka" $soon
  begin "$port" "$run/kafka.log"; kafka_pid=$pid
  command_of sluice $((port + 1)) "$run/sluice" $soon
  begin $((port + 1)) "$run/sluice.log"; sluice_pid=$pid
  compare() {
    "$perf" compare -rounds "$rounds" -scenarios "$list" -json "$results" "$@" \
      -peer "kafka=127.0.0.1:$port@$kafka_pid" -peer "sluice=127.0.0.1:$((port + 1))@$sluice_pid" >&2 || say "some runs failed"
  }
  # The JVM needs several gigabytes of traffic before its CPU per GB settles.
  "$perf" compare -rounds 4 -warmup=false -scenarios "$list" -only raw-100B,raw-1K-acks1-p1 -peer "kafka=127.0.0.1:$port@$kafka_pid" >&2
  say "beside each other"
  if [ "${ONLY-}" ]; then
    compare -only "$ONLY"
  else
    compare -only raw,consume,cli # each once before it counts: Kafka is warm after that
    compare -only open,e2e,pingpong,txn,group -warmup=false
  fi
  end_all
  rm -rf "$run/kafka" "$run/sluice"
fi
if [ "${FRESH-all}" ]; then
  for ((n = 1; n <= rounds; n++)); do
    order=(kafka sluice); ((n % 2)) || order=(sluice kafka)
    say "fresh brokers, round $n of $rounds"
    for name in "${order[@]}"; do
      at=$((port + 2)); [ "$name" = kafka ] || at=$((port + 3))
      fresh "$name" "$at" conns -count 1000
      fresh "$name" "$at" manytopics -topics 1000
      startup "$name" "$at"
    done
  done
  rm -rf "$run"/fresh-*-*-* "$run/startup"
fi
echo "$(date -I), commit $(git -C "$here" rev-parse --short HEAD), $rounds rounds interleaved in $((($(date +%s) - began) / 60)) minutes, load average at the end $(cut -d' ' -f1-3 /proc/loadavg), \`compat-tests/perf/one-node.sh\`:"
echo
"$perf" table -scenarios "$list" "$results"
say "results in $run"
