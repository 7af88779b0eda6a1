#!/usr/bin/env bash
# Checks with kcat against $BOOTSTRAP: every codec, idempotence, headers, metadata, offsets by time, consuming by partition and by group. One line a
# check: "ok NAME", or "not ok NAME # why".
set -uo pipefail
b=${BOOTSTRAP:?}
ok() { # NAME GOT WANTED
  if [ "$2" = "$3" ]; then echo "ok $1"; else echo "not ok $1 # wanted $3, got $2"; fi
}
k() { timeout "${AUDIT_TIMEOUT:-60}" kcat -b "$b" "$@"; }

for codec in none gzip snappy lz4 zstd; do
  t=kcat-$codec-$RANDOM$RANDOM
  seq 1 1000 | k -P -t "$t" -z "$codec" -k key -H h=v -X enable.idempotence=true
  ok "$codec: consumed" "$(k -C -t "$t" -e -q | sort -n | uniq | wc -l)" 1000
  ok "$codec: header" "$(k -C -t "$t" -e -q -c 1 -f '%h')" h=v
  ok "$codec: by group" "$(k -G "g-$t" "$t" -e -q -X auto.offset.reset=earliest 2> /dev/null | wc -l)" 1000
  ok "$codec: listed" "$(k -L -t "$t" | grep -c "topic \"$t\" with")" 1
done

t=kcat-offsets-$RANDOM$RANDOM
printf 'a:1\nb:2\nc:\n' | k -P -t "$t" -p 0 -K : -Z
ok "keys, and an empty value is a tombstone" "$(k -C -t "$t" -p 0 -e -q -Z -f '%k=%S ' -o beginning)" "a=1 b=1 c=-1 "
ok "consumed from an offset" "$(k -C -t "$t" -p 0 -e -q -f '%o' -o 2)" 2
ok "consumed from before the end" "$(k -C -t "$t" -p 0 -e -q -f '%o ' -o -2)" "1 2 "
ok "offset of the beginning" "$(k -Q -t "$t:0:-2" | grep -oE '[0-9-]+$')" 0
ok "offset of the end" "$(k -Q -t "$t:0:-1" | grep -oE '[0-9-]+$')" 3
ok "offset of a time long past" "$(k -Q -t "$t:0:1" | grep -oE '[0-9-]+$')" 0
ok "consumed from a time on" "$(k -C -t "$t" -p 0 -e -q -f '%o ' -o s@1)" "0 1 2 "
ok "the group goes on where it was" "$(k -G "g-$t" "$t" -e -q -X auto.offset.reset=earliest 2> /dev/null | wc -l; echo d | k -P -t "$t" -p 0
  k -G "g-$t" "$t" -e -q -X auto.offset.reset=earliest 2> /dev/null | wc -l)" "3
1"
ok "metadata as JSON names the broker" "$(k -L -J | grep -c '"name":"127.0.0.1:9092"')" 1
ok "an unknown topic is said to be unknown" "$(k -C -t "no.such/topic" -e -q 2>&1 | grep -ciE 'unknown|invalid')" 1
head -c 900000 /dev/zero | tr '\0' x | k -P -t "$t" -p 0
ok "a record of 900,000 bytes" "$(k -C -t "$t" -p 0 -e -q -o -1 -f '%S')" 900000
