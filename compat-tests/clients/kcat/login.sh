#!/usr/bin/env bash
# Logs in as alice with each MECHANISM:PASSWORD argument and prints the outcomes.
for attempt; do
  if kcat -b "$BOOTSTRAP" -L -m 3 -X security.protocol=SASL_PLAINTEXT -X "sasl.mechanism=${attempt%:*}" \
    -X sasl.username=alice -X "sasl.password=${attempt#*:}"; then
    echo "$attempt accepted"
  else
    echo "$attempt refused"
  fi
done
