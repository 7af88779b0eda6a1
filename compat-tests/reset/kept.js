// Follows the commands of clear_test.go with KafkaJS.
const { once, EventEmitter } = require('node:events')
const { Kafka, logLevel } = require('kafkajs')
const topic = process.env.TOPIC

// KafkaJS recovers from OFFSET_OUT_OF_RANGE by itself, and only logs it.
const logCreator = () => ({ log }) => {
  if (/out of range|not within the range/i.test(JSON.stringify(log))) fail(log)
}
const kafka = new Kafka({ brokers: [process.env.BOOTSTRAP], logLevel: logLevel.WARN, logCreator })

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function main() {
  const producer = kafka.producer({ idempotent: true })
  const transactional = kafka.producer({ idempotent: true, maxInFlightRequests: 1, transactionalId: topic })
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
  await Promise.all([producer.connect(), transactional.connect(), consumer.connect()])
  await consumer.subscribe({ topic })
  const read = []
  const events = new EventEmitter()
  consumer.on(consumer.events.FETCH, () => events.emit('fetched'))
  consumer.on(consumer.events.CRASH, fail)
  await consumer.run({ eachMessage: async ({ message }) => { read.push(message.value.toString()) } })
  let transaction
  for await (const line of require('node:readline').createInterface({ input: process.stdin })) {
    const [command, value] = line.split(' ')
    if (command === 'send') await producer.send({ topic, messages: [{ value }] })
    if (command === 'begin') transaction = await transactional.transaction()
    if (command === 'add') await transaction.send({ topic, messages: [{ value }] })
    if (command === 'commit') await transaction.commit()
    if (command === 'rewind') {
      consumer.seek({ topic, partition: 0, offset: '0' })
      for (let i = 0; i < 3; i++) await once(events, 'fetched')
    }
    while (command === 'read' && !read.includes(value)) await once(events, 'fetched')
    console.log(command === 'read' || command === 'rewind' ? read.splice(0).join(' ') : '')
  }
  process.exit(0)
}

main().catch(fail)
