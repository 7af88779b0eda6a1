// The KafkaJS reader of TestRandomLogs. logs_read_test.go describes its input and output.
const { readFileSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

async function read(line) {
  const [id, bootstrap, topic, isolation, fetchBytes, start, last] = line.split(' ')
  const kafka = new Kafka({ clientId: id, brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({
    groupId: id, maxWaitTimeInMs: 50, readUncommitted: isolation === 'read_uncommitted', maxBytesPerPartition: Number(fetchBytes) || undefined,
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const output = [id]
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
    // The seek then precedes the first fetch.
    consumer.on(consumer.events.GROUP_JOIN, () => {
      consumer.seek({ topic, partition: 0, offset: start })
      if (last === '-1') resolve()
    })
    const eachMessage = async ({ message }) => {
      output.push(`${message.offset}:${message.key}:${message.value?.length ?? -1}`)
      if (message.offset === last) resolve()
    }
    consumer.run({ autoCommit: false, eachMessage }).catch(reject)
  })
  await sleep(200)
  await consumer.disconnect()
  console.log(output.join(' '))
}

const lines = readFileSync(0, 'utf8').trim().split('\n')
Array.from({ length: 6 }, async () => {
  while (lines.length > 0) await read(lines.pop())
})
