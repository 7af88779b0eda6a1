#!/usr/bin/env bash
# Measures the scenarios of production.txt on one node.
#
#   production.sh [compare] [shutdown] [crash] [crowd]     default: all
#
# compare runs beside a warmed-up Apache Kafka and prints a Markdown table. The others have
# absolute goals and run on Sluice alone: a stop in 3 s; 8 times an empty start; 1 GiB and 2 % of a core.
#
#   ROUNDS (5)   PORT (24700)   RUN (a new directory for data and results)
#   ONLY         scenario prefixes for compare, comma separated
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
rounds=${ROUNDS:-5} port=${PORT:-24700} run=${RUN:-$(mktemp -d)}
list=$here/production.txt results=$run/results.json
mkdir -p "$run"
trap 'end_all; rm -rf "$run"/{kafka,sluice,shutdown,crash-*,crowd}' EXIT

# start_secure NAME PORT: starts a broker with an authorizer and a SASL_SSL listener at PORT + 50.
start_secure() {
  local clients=PLAINTEXT://127.0.0.1:$2,SASL_SSL://127.0.0.1:$(($2 + 50))
  command_of kafka "$2" "$run/$1" log.segment.delete.delay.ms=0 \
    "listeners=$clients,CONTROLLER://127.0.0.1:$(($2 + 100))" "advertised.listeners=$clients" \
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT \
    ssl.keystore.type=PEM "ssl.keystore.location=$run/keystore.pem" sasl.enabled.mechanisms=PLAIN \
    'listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_perf="perf-secret";' \
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:ANONYMOUS
  if [ "$1" = sluice ]; then # the same configuration file
    argv=("$sluice" serve --config "$run/$1/server.properties" --admin off)
  fi
  begin "$2" "$run/$1.log"
  peers+=(-peer "$1=127.0.0.1:$2@$pid")
}

compare() {
  make_certificate "$run"
  local peers=()
  start_secure kafka "$port"
  start_secure sluice $((port + 1))
  rm -f "$results"
  "$perf" compare -rounds "$rounds" -scenarios "$list" -json "$results" ${ONLY:+-only "$ONLY"} "${peers[@]}" >&2 ||
    say "some runs failed"
  end_all
  "$perf" table -scenarios "$list" "$results"
}

[ $# -gt 0 ] || set -- shutdown crash crowd compare
for part; do
  case $part in
    compare) compare ;;
    shutdown)
      command_of sluice "$port" "$run/shutdown"
      "$perf" shutdown -bootstrap "127.0.0.1:$port" -log "$run/shutdown.log" -- "${argv[@]}" ;;
    crash)
      for ((n = 1; n <= rounds; n++)); do
        command_of sluice "$port" "$run/crash-$n"
        "$perf" crash -bootstrap "127.0.0.1:$port" -log "$run/crash.log" -- "${argv[@]}"
      done ;;
    crowd)
      command_of sluice "$port" "$run/crowd" group.consumer.heartbeat.interval.ms=5000 # Kafka's default
      begin "$port" "$run/crowd.log"
      "$perf" crowd -bootstrap "127.0.0.1:$port" -pid "$pid"
      end -KILL ;;
    *) echo "unknown part $part: want compare, shutdown, crash or crowd" >&2; exit 2 ;;
  esac
done
