// Filters, columns and the other aids to reading records.

import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'
import { changes, fill, payments, transactions } from './samples.mjs'

const test = withSluice('serve', '--ephemeral')
const shows = (tab, column, values) => until(async () => String(await tab.column(column)) === String(values))

test('a filter and chosen columns are in the URL', async (tab, sluice) => {
  await fill(sluice, 'payments', 1, payments(30))
  await tab.go('/topic?name=payments')
  await tab.fill({ 'Filter (jq)': '.status == "failed"' })
  await tab.press('Search')
  await tab.sees('did you mean .value.status?')
  await tab.fill({ 'Filter (jq)': '.value.status == "failed" and .headers.region == "eu"' })
  await tab.press('Search')
  await shows(tab, 3, [27, 17, 7])
  await tab.press('Columns')
  await tab.page.getByLabel('.value.customer.city').check()
  await tab.fill({ 'Other jq expressions, one per line': '.value.items | length' })
  await tab.accessible()
  await tab.press('Apply')
  await tab.page.reload()
  await shows(tab, 5, ['Leeds', '大阪', 'Leeds'])
  await shows(tab, 6, [2, 2, 2])
})

test('escaped JSON is shown and searched as text', async (tab, sluice) => {
  await fill(sluice, 'escaped', 1, payments(4))
  await tab.go(`/topic?name=escaped&text=${encodeURIComponent('zoë')}`)
  await shows(tab, 3, [0])
  await tab.sees('"name":"Zoë Müller"')
  await tab.press('View')
  await tab.sees('"city": "Köln"')
})

test('the tree folds, copies, and makes filters and columns', async (tab, sluice) => {
  await fill(sluice, 'tree', 1, payments(8))
  await tab.go('/topic?name=tree&record=0-1')
  await tab.press('"customer": {')
  await tab.page.getByText('"city": "大阪"').waitFor({ state: 'detached' })
  await tab.press('"customer": { 2 fields }')
  await tab.accessible()
  const copied = () => tab.page.evaluate(() => navigator.clipboard.readText())
  await tab.press('Copy', tab.page.locator('.line', { hasText: '"city"' }))
  await until(async () => await copied() === '大阪')
  await tab.press('Copy key')
  await until(async () => await copied() === 'payment-1')
  await tab.press('Filter by .value.customer.city')
  await shows(tab, 3, [5, 1])
  assert.equal(await tab.page.getByLabel('Filter (jq)').inputValue(), '.value.customer.city == "大阪"')
  await tab.press('View')
  await tab.press('Show .value.items[0].quantity as a column')
  await shows(tab, 5, [3, 2])
}, { permissions: ['clipboard-read', 'clipboard-write'] })

test('a record of 1 MiB opens folded', async (tab, sluice) => {
  const rows = Array.from({ length: 20_000 }, (_, id) => ({ id, name: `row ${id}`, tags: ['a', 'b'] }))
  await fill(sluice, 'large', 1, [{ value: JSON.stringify({ rows, text: 'x'.repeat(50_000) }) }])
  await tab.go('/topic?name=large&record=0-0')
  await tab.sees('20,000 items')
  assert.ok(await tab.page.locator('dialog *').count() < 200)
  await tab.press('"rows": [ 20,000 items ]')
  await tab.press('Show more (19,900 left)')
  await tab.sees('Show more (19,800 left)')
  await tab.press('Text')
  await tab.sees('Show all')
})

test('change events and internal records are summarized', async (tab, sluice) => {
  await fill(sluice, 'cdc', 1, changes(5))
  await tab.go('/topic?name=cdc')
  await tab.row(/{"id":1001}.*update orders.*status: "new" → "shipped"/).waitFor()
  await tab.row(/delete orders{"id":1004/).waitFor()
  await sluice.cli(['consume', 'cdc', '--group', 'reader', '--from', 'beginning', '--max', '5'])
  await tab.go('/topic?name=__consumer_offsets')
  await tab.press('View', tab.row(/OffsetCommitreader cdc-0/))
  await tab.sees('"offset": 5')
  assert.equal(await tab.page.getByRole('button', { name: /Delete|Produce|resend/ }).count(), 0)
})

test('a key is looked up in its partition', async (tab, sluice) => {
  await fill(sluice, 'keyed', 20, payments(100))
  await sluice.api('POST', '/console/record?topic=keyed', { partition: 0, key: { base64: btoa('payment-42') }, value: { base64: btoa('misplaced') } })
  await tab.go('/topic?name=keyed')
  await tab.fill({ Key: 'payment-42' })
  await tab.press('Search')
  await shows(tab, 4, ['payment-42', 'payment-42'])
  assert.equal((await tab.column(5))[0], 'misplaced') // the newest, although its partition is read last
})

test('a key is found after the topic has got more partitions', async (tab, sluice) => {
  await fill(sluice, 'grown', 1, payments(4))
  await sluice.api('PUT', '/console/topic/partitions?topic=grown', { count: 50 })
  for (const { key } of payments(4)) {
    await tab.go(`/topic?name=grown&key=${key}`)
    await shows(tab, 4, [key])
  }
})

test('transactional records are marked, and a transaction can be aborted', async (tab, sluice) => {
  const producer = await transactions(sluice, 'transfers')
  try {
    await tab.go('/topic?name=transfers')
    await shows(tab, 3, ['open7', 'open6', 'aborted4', 'aborted3', 1, 0])
    await tab.go('/transactions')
    await tab.press('Find hanging')
    await tab.sees('No transaction is hanging')
    await tab.submit('Abort')
    await tab.sees('No open transactions')
    await tab.go('/topic?name=transfers&record=0-7')
    await tab.page.locator('dialog').getByText('aborted').waitFor()
  } finally {
    await producer.disconnect()
  }
})

test('a dead letter shows its cause, and is resent to its queue', async (tab, sluice) => {
  await sluice.api('POST', '/console/topic?topic=events')
  await tab.go('/queues')
  await tab.press('Create queue')
  await tab.page.getByLabel('One header condition is enough').check()
  await tab.fill({
    Name: 'eu', Topic: 'events', 'Expire after': '1ms', 'Back-off': '2s', 'Max back-off': '1m', 'Time to acknowledge': '2m',
    'Dead-letter topic': 'dlq.shared', 'Key patterns, one per line': 'order.*.eu', 'Header conditions, one per line': 'region=eu',
  })
  await tab.accessible()
  await tab.press('Create')
  await tab.sees('Created eu.')
  const { configs } = JSON.parse(await sluice.cli(['queue', 'describe', 'eu', '-o', 'json']))
  for (const value of ['1', '2000', '60000', '120000', 'dlq.shared', 'order.*.eu', 'region=eu']) assert.ok(Object.values(configs).includes(value), value)
  await sluice.api('POST', '/console/queue?queue=all', { topic: 'events' })
  await sluice.cli(['produce', 'events', '--input', 'json'], JSON.stringify({ key: 'order.paid.eu', value: 'broken', headers: { region: 'eu' } }))
  await tab.go('/queue?name=eu&tab=dead')
  await tab.row(/expired.*broken/i).waitFor()
  await sluice.api('PUT', '/console/configs?kind=group&name=eu', { key: 'sluice.share.ttl.ms', value: null })
  await tab.press('View')
  await tab.press('Edit and resend')
  await tab.sees('goes back to the queue eu')
  assert.equal(await tab.page.getByLabel('Headers', { exact: true }).inputValue(), 'region=eu')
  await tab.fill({ Value: 'mended' })
  await tab.press('Produce')
  await tab.sees('No dead letters')
  await tab.go('/queue?name=eu')
  await tab.row(/ready.*mended/).waitFor()
  await tab.go('/queue?name=all')
  await shows(tab, 7, ['broken'])
})

test('a mirror shows its state and its notes', async (tab, sluice) => {
  await sluice.cli(['mirror', 'create', 'itself', '--from', await sluice.bootstrap(), '--topics', 'none'])
  try {
    await tab.go('/mirrors')
    await tab.sees('running')
    await tab.sees('No topic that the mirror')
    await tab.press('Verify')
    await tab.sees('Nothing is missing')
  } finally {
    await sluice.cli(['mirror', 'delete', 'itself'])
  }
})
