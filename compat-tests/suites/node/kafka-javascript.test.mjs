// @confluentinc/kafka-javascript ships no tests: this walks both of its documented APIs, the one after KafkaJS and the one after node-rdkafka.
import { after, before, describe, test } from 'node:test'
import assert from 'node:assert/strict'
import confluent from '@confluentinc/kafka-javascript'
import { auditing, bootstrap, limit, unique, until } from './broker.mjs'

const { KafkaJS: { Kafka, CompressionTypes, PartitionAssigners, logLevel, ErrorCodes, ConsumerGroupStates } } = confluent
const kafka = new Kafka({ kafkaJS: { brokers: [bootstrap], logLevel: logLevel.NOTHING } })
const admin = kafka.admin()
before(() => auditing || admin.connect())
after(() => auditing || admin.disconnect())

async function topic(numPartitions = 1, configEntries = []) {
  const name = unique('confluent')
  assert.equal(await admin.createTopics({ topics: [{ topic: name, numPartitions, replicationFactor: 1, configEntries }] }), true)
  await until('leaders', () => admin.fetchTopicMetadata({ topics: [name] }).then(m => (m.topics ?? m)[0].partitions.every(p => p.leader >= 0 || p.leader?.id >= 0), () => false))
  return name
}

async function withProducer(options, body) {
  const producer = kafka.producer(options)
  await producer.connect()
  try { return await body(producer) } finally { await producer.disconnect() }
}

const produce = (name, list, options = {}) => withProducer({ kafkaJS: options }, p => p.send({ topic: name, messages: list.map(value => ({ value })) }))

async function withConsumer(options, body) {
  const consumer = kafka.consumer({ kafkaJS: { groupId: unique('group'), fromBeginning: true, ...options } })
  await consumer.connect()
  try { return await body(consumer) } finally { await consumer.disconnect() }
}

const consume = (names, n, options = {}) => withConsumer(options, async consumer => {
  const seen = []
  await consumer.subscribe({ topics: [names].flat() })
  await consumer.run({ eachMessage: async ({ topic, partition, message }) => { seen.push({ topic, partition, ...message, text: message.value?.toString() ?? null }) } })
  await until(`${n} records`, () => seen.length >= n)
  return seen
})

const texts = seen => seen.map(m => m.text)

describe('admin', () => {
  test('create, list and delete topics', limit, async () => {
    const name = await topic(3)
    assert.ok((await admin.listTopics()).includes(name))
    await admin.deleteTopics({ topics: [name] })
    await until('it is gone', async () => !(await admin.listTopics()).includes(name))
  })
  test('creating a topic that is there says so', limit, async () => {
    const name = await topic()
    assert.equal(await admin.createTopics({ topics: [{ topic: name }] }), false)
  })
  test('offsets of a topic, and by time', limit, async () => {
    const name = await topic()
    await withProducer({}, p => p.send({ topic: name, messages: [{ value: 'a', timestamp: '1000' }, { value: 'b', timestamp: '3000' }] }))
    assert.deepEqual((await admin.fetchTopicOffsets(name)).map(({ high, low }) => [high, low]), [['2', '0']])
    assert.equal((await admin.fetchTopicOffsetsByTimestamp(name, 2000))[0].offset, '1')
  })
  test('list, describe and delete groups, and their offsets', limit, async () => {
    const name = await topic()
    const groupId = unique('group')
    await produce(name, ['a'])
    await consume(name, 1, { groupId })
    const { groups: [group] } = await admin.describeGroups([groupId])
    assert.equal(group.state, ConsumerGroupStates.EMPTY)
    assert.ok((await admin.listGroups()).groups.some(g => g.groupId === groupId))
    assert.equal((await admin.fetchOffsets({ groupId, topics: [name] }))[0].partitions[0].offset, '1')
    await admin.deleteGroups([groupId])
    assert.ok(!(await admin.listGroups()).groups.some(g => g.groupId === groupId))
  })
  test('delete records', limit, async () => {
    const name = await topic()
    await produce(name, ['a', 'b', 'c'])
    await admin.deleteTopicRecords({ topic: name, partitions: [{ partition: 0, offset: '2' }] })
    assert.deepEqual(texts(await consume(name, 1)), ['c'])
  })
})

describe('producer', () => {
  for (const acks of [0, 1, -1]) {
    test(`acks ${acks}`, limit, async () => {
      const name = await topic()
      await produce(name, ['a', 'b'], { acks })
      assert.deepEqual(texts(await consume(name, 2)), ['a', 'b'])
    })
  }
  for (const codec of ['GZIP', 'SNAPPY', 'LZ4', 'ZSTD']) {
    test(`compression with ${codec}`, limit, async () => {
      const name = await topic()
      const list = Array.from({ length: 200 }, (_, i) => `value ${i} ${'x'.repeat(100)}`)
      await produce(name, list, { compression: CompressionTypes[codec] })
      assert.deepEqual(texts(await consume(name, 200)), list)
    })
  }
  test('keys, headers, timestamps and tombstones', limit, async () => {
    const name = await topic()
    const [report] = await withProducer({}, p => p.send({ topic: name, messages: [{ key: 'k', value: 'v', timestamp: '1234', headers: { one: '1' } }] }))
    assert.equal(report.baseOffset, '0')
    await produce(name, [null])
    const [first, second] = await consume(name, 2)
    assert.deepEqual([first.key.toString(), first.text, first.timestamp, first.headers.one.toString()], ['k', 'v', '1234', '1'])
    assert.equal(second.value, null)
  })
  test('idempotent', limit, async () => {
    const name = await topic()
    await withProducer({ kafkaJS: { idempotent: true } }, p => p.send({ topic: name, messages: Array.from({ length: 500 }, (_, i) => ({ value: String(i) })) }))
    assert.deepEqual(texts(await consume(name, 500)), Array.from({ length: 500 }, (_, i) => String(i)))
  })
  test('a record that is too large is refused', limit, async () => {
    const name = await topic(1, [{ name: 'max.message.bytes', value: '1000' }])
    await assert.rejects(produce(name, ['x'.repeat(5000)]), e => e.code === ErrorCodes.ERR_MSG_SIZE_TOO_LARGE)
  })
})

describe('transactions', () => {
  const transactional = (transactionalId, body) => withProducer({ kafkaJS: { transactionalId } }, body)
  test('commit is seen, abort is not', limit, async () => {
    const name = await topic()
    await transactional(unique('tx'), async p => {
      for (const [value, end] of [['gone', 'abort'], ['kept', 'commit'], ['gone too', 'abort'], ['kept too', 'commit']]) {
        const tx = await p.transaction()
        await tx.send({ topic: name, messages: [{ value }] })
        await tx[end]()
      }
    })
    assert.deepEqual(texts(await consume(name, 2)), ['kept', 'kept too'])
    assert.equal((await consume(name, 4, { readUncommitted: true })).length, 4)
  })
  test('a second producer fences the first', limit, async () => {
    const name = await topic()
    const id = unique('tx')
    await transactional(id, async first => {
      const tx = await first.transaction()
      await tx.send({ topic: name, messages: [{ value: 'first' }] })
      await transactional(id, async second => {
        const mine = await second.transaction()
        await mine.send({ topic: name, messages: [{ value: 'second' }] })
        await mine.commit()
      })
      await assert.rejects(tx.commit())
    })
    assert.deepEqual(texts(await consume(name, 1)), ['second'])
  })
})

describe('consumer', () => {
  test('a group goes on where it was', limit, async () => {
    const name = await topic()
    const groupId = unique('group')
    await produce(name, ['a', 'b'])
    await consume(name, 2, { groupId })
    await produce(name, ['c'])
    assert.deepEqual(texts(await consume(name, 1, { groupId })), ['c'])
  })
  test('commit by hand', limit, async () => {
    const name = await topic()
    const groupId = unique('group')
    await produce(name, ['a', 'b', 'c'])
    await withConsumer({ groupId, autoCommit: false }, async consumer => {
      let seen = 0
      await consumer.subscribe({ topics: [name] })
      await consumer.run({ eachMessage: async () => { seen++ } })
      await until('three', () => seen === 3)
      await consumer.commitOffsets([{ topic: name, partition: 0, offset: '2' }])
    })
    assert.equal((await admin.fetchOffsets({ groupId, topics: [name] }))[0].partitions[0].offset, '2')
  })
  test('seek, pause and resume', limit, async () => {
    const name = await topic()
    await produce(name, ['a', 'b'])
    await withConsumer({}, async consumer => {
      const seen = []
      await consumer.subscribe({ topics: [name] })
      await consumer.run({ eachMessage: async ({ message }) => { seen.push(message.value.toString()) } })
      await until('both', () => seen.length === 2)
      consumer.pause([{ topic: name, partitions: [0] }])
      await produce(name, ['c'])
      consumer.resume([{ topic: name, partitions: [0] }])
      await until('the third', () => seen.length === 3)
      consumer.seek({ topic: name, partition: 0, offset: '1' })
      await until('again', () => seen.length === 5)
      assert.deepEqual(seen, ['a', 'b', 'c', 'b', 'c'])
    })
  })
  for (const assigner of ['range', 'roundRobin', 'cooperativeSticky']) {
    test(`two members share the partitions: ${assigner}`, limit, async () => {
      const name = await topic(4)
      const options = { groupId: unique('group'), partitionAssigners: [PartitionAssigners[assigner]], sessionTimeout: 10_000, heartbeatInterval: 300 }
      await withConsumer(options, async second => {
        await withConsumer(options, async first => {
          for (const consumer of [first, second]) {
            await consumer.subscribe({ topics: [name] })
            await consumer.run({ eachMessage: async () => {} })
          }
          await until('two and two', () => first.assignment().length === 2 && second.assignment().length === 2)
        })
        await until('four', () => second.assignment().length === 4)
      })
    })
  }
})

describe('the API after node-rdkafka', () => {
  test('producer, consumer stream, watermark offsets', limit, async () => {
    const name = await topic()
    const producer = new confluent.Producer({ 'metadata.broker.list': bootstrap, dr_cb: true })
    await new Promise((resolve, reject) => producer.connect({}, err => err ? reject(err) : resolve()))
    const reports = []
    producer.on('delivery-report', (err, report) => reports.push(report))
    producer.setPollInterval(50)
    for (const value of ['a', 'b', 'c']) producer.produce(name, null, Buffer.from(value), 'key', Date.now())
    await until('reports', () => reports.length === 3)
    assert.deepEqual(reports.map(r => r.offset), [0, 1, 2])
    const offsets = await new Promise((resolve, reject) => producer.queryWatermarkOffsets(name, 0, 10_000, (err, o) => err ? reject(err) : resolve(o)))
    assert.deepEqual([offsets.lowOffset, offsets.highOffset], [0, 3])
    await new Promise(resolve => producer.disconnect(resolve))
    const stream = confluent.KafkaConsumer.createReadStream({ 'metadata.broker.list': bootstrap, 'group.id': unique('group') }, { 'auto.offset.reset': 'earliest' }, { topics: [name] })
    const seen = []
    stream.on('data', m => seen.push(m.value.toString()))
    await until('records', () => seen.length === 3)
    await new Promise(resolve => stream.close(resolve))
    assert.deepEqual(seen, ['a', 'b', 'c'])
  })
})
