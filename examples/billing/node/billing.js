// The application that billing.test.js tests. See docs/start/integration-tests.md.

// @ts-ignore: the module is missing until `npm install` has run.
const { Kafka, logLevel } = require('kafkajs')

/** Writes an invoice for each order, until it is stopped. @param {string} bootstrapServers */
async function startBilling(bootstrapServers) {
  const kafka = new Kafka({ brokers: bootstrapServers.split(','), logLevel: logLevel.ERROR })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'billing' })
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({
    /** @param {{message: {value: Buffer | null}}} order */
    async eachMessage({ message }) {
      await producer.send({ topic: 'invoices', messages: [{ value: `invoice for ${message.value}` }] })
    },
  })
  return {
    async stop() {
      await consumer.disconnect()
      await producer.disconnect()
    },
  }
}

module.exports = { startBilling }
