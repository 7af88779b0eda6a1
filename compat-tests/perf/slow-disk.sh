#!/usr/bin/env bash
# Sluice on a slow disk, as a table in Markdown: the time and the syncs of each interface that writes many items. slow-disk.sh > TABLE
#
# strace delays each sync of the broker, and a blkio cgroup (version 1) limits its writes. The data is on an overlay file system, where
# the journal calls fdatasync too. Needs root, and curl. Everything is on loopback; what it starts it stops.
#
#   DISK (cloud: 2 ms, 3,000 IOPS, 125 MB/s; or laptop: 15 ms)   ITEMS (1000)   ONLY (a regular expression for the rows)   PORT (24300, and the next four)
#   SLUICE (bin/sluice)
set -euo pipefail
[ "${1-}" = inside ] || exec unshare --mount "$0" inside
source "$(dirname "${BASH_SOURCE[0]}")/brokers.sh"
items=${ITEMS:-1000} port=${PORT:-24300} run=$(mktemp -d) cgroup=/sys/fs/cgroup/blkio/sluice-perf-$$
export SLUICE_BOOTSTRAP=127.0.0.1:$port SLUICE_SCHEMA_REGISTRY_URL=http://127.0.0.1:$((port + 1))
sqs=127.0.0.1:$((port + 2)) source=127.0.0.1:$((port + 3))
mkdir "$run"/{lower,upper,work,disk} "$cgroup"
mount -t overlay overlay -o "lowerdir=$run/lower,upperdir=$run/upper,workdir=$run/work" "$run/disk"
trap 'end_all; rmdir "$cgroup"; umount "$run/disk"; rm -rf "$run"' EXIT
case ${DISK:=cloud} in
  cloud)
    delay=2ms device=$(findmnt -rno MAJ:MIN -T "$run")
    echo "$device 3000" > "$cgroup/blkio.throttle.write_iops_device"
    echo "$device 125000000" > "$cgroup/blkio.throttle.write_bps_device" ;;
  laptop) delay=15ms ;;
  *) say "DISK is cloud or laptop"; exit 2 ;;
esac

# start DIR: the broker on the slow disk.
start() {
  (
    echo $BASHPID > "$cgroup/cgroup.procs"
    exec strace -D -f -qq --seccomp-bpf -A -o "$run/syncs" -e signal=none -e status=successful -e trace=fsync,fdatasync,syncfs \
      -e "inject=fsync,fdatasync,syncfs:delay_exit=$delay" "$sluice" serve --listen "$SLUICE_BOOTSTRAP" --data "$run/disk/$1" --admin "127.0.0.1:$((port + 4))" \
      --schema-registry "${SLUICE_SCHEMA_REGISTRY_URL#*//}" --sqs "$sqs" --tiered-storage "file://$run/bucket" --cluster-id MkU3OEVBNTcwNTJENDM2Qg
  ) 2>> "$run/broker.log" &
  pid=$! pids+=($!)
  "$sluice" wait >&2
}
wanted() { [[ $1 =~ ${ONLY:-.} ]]; }
# row WHAT COMMAND...
row() {
  wanted "$1" || return 0
  local before began=$EPOCHREALTIME
  before=$(wc -l < "$run/syncs")
  "${@:2}" > "$run/out" 2>&1 || { cat "$run/out" >&2; exit 1; }
  printf '| %s | %.2f | %d |\n' "$1" "$(awk "BEGIN { print $EPOCHREALTIME - $began }")" $(($(wc -l < "$run/syncs") - before))
}
lines() { seq "${1:-$items}"; }
produce() { lines "${2-}" | "$sluice" produce "$1" "${@:3}"; }
# apply SECTION FORMAT: an entry for each item.
apply() { { echo "$1:"; lines | sed "s/.*/  - $2/"; } | "$sluice" apply -; }
seed() { lines $((100 * items)) > "$run/seed.jsonl"; echo "topics: [{name: seeded, partitions: 20, values: $run/seed.jsonl}]" | "$sluice" apply -; }
call_sqs() { curl -fsS "http://$sqs" -H 'Content-Type: application/x-amz-json-1.0' -H "X-Amz-Target: AmazonSQS.$1" -d "$2"; }
send_batches() {
  local entries
  entries=$(lines 10 | sed 's/.*/{"Id":"&","MessageBody":"&"}/' | paste -sd,)
  for _ in $(lines $((items / 10))); do call_sqs SendMessageBatch "{\"QueueUrl\":\"http://$sqs/000000000000/sent\",\"Entries\":[$entries]}"; done
}
delete_batches() {
  local queue="\"QueueUrl\":\"http://$sqs/000000000000/sent\"" entries
  while entries=$(call_sqs ReceiveMessage "{$queue,\"MaxNumberOfMessages\":10}" | grep -o '"ReceiptHandle":"[^"]*"' | nl | sed -E 's/ *([0-9]+)\t(.*)/{"Id":"\1",\2}/' | paste -sd,); do
    call_sqs DeleteMessageBatch "{$queue,\"Entries\":[$entries]}"
  done
}
mirror() { "$sluice" mirror create m --from "$source" --topics mirrored && "$sluice" consume mirrored --from beginning --max $((100 * items)); }
stream() { "$perf" produce -bootstrap "$SLUICE_BOOTSTRAP" -raw -keep "$@"; }

echo "| $DISK, $items items | seconds | syncs |"
echo "|---|---|---|"
start first
"$sluice" topic create records --partitions 20 --set remote.storage.enable=true --set sluice.remote.upload.max.age.ms=1000 >&2
"$sluice" queue create jobs >&2
"$sluice" queue create sent >&2
row "produce, 100 records each" produce records $((100 * items))
row "copy, 100 records each" "$sluice" copy records copied
row "seeds, 100 records each" seed
produce jobs >&2
row "queue work, which rejects each job" "$sluice" queue work jobs --max "$items" -- sh -c 'exit 65'
row "queue redrive" "$sluice" queue redrive jobs
row "queue work" "$sluice" queue work jobs --max "$items" -- true
produce jobs >&2
row "queue work, 16 at a time" "$sluice" queue work jobs --max "$items" --concurrency 16 -- true
row "SQS SendMessageBatch" send_batches
row "SQS ReceiveMessage and DeleteMessageBatch" delete_batches
row "apply: schemas" apply schemas '{subject: s&, schema: {type: fixed, name: f&, size: 1}}'
row "apply: quotas" apply quotas '{user: u&, producer_byte_rate: 1000000}'
row "apply: topics" apply topics '{name: t&}'
row "apply: topics with a record" apply topics '{name: r&, records: [{value: 1}]}'
row "apply: queues" apply queues '{name: q&}'
if wanted "mirror, 100 records each"; then
  "$sluice" serve --listen "$source" --ephemeral --admin off 2> "$run/source.log" &
  pids+=($!)
  "$sluice" wait -b "$source" >&2
  "$sluice" topic create mirrored --partitions 20 -b "$source" >&2
  produce mirrored $((100 * items)) -b "$source" >&2
  row "mirror, 100 records each" mirror
fi
row "200 MB in 16 KiB batches to 6 partitions" stream -size 1024 -partitions 6 -records 200000
row "200 MB in 1 MB batches to 6 partitions" stream -size 1024 -partitions 6 -records 200000 -batch 1000000
row "100 MB in 1 kB batches to 1,000 partitions" stream -size 100 -batch 1000 -partitions 1000 -records 1000000
row "10 MB in 1 kB batches from 64 producers" stream -size 100 -batch 1000 -partitions 64 -producers 64 -inflight 1 -records 100000
if wanted "restore of all the above"; then
  "$sluice" config set broker default sluice.tiered.state.interval.ms=1000 >&2
  sleep 5 # for the upload of the cluster's state
  end_all
  start second
  row "restore of all the above" "$sluice" restore
fi
