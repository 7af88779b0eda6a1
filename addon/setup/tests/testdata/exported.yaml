topics:
  - name: dlq.jobs
    partitions: 1
    replicas: 3
    configs:
      cleanup.policy: delete
      errors.deadletterqueue.group.enable: "true"
      max.message.bytes: "2065536"
      message.timestamp.type: CreateTime
      retention.ms: "-1"
      sluice.queue.owner: jobs
  - name: events
    partitions: 1
    replicas: 3
  - name: orders
    partitions: 3
    replicas: 3
    configs:
      cleanup.policy: compact,delete
      confluent.value.schema.validation: "true"
      min.cleanable.dirty.ratio: "0.1"
      retention.ms: "3600000"
queues:
  - name: audit
    topic: events
    backoff: 1s
    no-dead-letters: true
    configs:
      share.isolation.level: read_uncommitted
  - name: jobs
    partitions: 2
    replicas: 3
    fifo: true
    backoff: 1s
    ttl: 4d
    max-deliveries: 3
    topic-configs:
      max.message.bytes: "2000000"
schemas:
  - subject: orders-key
    id: 3
    version: 1
    type: avro
    schema: '"string"'
  - subject: shop.Money
    id: 1
    version: 1
    type: avro
    schema: '{"type":"record","name":"Money","namespace":"shop","fields":[{"name":"cents","type":"long"}]}'
  - subject: orders-value
    id: 2
    version: 1
    type: avro
    references:
      - name: shop.Money
        subject: shop.Money
        version: 1
    schema: '{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"long"},{"name":"total","type":"Money"}]}'
users:
  - name: alice
    password-env: PASSWORD_ALICE
  - name: bob
    password-env: PASSWORD_BOB
    mechanisms: [SCRAM-SHA-512]
acls:
  - user: '*'
    deny: [delete]
    topics: [dlq.]
    prefixed: true
    hosts: ["0:0:0:0:0:0:0:1"]
  - user: alice
    allow: [read, write]
    topics: [orders]
  - user: alice
    allow: [read]
    groups: [billing]
quotas:
  - user: alice
    client-id: <default>
    producer_byte_rate: 1048576
registry:
  - subject: orders-value
    compatibility: FULL
