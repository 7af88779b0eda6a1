// The kafka-node reader of TestRandomLogs. logs_read_test.go describes its input and output.
const { readFileSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const kafka = require('kafka-node')

async function read(line) {
  const [id, kafkaHost, topic, , fetchBytes, start, last] = line.split(' ')
  const size = Number(fetchBytes) ? { fetchMaxBytes: Number(fetchBytes) } : {}
  const consumer = new kafka.Consumer(new kafka.KafkaClient({ kafkaHost, clientId: id }), [{ topic, partition: 0, offset: Number(start) }],
    { autoCommit: false, fromOffset: true, fetchMaxWaitMs: 50, ...size })
  const output = [id]
  await new Promise((resolve, reject) => {
    consumer.on('error', reject).on('offsetOutOfRange', reject).on('message', message => {
      output.push(`${message.offset}:${message.key}:${message.value?.length ?? -1}`)
      if (message.offset === Number(last)) resolve()
    })
    if (last === '-1') consumer.once('done', resolve)
  })
  await sleep(200)
  await new Promise(resolve => consumer.close(false, resolve))
  console.log(output.join(' '))
}

const lines = readFileSync(0, 'utf8').trim().split('\n')
Array.from({ length: 6 }, async () => {
  while (lines.length > 0) await read(lines.pop())
})
