// The KafkaJS application of TestEvents. application_test.go describes its input and output.
const { randomBytes } = require('node:crypto')
const { createInterface } = require('node:readline')
const { Kafka } = require('kafkajs')

const { BOOTSTRAP, TOPIC, PARTITIONS, TRANSACTIONAL_ID } = process.env
const kafka = new Kafka({
  brokers: BOOTSTRAP.split(','),
  logCreator: () => ({ log }) => console.error(log.timestamp, log.message, log.error ?? ''),
})
const producer = kafka.producer({ idempotent: true, transactionalId: TRANSACTIONAL_ID })
let transaction

async function consume() {
  const consumer = kafka.consumer({ groupId: TOPIC })
  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => console.log(`read ${message.key}`) })
}

// Each call of KafkaJS covers one partition. With several, it can report success for records that
// it has not sent again after a change of leader.
async function send(first, count, size) {
  const batches = Array.from({ length: PARTITIONS }, () => [])
  for (let key = first; key < first + count; key++) {
    const partition = key % PARTITIONS
    batches[partition].push({ partition, key: String(key), value: randomBytes(size) })
  }
  for (const messages of batches.filter(batch => batch.length > 0)) {
    await (transaction ?? producer).send({ topic: TOPIC, messages })
  }
}

// A send begins when the one before has ended: KafkaJS takes back the sequences of a failed attempt,
// so a concurrent send would get them.
let sending = Promise.resolve()

const commands = {
  start: (...args) => {
    sending = sending.then(() => send(...args))
    sending.catch(() => {}) // wait reports it
  },
  wait: () => sending.finally(() => { sending = Promise.resolve() }),
  begin: async () => { transaction = await producer.transaction() },
  commit: () => transaction.commit(),
  abort: () => transaction.abort(),
}

async function main() {
  await producer.connect()
  await consume()
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = line.split(' ')
    try {
      await commands[name](...args.map(Number))
      console.log('ok')
    } catch (error) {
      console.log(`failed ${error}`)
    }
  }
  process.exit(0)
}

main()
