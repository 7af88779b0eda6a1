// Writes two orders and reads them in a consumer group. See docs/start/first-application.md.

// @ts-ignore: the module is missing until `npm install` has run.
import { Kafka, Partitioners, logLevel } from 'kafkajs'

/** @typedef {{ message: { offset: string, key: Buffer | null, value: Buffer | null } }} Delivery */

const kafka = new Kafka({ brokers: [process.env.BOOTSTRAP ?? 'localhost:9092'], logLevel: logLevel.WARN })
const items = ['tea', 'coffee']

const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
await producer.connect()
await producer.send({ topic: 'orders', messages: items.map(value => ({ key: 'alice', value })) })
await producer.disconnect()

const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 500 })
await consumer.connect()
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
let read = 0
await consumer.run({
  eachMessage: async (/** @type {Delivery} */ { message }) => {
    console.log(`offset ${message.offset}: ${message.key} ordered ${message.value}`)
    read++
    if (read === items.length) {
      consumer.disconnect() // Not awaited: it waits for this handler and the commit.
    }
  },
})
