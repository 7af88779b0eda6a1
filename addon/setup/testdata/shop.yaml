# Every kind of entry, in each of its forms.
x-short: &short
  retention.ms: 3600000

topics:
  - name: orders
    partitions: 3
    configs:
      <<: *short
      cleanup.policy: [compact, delete]
      min.cleanable.dirty.ratio: 0.10
      confluent.value.schema.validation: True
    records: orders.jsonl
  - name: events
    values: [007, 1.50, no, 2026-01-31, {b: <x>, a: [true, ~]}]

queues:
  - name: jobs
    partitions: 2
    fifo: true
    backoff: 1s
    ttl: 4d
    max-deliveries: 3
    topic-configs: {max.message.bytes: 2000000}
    records:
      - {key: a, value: resize}
  - name: audit
    topic: events
    no-dead-letters: true
    configs: {share.isolation.level: read_uncommitted}

schemas:
  - subject: shop.Money
    schema: {type: record, name: Money, namespace: shop, fields: [{name: cents, type: long}]}
  - subject: orders-value
    file: order.avsc
    compatibility: full
    references:
      - {name: shop.Money, subject: shop.Money}
  - subject: orders-key
    schema: '"string"'

users:
  - name: alice
    password-env: ALICE_PASSWORD
  - name: bob
    password-file: bob.txt
    mechanisms: scram-sha-512

acls:
  - user: alice
    allow: [produce, consume]
    topics: orders
    groups: [billing]
  - user: "*"
    deny: delete
    topics: [dlq.]
    prefixed: true
    hosts: ["::1"]

quotas:
  - user: alice
    client-id: <default>
    producer_byte_rate: 1048576
