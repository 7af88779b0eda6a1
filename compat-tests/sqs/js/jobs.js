// Sends jobs with the JavaScript SDK, which checks every digest, and runs them with sqs-consumer.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { QueueDoesNotExist, SQS } from '@aws-sdk/client-sqs'
import { Consumer } from 'sqs-consumer'

const sqs = new SQS({ endpoint: process.env.AWS_ENDPOINT_URL })
await assert.rejects(sqs.getQueueUrl({ QueueName: 'missing' }), QueueDoesNotExist)

const { QueueUrl } = await sqs.createQueue({ QueueName: 'jobs' })
const bodies = ['slow', 'flaky', 'caf\u00e9 \u{1f600}', ...Array.from({ length: 7 }, (_, i) => `job-${i}`)]
await sqs.sendMessageBatch({ QueueUrl, Entries: bodies.map((MessageBody, i) => ({ Id: `${i}`, MessageBody })) })

const runs = []
const consumer = Consumer.create({
  sqs,
  queueUrl: QueueUrl,
  visibilityTimeout: 6,
  heartbeatInterval: 4,
  terminateVisibilityTimeout: true,
  messageSystemAttributeNames: ['ApproximateReceiveCount'],
  async handleMessage(message) {
    runs.push(message.Body)
    if (message.Body === 'slow') await setTimeout(6500) // only the heartbeat keeps it hidden
    if (message.Body === 'flaky' && message.Attributes.ApproximateReceiveCount === '1') throw new Error('try again')
    return message
  },
})
consumer.on('error', (error) => assert.fail(error))
consumer.start()
for (let processed = 0; processed < bodies.length; processed++) await new Promise((resolve) => consumer.once('message_processed', resolve))
const stopped = once(consumer, 'stopped')
consumer.stop({ abort: true })
await stopped

assert.deepEqual(runs.toSorted(), [...bodies, 'flaky'].toSorted())
const names = ['ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible']
const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: names })
assert.deepEqual(Object.values(Attributes), ['0', '0'])
