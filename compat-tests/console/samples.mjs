// Realistic records, and clients in trouble, for the tests and the screenshots.

import kafkajs from 'kafkajs'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

/** Creates a topic and produces records, given as for `sluice produce --input json`. */
export async function fill(sluice, topic, partitions, records) {
  await sluice.api('POST', `/console/topic?topic=${topic}`, { partitions, configs: { 'retention.ms': '-1' } })
  await sluice.cli(['produce', topic, '--input', 'json', '-z', 'gzip'], records.map((r) => JSON.stringify(r)).join('\n'))
}

export const kafka = async (sluice, clientId = 'test') =>
  new kafkajs.Kafka({ brokers: [await sluice.bootstrap()], clientId, logLevel: kafkajs.logLevel.NOTHING })

/** Serializes as Python does by default, with every other character than ASCII escaped. */
export const asciiJSON = (value) => JSON.stringify(value).replace(/[^ -~]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)

const CUSTOMERS = [['Zoë Müller', 'Köln'], ['Haruto Sato', '大阪'], ['Ana Souza', 'São Paulo'], ['Sam Carter', 'Leeds']]

export const payments = (length) => Array.from({ length }, (_, i) => {
  const [name, city] = CUSTOMERS[i % CUSTOMERS.length]
  return {
    key: `payment-${i}`,
    headers: { region: i % 2 ? 'eu' : 'apac', 'trace-id': (i * 2654435761).toString(16) },
    value: asciiJSON({
      id: i, status: i % 10 === 7 ? 'failed' : 'paid', total: 5 + i * 37 % 200 + 0.5, customer: { name, city },
      items: [{ sku: 'lamp', quantity: 1 + i % 3 }, { sku: 'kettle', quantity: 1 }],
    }),
  }
})

/** Debezium's change events, in Connect's envelope. */
export const changes = (length) => Array.from({ length }, (_, i) => {
  const op = ['c', 'u', 'u', 'c', 'd'][i % 5]
  const row = (status) => ({ id: 1000 + i, customer: CUSTOMERS[i % CUSTOMERS.length][0], status })
  const columns = ['id', 'customer', 'status'].map((field) => ({ type: 'string', optional: false, field }))
  const wrap = (fields, payload) => JSON.stringify({ schema: { type: 'struct', fields, optional: false, name: 'shop.public.orders.Envelope' }, payload })
  return {
    key: wrap(columns.slice(0, 1), { id: 1000 + i }),
    value: wrap(['before', 'after'].map((field) => ({ type: 'struct', fields: columns, optional: true, field })), {
      before: op === 'c' ? null : row('new'),
      after: op === 'd' ? null : row(op === 'c' ? 'new' : 'shipped'),
      source: { connector: 'postgresql', db: 'shop', schema: 'public', table: 'orders' },
      op,
      ts_ms: 1_700_000_000_000 + i,
    }),
  }
})

/** Writes a committed, an aborted and an open transaction. Returns the open one's producer. */
export async function transactions(sluice, topic) {
  await sluice.api('POST', `/console/topic?topic=${topic}`, { partitions: 1 })
  const producer = (await kafka(sluice, 'ledger')).producer({ transactionalId: `${topic}-writer`, idempotent: true, transactionTimeout: 600_000 })
  await producer.connect()
  for (const [i, end] of ['commit', 'abort', 'hold'].entries()) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: ['debit', 'credit'].map((key) => ({ key, value: JSON.stringify({ transfer: i, amount: 25 * (i + 1) }) })) })
    await transaction[end]?.()
  }
  return producer
}

/** Starts a consumer that commits after each record, up to the first of a partition for which stalls is true. */
export async function consumer(sluice, groupId, topic, stalls = () => false) {
  const member = (await kafka(sluice, `${groupId}-1`)).consumer({ groupId, maxWaitTimeInMs: 200, heartbeatInterval: 1000 })
  await member.connect()
  await member.subscribe({ topic, fromBeginning: true })
  const stalled = new Set()
  await member.run({
    autoCommit: false,
    async eachMessage({ partition, message }) {
      if (stalls(partition, Number(message.offset))) stalled.add(partition)
      if (!stalled.has(partition)) await member.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1) }])
    },
  })
  return member
}
