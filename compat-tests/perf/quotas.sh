#!/usr/bin/env bash
# Measures quota accuracy and the effect of stalled connections, each on a fresh Sluice.
# Arguments go to every scenario, such as -duration 2s.
#
#   PORT (24700)   BUDGET (queued.max.request.bytes, 512 MiB)   PARTS ("rate stalled large unauthenticated")
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
port=${PORT:-24700} run=$(mktemp -d)
sasl=127.0.0.1:$((port + 1))
trap 'end_all; rm -rf "$run"' EXIT

for part in ${PARTS:-rate stalled large unauthenticated}; do
  case $part in
    rate) scenario=(quota) ;;
    stalled) scenario=(stalled) ;;
    large) scenario=(stalled -count 60 -announce 100000000 -send 50000000) ;;
    unauthenticated) scenario=(stalled -listener "$sasl" -announce 524288) ;;
    *) say "unknown part $part"; exit 2 ;;
  esac
  argv=("$sluice" serve --data "$run/$part" --admin off --set "listeners=PLAINTEXT://127.0.0.1:$port,SASL_PLAINTEXT://$sasl"
    --set sasl.enabled.mechanisms=PLAIN --set "queued.max.request.bytes=${BUDGET:-536870912}"
    --set 'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";')
  begin "$port" "$run/$part.log"
  "$perf" "${scenario[@]}" -bootstrap "127.0.0.1:$port" -pid "$pid" -label "$part" "$@"
  end_all
done
