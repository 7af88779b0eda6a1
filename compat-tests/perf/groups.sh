#!/usr/bin/env bash
# Runs groups.txt on Apache Kafka and Sluice and prints a Markdown table.
#
#   ROUNDS (3)   PORT (24500)   PARTS ("latency cost")
#
# "latency" compares Sluice's dev profile with Kafka's defaults. "cost" gives both brokers the same
# heartbeat and assignment intervals, so that they do the same work, and warms them up.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
port=${PORT:-24500} run=$(mktemp -d)
trap 'end_all; rm -rf "$run"' EXIT

start_both() { # SETTING=VALUE...
  local name at=$port
  peers=()
  for name in kafka sluice; do
    command_of $name "$at" "$run/$name" share.coordinator.state.topic.{replication.factor,min.isr}=1 log.segment.delete.delay.ms=0 "$@"
    begin "$at" "$run/$name.log"
    peers+=(-peer "$name=127.0.0.1:$at@$pid")
    at=$((at + 1))
  done
}
compare() { "$perf" compare -rounds "${ROUNDS:-3}" -scenarios "$here/groups.txt" -json "$run/results.json" "${peers[@]}" "$@" >&2; }

for part in ${PARTS:-latency cost}; do
  if [ "$part" = latency ]; then
    start_both
    compare -only first
    compare -only settle -warmup=false
  else
    start_both group.{consumer,share}.{heartbeat,min.heartbeat,assignment}.interval.ms=1000
    compare -only share
    for at in "$port" $((port + 1)); do "$sluice" topic create wide --partitions 5000 -b "127.0.0.1:$at" --timeout 2m >&2; done
    compare -only assign
  fi
  end_all
done
"$perf" table -scenarios "$here/groups.txt" "$run/results.json"
