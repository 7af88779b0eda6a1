// Needs package.json's dependencies and Sluice's npm package.
const { afterAll, beforeAll, expect, test } = require('@jest/globals')
const { startBilling } = require('./billing')
const { start } = require('sluice-kafka')

let kafka, billing
beforeAll(async () => {
  kafka = await start()
  await kafka.createTopic('orders', { partitions: 3 })
  billing = await startBilling(kafka.bootstrapServers)
})
afterAll(async () => {
  await billing.stop()
  await kafka.stop()
})

test('bills an order', async () => {
  await kafka.waitForAssignment('billing')
  await kafka.send('orders', 'tea')
  await kafka.waitForRecords('invoices', 1)
  expect(await kafka.values('invoices')).toEqual(['invoice for tea'])
})
