#!/usr/bin/env bash
# Measures the mixed workloads of mix.txt on three nodes with TLS and SCRAM, and prints a Markdown table.
#
#   mix.sh [kafka] [sluice] [NAME=BINARY]...     default: kafka sluice; BINARY is another build of Sluice
#
# Each scenario and broker gets a new cluster, with the same configuration files.
#
#   ROUNDS (3)   PORT (24900; controllers are 100 above, admin ports 200)   RUN (a new directory for data and results)
#   ONLY (mix,light,floor)  the scenarios
#   WARMUPS (5)  runs that are discarded, so that the JVM has compiled its code; Sluice gets one
#   MEMORY (256) MiB for each Sluice node. Four fifths of it become GOMEMLIMIT, as in a container.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
rounds=${ROUNDS:-3} port=${PORT:-24900} run=${RUN:-$(mktemp -d)}
list=$here/mix.txt results=$run/results.json
mkdir -p "$run"
rm -f "$results"
trap 'end_all; rm -rf "$run/nodes"' EXIT
make_certificate "$run"

# configure NODE DIR: writes a node's server.properties. All listeners use TLS, and those of brokers SCRAM.
configure() {
  mkdir -p "$2"
  cat > "$2/server.properties" <<P
process.roles=broker,controller
node.id=$1
controller.quorum.voters=1@127.0.0.1:$((port + 101)),2@127.0.0.1:$((port + 102)),3@127.0.0.1:$((port + 103))
listeners=SASL_SSL://127.0.0.1:$((port + $1)),CONTROLLER://127.0.0.1:$((port + 100 + $1))
advertised.listeners=SASL_SSL://127.0.0.1:$((port + $1))
controller.listener.names=CONTROLLER
inter.broker.listener.name=SASL_SSL
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SSL
ssl.keystore.type=PEM
ssl.keystore.location=$run/keystore.pem
ssl.truststore.type=PEM
ssl.truststore.location=$PERF_CA
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="perf" password="perf-secret";
log.dirs=$2/data
min.insync.replicas=2
P
}

# start_cluster NAME BINARY
start_cluster() {
  local n dir format=(--cluster-id MkU3OEVBNTcwNTJENDM2Qg --add-scram 'SCRAM-SHA-512=[name=perf,password=perf-secret]')
  export PERF_SCRAPE=
  for n in 1 2 3; do
    dir=$run/nodes/$scenario-$1/$n
    configure "$n" "$dir"
    if [ "$1" = kafka ]; then
      "$kafka" tool storage format --config "$dir/server.properties" "${format[@]}" > "$run/$1-$n.log" 2>&1
      argv=("$kafka" tool server "$dir/server.properties")
    else
      "$2" format --config "$dir/server.properties" "${format[@]}" > "$run/$1-$n.log" 2>&1
      argv=(env "GOMEMLIMIT=$((${MEMORY:-256} * 4 / 5))MiB" "$2" serve --config "$dir/server.properties" --admin "127.0.0.1:$((port + 200 + n))")
      PERF_SCRAPE+=http://127.0.0.1:$((port + 200 + n))/metrics,
    fi
    begin $((port + 100 + n)) "$run/$1-$n.log"
  done
  for n in 1 2 3; do await_port $((port + n)); done
}

# measure NAME[=BINARY]: runs $scenario on a new cluster.
measure() {
  local name=${1%%=*} binary=$sluice warmups=1 peer
  [[ $1 != *=* ]] || binary=${1#*=}
  [ "$name" != kafka ] || warmups=${WARMUPS:-5}
  start_cluster "$name" "$binary"
  peer=$name=127.0.0.1:$((port + 1))@$(IFS=,; echo "${pids[*]}")
  "$perf" compare -rounds "$warmups" -warmup=false -limit 10m -scenarios "$list" -only "warm-$scenario" -peer "$peer" >&2
  "$perf" compare -rounds "$rounds" -warmup=false -scenarios "$list" -only "$scenario" -json "$results" -peer "$peer" >&2
  end_all
}

[ $# -gt 0 ] || set -- kafka sluice
IFS=, read -ra scenarios <<< "${ONLY:-mix,light,floor}"
for scenario in "${scenarios[@]}"; do
  if [ "$scenario" = floor ]; then
    "$perf" floor -keystore "$run/keystore.pem" >&2
  else
    for broker; do measure "$broker"; done
  fi
done
[ $# -lt 2 ] || [ ! -e "$results" ] || "$perf" table -scenarios "$list" "$results"
