// Sends and receives with version 2 of the JavaScript SDK, which checks every digest and calls the queue's URL.
import assert from 'node:assert/strict'
import AWS from 'aws-sdk'

const sqs = new AWS.SQS({ endpoint: process.env.AWS_ENDPOINT_URL })
await assert.rejects(sqs.getQueueUrl({ QueueName: 'missing' }).promise(), { code: 'AWS.SimpleQueueService.NonExistentQueue' })

const { QueueUrl = '' } = await sqs.createQueue({ QueueName: 'jobs' }).promise()
const bodies = ['<a> & b+c', 'caf\u00e9 \u{1f600}', ' line\r\nbreak ']
await sqs.sendMessageBatch({ QueueUrl, Entries: bodies.map((MessageBody, i) => ({ Id: `${i}`, MessageBody })) }).promise()
const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20 }).promise()
assert.deepEqual(Messages.map((message) => message.Body), bodies)

const Entries = Messages.map(({ ReceiptHandle = '' }, i) => ({ Id: `${i}`, ReceiptHandle }))
const { Successful, Failed } = await sqs.deleteMessageBatch({ QueueUrl, Entries }).promise()
assert.deepEqual([Successful.length, Failed.length], [bodies.length, 0])
