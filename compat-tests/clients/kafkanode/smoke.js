// kafka-node: Produce v2, Fetch v2, CreateTopics v1, and v0 of ListOffsets and the offset APIs.
const assert = require('node:assert/strict')
const { once } = require('node:events')
const { promisify } = require('node:util')
const kafka = require('kafka-node')

const { BOOTSTRAP: kafkaHost, TOPIC: topic, GROUP: groupId } = process.env
const call = (object, method, ...args) => promisify(object[method]).apply(object, args)
const show = m => `${m.partition}@${m.offset} ${m.key}=${m.value}`

async function produce(producer, attributes) {
  const sent = []
  for (const partition of [0, 1]) {
    const messages = Array.from({ length: 500 }, (_, i) => new kafka.KeyedMessage(`k${i}`, `v${attributes}-${i}`))
    const result = await call(producer, 'send', [{ topic, partition, attributes, messages }])
    sent.push(...messages.map((m, i) => show({ ...m, partition, offset: result[topic][partition] + i })))
  }
  return sent
}

async function expect(consumer, want) {
  const got = []
  await new Promise((resolve, reject) => {
    consumer.on('error', reject).on('message', m => got.push(show(m)) >= want.length && resolve())
  })
  await once(consumer, 'done') // the consumer advances its offsets after each response
  assert.deepEqual(got.sort(), want.sort())
  await call(consumer, 'commit', true)
  await call(consumer, 'close', false)
}

async function main() {
  const client = new kafka.KafkaClient({ kafkaHost })
  const producer = new kafka.Producer(client, { requireAcks: -1 })
  await once(producer, 'ready')
  assert.deepEqual(await call(client, 'createTopics', [{ topic, partitions: 2, replicationFactor: 1 }]), [])
  await call(client, 'refreshMetadata', [topic])
  const partitions = () => [0, 1].map(partition => ({ topic, partition }))
  for (const attributes of [0, 1]) { // none, gzip; the second round resumes from the commits
    const sent = await produce(producer, attributes)
    await expect(new kafka.ConsumerGroup({ kafkaHost, groupId, fromOffset: 'earliest', autoCommit: false }, topic), sent)
    await expect(new kafka.Consumer(new kafka.KafkaClient({ kafkaHost }), partitions(), { groupId: `${groupId}-simple`, autoCommit: false }), sent)
    console.log(`codec ${attributes}: ${sent.length} records`)
  }
  const ends = await call(new kafka.Offset(client), 'fetchLatestOffsets', [topic])
  assert.deepEqual({ ...ends[topic] }, { 0: 1000, 1: 1000 })
  console.log('OK')
  process.exit(0)
}

main()
