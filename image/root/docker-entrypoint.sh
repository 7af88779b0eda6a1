#!/bin/bash
# The commands of Debezium's image. This script is not the entry point here, so each is also a link
# to it: `docker run IMAGE watch-topic -a orders`.
set -e
[ "${0##*/}" = docker-entrypoint.sh ] || set -- "${0##*/}" "$@"
command=${1:-start}
set -- "${@:2}"

usage() {
  echo "usage: $command $1 TOPIC" >&2
  exit 1
}

linked=$(env | sed -n 's|^[A-Z0-9_]*_PORT_9092_TCP=tcp://||p' | head -n 1) # docker run --link
args=(--bootstrap-server "${KAFKA_BROKER:-${linked:-localhost:9092}}")

case $command in
  start) exec /etc/kafka/docker/run "$@" ;;
  list-topics) exec kafka-topics --list "${args[@]}" "$@" ;;
  create-topic)
    tool=kafka-topics flags='[-p PARTITIONS] [-r REPLICAS] [-c CLEANUP_POLICY]'
    declare -A value=([p]=1 [r]=1 [c]=delete)
    while getopts p:r:c: flag; do
      [ "$flag" != '?' ] || usage "$flags"
      value[$flag]=$OPTARG
    done
    args+=(--create --partitions "${value[p]}" --replication-factor "${value[r]}" --config "cleanup.policy=${value[c]}")
    ;;
  watch-topic)
    tool=kafka-console-consumer flags='[-a] [-k] [-m MIN_BYTES]'
    while getopts akm: flag; do
      case $flag in
        a) args+=(--from-beginning) ;;
        k) args+=(--property print.key=true) ;;
        m) ;; # no effect in Debezium's image either, which passes it to the formatter
        *) usage "$flags" ;;
      esac
    done
    ;;
  *) exec "$command" "$@" ;;
esac
[ $# -ge "$OPTIND" ] || usage "$flags"
exec "$tool" "${args[@]}" --topic "${@:OPTIND}"
