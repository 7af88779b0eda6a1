// KafkaJS ships no tests: this walks its documented API, each test with a topic and group of its own.
import { after, before, describe, test } from 'node:test'
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { auditing, bootstrap, limit, unique, until } from './broker.mjs'

const {
  Kafka, CompressionTypes, ConfigResourceTypes, ConfigSource, AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes,
  Partitioners, PartitionAssigners, AssignerProtocol, logLevel
} = kafkajs
const kafka = new Kafka({ clientId: 'suite', brokers: [bootstrap], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 100, retries: 8 } })
const admin = kafka.admin()
before(() => auditing || admin.connect())
after(() => auditing || admin.disconnect())

async function topic(numPartitions = 1, configEntries = []) {
  const name = unique('kafkajs')
  assert.equal(await admin.createTopics({ waitForLeaders: false, topics: [{ topic: name, numPartitions, configEntries }] }), true)
  await until('leaders', () => admin.fetchTopicMetadata({ topics: [name] }).then(m => m.topics[0].partitions.every(p => p.leader >= 0), () => false))
  return name
}

async function withProducer(options, body) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options })
  await producer.connect()
  try { return await body(producer) } finally { await producer.disconnect() }
}

const produce = (name, values, options = {}) => withProducer({}, p => p.send({ topic: name, messages: values.map(value => ({ value })), ...options }))

// consume reads until enough is true of what came, and returns it.
async function consume(name, enough, { group = unique('group'), options = {}, subscribe = {}, run = {} } = {}) {
  const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 100, ...options })
  const seen = []
  await consumer.connect()
  try {
    await consumer.subscribe({ topics: [name], fromBeginning: true, ...subscribe })
    await consumer.run({ eachMessage: async ({ message, partition, topic }) => { seen.push({ topic, partition, ...message, text: message.value?.toString() ?? null }) }, ...run })
    await until('records', () => enough(seen))
  } finally { await consumer.disconnect() }
  return seen
}

const texts = seen => seen.map(m => m.text)
const rejects = (promise, type) => assert.rejects(promise, e => (e.type ?? e.originalError?.type ?? e.errors?.[0]?.type ?? e.cause?.type) === type || assert.fail(`${e.name} ${e.type}: ${e.message}`))

describe('admin', () => {
  test('create, describe and delete topics', limit, async () => {
    const name = await topic(3)
    const { topics } = await admin.fetchTopicMetadata({ topics: [name] })
    assert.equal(topics[0].partitions.length, 3)
    assert.ok((await admin.listTopics()).includes(name))
    await admin.deleteTopics({ topics: [name] })
    await until('it is gone', async () => !(await admin.listTopics()).includes(name))
  })
  test('creating a topic that is there says so', limit, async () => {
    const name = await topic()
    assert.equal(await admin.createTopics({ waitForLeaders: false, topics: [{ topic: name }] }), false)
  })
  test('validateOnly creates nothing', limit, async () => {
    const name = unique('kafkajs')
    assert.equal(await admin.createTopics({ validateOnly: true, waitForLeaders: false, topics: [{ topic: name }] }), true)
    assert.ok(!(await admin.listTopics()).includes(name))
  })
  test('a topic with more replicas than brokers is refused', limit, () =>
    rejects(admin.createTopics({ topics: [{ topic: unique('kafkajs'), replicationFactor: 3 }] }), 'INVALID_REPLICATION_FACTOR'))
  test('a topic with a bad name is refused', limit, () => rejects(admin.createTopics({ topics: [{ topic: 'no/such name' }] }), 'INVALID_TOPIC_EXCEPTION'))
  test('a topic with a bad config is refused', limit, () =>
    rejects(admin.createTopics({ topics: [{ topic: unique('kafkajs'), configEntries: [{ name: 'retention.ms', value: 'soon' }] }] }), 'INVALID_CONFIG'))
  test('deleting an unknown topic fails', limit, () => rejects(admin.deleteTopics({ topics: [unique('none')] }), 'UNKNOWN_TOPIC_OR_PARTITION'))
  test('create partitions', limit, async () => {
    const name = await topic(1)
    await admin.createPartitions({ topicPartitions: [{ topic: name, count: 4 }] })
    await until('four partitions', async () => (await admin.fetchTopicOffsets(name)).length === 4)
    await rejects(admin.createPartitions({ topicPartitions: [{ topic: name, count: 2 }] }), 'INVALID_PARTITIONS')
  })
  test('offsets of a topic, and by time', limit, async () => {
    const name = await topic()
    await withProducer({}, p => p.send({ topic: name, messages: [{ value: 'a', timestamp: '1000' }, { value: 'b', timestamp: '2000' }] }))
    assert.deepEqual((await admin.fetchTopicOffsets(name)).map(({ offset, high, low }) => [offset, high, low]), [['2', '2', '0']])
    assert.equal((await admin.fetchTopicOffsetsByTimestamp(name, 1500))[0].offset, '1')
    assert.equal((await admin.fetchTopicOffsetsByTimestamp(name, 3000))[0].offset, '2')
  })
  test('describe the cluster', limit, async () => {
    const cluster = await admin.describeCluster()
    assert.equal(`${cluster.brokers[0].host}:${cluster.brokers[0].port}`, bootstrap)
    assert.equal(cluster.controller, cluster.brokers[0].nodeId)
    assert.ok(cluster.clusterId)
  })
  test('describe and alter the configs of a topic', limit, async () => {
    const name = await topic(1, [{ name: 'retention.ms', value: '7200000' }])
    const ask = async () => (await admin.describeConfigs({ includeSynonyms: true, resources: [{ type: ConfigResourceTypes.TOPIC, name, configNames: ['retention.ms', 'cleanup.policy'] }] }))
      .resources[0].configEntries
    let entries = await ask()
    assert.equal(entries.length, 2)
    const retention = entries.find(e => e.configName === 'retention.ms')
    assert.equal(retention.configValue, '7200000')
    assert.equal(retention.configSource, ConfigSource.TOPIC_CONFIG)
    assert.ok(retention.configSynonyms.length > 0)
    await admin.alterConfigs({ validateOnly: false, resources: [{ type: ConfigResourceTypes.TOPIC, name, configEntries: [{ name: 'cleanup.policy', value: 'compact' }] }] })
    await until('the change', async () => (entries = await ask()).find(e => e.configName === 'cleanup.policy').configValue === 'compact')
    assert.notEqual(entries.find(e => e.configName === 'retention.ms').configSource, ConfigSource.TOPIC_CONFIG)
  })
  test('describe the configs of a broker', limit, async () => {
    const { controller } = await admin.describeCluster()
    const { resources } = await admin.describeConfigs({ includeSynonyms: false, resources: [{ type: ConfigResourceTypes.BROKER, name: String(controller) }] })
    assert.ok(resources[0].configEntries.some(e => e.configName === 'log.retention.hours'))
  })
  test('list, describe and delete groups', limit, async () => {
    const name = await topic()
    const group = unique('group')
    await produce(name, ['a'])
    const consumer = kafka.consumer({ groupId: group })
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    let seen = 0
    await consumer.run({ eachMessage: async () => { seen++ } })
    await until('the record', () => seen === 1)
    const { groups } = await admin.describeGroups([group])
    assert.equal(groups[0].state, 'Stable')
    assert.equal(groups[0].members.length, 1)
    assert.equal(groups[0].members[0].clientId, 'suite')
    assert.deepEqual(Object.keys(AssignerProtocol.MemberAssignment.decode(groups[0].members[0].memberAssignment).assignment), [name])
    await rejects(admin.deleteGroups([group]).catch(e => { throw Object.assign(new Error(e.message), { type: e.groups[0].error.type }) }), 'NON_EMPTY_GROUP')
    await consumer.disconnect()
    assert.ok((await admin.listGroups()).groups.some(g => g.groupId === group && g.protocolType === 'consumer'))
    assert.equal((await admin.deleteGroups([group]))[0].errorCode, 0)
    assert.ok(!(await admin.listGroups()).groups.some(g => g.groupId === group))
  })
  test('fetch, set and reset the offsets of a group', limit, async () => {
    const name = await topic()
    const group = unique('group')
    await produce(name, ['a', 'b', 'c'])
    await admin.setOffsets({ groupId: group, topic: name, partitions: [{ partition: 0, offset: '2' }] })
    const at = async () => (await admin.fetchOffsets({ groupId: group, topics: [name] }))[0].partitions[0].offset
    assert.equal(await at(), '2')
    assert.deepEqual(texts(await consume(name, seen => seen.length > 0, { group })), ['c'])
    await admin.resetOffsets({ groupId: group, topic: name, earliest: true })
    assert.ok(['-2', '0'].includes(await at()))
  })
  test('delete records', limit, async () => {
    const name = await topic()
    await produce(name, ['a', 'b', 'c'])
    await admin.fetchTopicOffsets(name) // it looks only among the topics that it knows
    await admin.deleteTopicRecords({ topic: name, partitions: [{ partition: 0, offset: '2' }] })
    assert.equal((await admin.fetchTopicOffsets(name))[0].low, '2')
    assert.deepEqual(texts(await consume(name, seen => seen.length > 0)), ['c'])
  })
  test('ACLs: create, describe, delete', limit, async () => {
    const resourceName = unique('kafkajs')
    const acl = { resourceType: AclResourceTypes.TOPIC, resourceName, resourcePatternType: ResourcePatternTypes.LITERAL }
    await admin.createAcls({ acl: [{ ...acl, principal: 'User:someone', host: '*', operation: AclOperationTypes.READ, permissionType: AclPermissionTypes.ALLOW }] })
    const filter = { ...acl, operation: AclOperationTypes.ANY, permissionType: AclPermissionTypes.ANY }
    await until('the ACL', async () => (await admin.describeAcls(filter)).resources.length === 1)
    const { filterResponses } = await admin.deleteAcls({ filters: [filter] })
    assert.equal(filterResponses[0].matchingAcls.length, 1)
  })
  test('reassign partitions', limit, async () => {
    const name = await topic()
    const { controller } = await admin.describeCluster()
    await admin.alterPartitionReassignments({ topics: [{ topic: name, partitionAssignment: [{ partition: 0, replicas: [controller] }] }] })
    assert.deepEqual((await admin.listPartitionReassignments({ topics: [{ topic: name, partitions: [0] }] })).topics, [])
  })
})

describe('producer', () => {
  for (const acks of [0, 1, -1]) {
    test(`acks ${acks}`, limit, async () => {
      const name = await topic()
      const answer = await produce(name, ['a', 'b'], { acks })
      if (acks !== 0) assert.deepEqual([answer[0].partition, answer[0].errorCode, answer[0].baseOffset], [0, 0, '0'])
      assert.deepEqual(texts(await consume(name, seen => seen.length === 2)), ['a', 'b'])
    })
  }
  test('keys, headers, timestamps and tombstones', limit, async () => {
    const name = await topic()
    await withProducer({}, p => p.send({ topic: name, messages: [
      { key: 'k', value: 'v', timestamp: '1234', headers: { one: '1', many: ['2', '3'] } }, { key: 'k', value: null }
    ] }))
    const [first, second] = await consume(name, seen => seen.length === 2)
    assert.deepEqual([first.key.toString(), first.text, first.timestamp, first.headers.one.toString()], ['k', 'v', '1234', '1'])
    assert.deepEqual(first.headers.many.map(String), ['2', '3'])
    assert.equal(second.value, null)
  })
  test('compression with gzip', limit, async () => {
    const name = await topic()
    await produce(name, Array.from({ length: 100 }, (_, i) => `value ${i}`), { compression: CompressionTypes.GZIP })
    assert.equal((await consume(name, seen => seen.length === 100))[99].text, 'value 99')
  })
  test('a batch to several topics', limit, async () => {
    const names = [await topic(), await topic()]
    await withProducer({}, p => p.sendBatch({ topicMessages: names.map(name => ({ topic: name, messages: [{ value: name }] })) }))
    for (const name of names) assert.deepEqual(texts(await consume(name, seen => seen.length === 1)), [name])
  })
  test('idempotent', limit, async () => {
    const name = await topic()
    await withProducer({ idempotent: true, maxInFlightRequests: 1 }, async p => {
      for (let i = 0; i < 20; i++) await p.send({ topic: name, messages: [{ value: String(i) }] })
      assert.ok(p.isIdempotent())
    })
    assert.deepEqual(texts(await consume(name, seen => seen.length === 20)), Array.from({ length: 20 }, (_, i) => String(i)))
  })
  test('a partitioner of one\'s own, and an explicit partition', limit, async () => {
    const name = await topic(4)
    await withProducer({ createPartitioner: () => ({ message }) => Number(message.key) }, p => p.send({ topic: name, messages: [{ key: '3', value: 'three' }] }))
    await withProducer({}, p => p.send({ topic: name, messages: [{ partition: 1, value: 'one' }] }))
    const seen = await consume(name, s => s.length === 2)
    assert.deepEqual(seen.map(m => [m.text, m.partition]).sort(), [['one', 1], ['three', 3]])
  })
  test('a topic is made when it is first written to', limit, async () => {
    const name = unique('auto')
    await produce(name, ['a'])
    assert.deepEqual(texts(await consume(name, seen => seen.length === 1)), ['a'])
  })
  test('a record that is too large is refused', limit, async () => {
    const name = await topic(1, [{ name: 'max.message.bytes', value: '1000' }])
    await rejects(produce(name, ['x'.repeat(2000)]), 'MESSAGE_TOO_LARGE')
  })
})

describe('transactions', () => {
  const transactional = body => withProducer({ transactionalId: unique('tx'), idempotent: true, maxInFlightRequests: 1 }, body)
  test('commit is seen, abort is not', limit, async () => {
    const name = await topic()
    await transactional(async p => {
      for (const [value, end] of [['gone', 'abort'], ['kept', 'commit'], ['gone too', 'abort'], ['kept too', 'commit']]) {
        const tx = await p.transaction()
        await tx.send({ topic: name, messages: [{ value }] })
        await tx[end]()
      }
    })
    assert.deepEqual(texts(await consume(name, seen => seen.length === 2)), ['kept', 'kept too'])
    assert.equal((await consume(name, seen => seen.length === 4, { options: { readUncommitted: true } })).length, 4)
  })
  test('offsets go with the transaction', limit, async () => {
    const name = await topic()
    const group = unique('group')
    const offset = async () => (await admin.fetchOffsets({ groupId: group, topics: [name] }))[0].partitions[0].offset
    await produce(name, ['a', 'b', 'c'])
    await transactional(async p => {
      for (const [at, end, want] of [['1', 'abort', '-1'], ['2', 'commit', '2']]) {
        const tx = await p.transaction()
        await tx.send({ topic: name, messages: [{ value: 'out' }] })
        await tx.sendOffsets({ consumerGroupId: group, topics: [{ topic: name, partitions: [{ partition: 0, offset: at }] }] })
        await tx[end]()
        await until(`offset ${want}`, async () => (await offset()) === want)
      }
    })
  })
  test('a second producer with the id fences the first', limit, async () => {
    const name = await topic()
    const transactionalId = unique('tx')
    const options = { transactionalId, idempotent: true, maxInFlightRequests: 1 }
    await withProducer(options, async first => {
      const tx = await first.transaction()
      await tx.send({ topic: name, messages: [{ value: 'first' }] })
      await withProducer(options, async second => {
        const mine = await second.transaction()
        await mine.send({ topic: name, messages: [{ value: 'second' }] })
        await mine.commit()
      })
      await assert.rejects(tx.send({ topic: name, messages: [{ value: 'late' }] }))
    })
    assert.deepEqual(texts(await consume(name, seen => seen.length === 1)), ['second'])
  })
})

describe('consumer', () => {
  test('each batch, resolving and committing', limit, async () => {
    const name = await topic()
    const group = unique('group')
    await produce(name, ['a', 'b', 'c', 'd'])
    let seen = 0
    await consume(name, () => seen === 4, { group, run: { eachMessage: undefined, eachBatchAutoResolve: false,
      eachBatch: async ({ batch, resolveOffset, commitOffsetsIfNecessary, heartbeat, uncommittedOffsets }) => {
        assert.equal(batch.topic, name)
        for (const m of batch.messages) { seen++; resolveOffset(m.offset) }
        await heartbeat()
        await commitOffsetsIfNecessary(uncommittedOffsets())
      } } })
    assert.equal((await admin.fetchOffsets({ groupId: group, topics: [name] }))[0].partitions[0].offset, '4')
  })
  test('a group goes on where it was', limit, async () => {
    const name = await topic()
    const group = unique('group')
    await produce(name, ['a', 'b'])
    await consume(name, seen => seen.length === 2, { group })
    await produce(name, ['c'])
    assert.deepEqual(texts(await consume(name, seen => seen.length > 0, { group })), ['c'])
  })
  test('commit by hand', limit, async () => {
    const name = await topic()
    const group = unique('group')
    await produce(name, ['a', 'b', 'c'])
    const consumer = kafka.consumer({ groupId: group })
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    let seen = 0
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => {
      if (++seen === 2) await consumer.commitOffsets([{ topic: name, partition: 0, offset: String(Number(message.offset) + 1), metadata: 'note' }])
    } })
    await until('three', () => seen === 3)
    await consumer.disconnect()
    const [{ partitions: [p] }] = await admin.fetchOffsets({ groupId: group, topics: [name] })
    assert.deepEqual([p.offset, p.metadata], ['2', 'note'])
  })
  test('topics by regular expression', limit, async () => {
    const prefix = unique('re')
    const names = [`${prefix}-a`, `${prefix}-b`]
    await admin.createTopics({ waitForLeaders: false, topics: names.map(topic => ({ topic })) })
    for (const name of names) await produce(name, [name])
    const seen = await consume(null, s => s.length === 2, { subscribe: { topics: [new RegExp(`^${prefix}-.*`)] } })
    assert.deepEqual(texts(seen).sort(), names)
  })
  test('seek', limit, async () => {
    const name = await topic()
    await produce(name, ['a', 'b', 'c'])
    const consumer = kafka.consumer({ groupId: unique('group'), maxWaitTimeInMs: 100 })
    const seen = []
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => { seen.push(message.value.toString()) } })
    await until('all', () => seen.length === 3)
    consumer.seek({ topic: name, partition: 0, offset: '1' })
    await until('again', () => seen.length === 5)
    await consumer.disconnect()
    assert.deepEqual(seen, ['a', 'b', 'c', 'b', 'c'])
  })
  test('seek beyond the end begins anew', limit, async () => {
    const name = await topic()
    await produce(name, ['a'])
    const consumer = kafka.consumer({ groupId: unique('group'), maxWaitTimeInMs: 100 })
    let seen = 0
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({ eachMessage: async () => { seen++ } })
    await until('the record', () => seen === 1)
    consumer.seek({ topic: name, partition: 0, offset: '1000' })
    await until('the record again', () => seen === 2)
    await consumer.disconnect()
  })
  test('pause and resume', limit, async () => {
    const name = await topic()
    const consumer = kafka.consumer({ groupId: unique('group'), maxWaitTimeInMs: 100 })
    let seen = 0
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({ eachMessage: async () => { seen++ } })
    await produce(name, ['a'])
    await until('the first', () => seen === 1)
    consumer.pause([{ topic: name }])
    assert.deepEqual(consumer.paused(), [{ topic: name, partitions: [0] }])
    await produce(name, ['b'])
    consumer.resume([{ topic: name }])
    await until('the second', () => seen === 2)
    await consumer.disconnect()
  })
  test('two members share the partitions, and one takes over', limit, async () => {
    const name = await topic(4)
    const group = unique('group')
    const parts = [0, 0]
    const members = [0, 1].map(i => {
      const consumer = kafka.consumer({ groupId: group, heartbeatInterval: 300, sessionTimeout: 10_000, partitionAssigners: [PartitionAssigners.roundRobin] })
      consumer.on(consumer.events.GROUP_JOIN, e => { parts[i] = (e.payload.memberAssignment[name] ?? []).length })
      return consumer
    })
    for (const consumer of members) {
      await consumer.connect()
      await consumer.subscribe({ topic: name })
      await consumer.run({ eachMessage: async () => {} })
    }
    await until('two and two', () => parts[0] === 2 && parts[1] === 2)
    await members[0].disconnect()
    await until('four', () => parts[1] === 4)
    await members[1].disconnect()
  })
  test('describe the own group, and request events', limit, async () => {
    const name = await topic()
    const consumer = kafka.consumer({ groupId: unique('group') })
    const apis = new Set()
    consumer.on(consumer.events.REQUEST, e => apis.add(e.payload.apiName))
    await consumer.connect()
    await consumer.subscribe({ topic: name })
    await consumer.run({ eachMessage: async () => {} })
    await until('a stable group', async () => (await consumer.describeGroup()).state === 'Stable')
    await consumer.disconnect()
    for (const api of ['JoinGroup', 'SyncGroup', 'LeaveGroup', 'Fetch']) assert.ok(apis.has(api), api)
  })
  test('stop and run again', limit, async () => {
    const name = await topic()
    await produce(name, ['a'])
    const consumer = kafka.consumer({ groupId: unique('group'), maxWaitTimeInMs: 100 })
    let seen = 0
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    for (const want of [1, 2]) {
      await consumer.run({ eachMessage: async () => { seen++ } })
      await until(`${want} records`, () => seen === want)
      await consumer.stop()
      await produce(name, ['b'])
    }
    await consumer.disconnect()
  })
})
