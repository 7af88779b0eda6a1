import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'
import { fill } from './samples.mjs'

const test = withSluice('serve', '--nodes', '3', '--ephemeral')
const START = Date.parse('2020-01-01T00:00Z')

const numbered = (length) => Array.from({ length }, (_, i) =>
  ({ key: `k${i}`, value: `v${i}`, headers: { id: `h${i}` }, timestamp: new Date(START + i * 60_000).toISOString() }))
const shows = (tab, values) => until(async () => String(await tab.column(5)) === String(values))

test('newest first, paging, seeking, searching and export', async (tab, sluice) => {
  const records = numbered(300)
  const values = records.map((r) => r.value)
  await fill(sluice, 'many', 3, records)
  await tab.go('/topic?name=many')
  await tab.press('Load more')
  await until(async () => (await tab.column(5)).length >= 100)
  assert.deepEqual((await tab.column(5)).slice(0, 100), values.slice(200).reverse())
  await tab.fill({ 'Start from': 'Time', 'Time (UTC)': '2020-01-01T04:55' })
  await tab.press('Search')
  await shows(tab, values.slice(295))
  await tab.fill({ 'Start from': 'Offset', Offset: '17', Partition: '1' })
  await until(async () => (await tab.column(3))[0] === '17' && (await tab.column(2)).every((p) => p === '1'))

  await tab.go('/topic?name=many&text=k123&in=value')
  await tab.sees('0 records · searched 300 of 300')
  for (const [text, part] of [['K101', 'Key'], ['v102', 'Value'], ['h103', 'Headers']]) {
    await tab.fill({ Contains: text, In: part })
    await shows(tab, [`v${text.slice(1)}`])
  }
  await tab.page.reload()
  const [download] = await Promise.all([tab.page.waitForEvent('download'), tab.submit('Export', {})])
  const consumed = await sluice.cli(['consume', 'many', '--until-end', '-o', 'json'])
  assert.equal(await readFile(await download.path(), 'utf8'), consumed.match(/.*"v103".*\n/)[0])
}, { timezoneId: 'UTC' })

test('seeking to a second, and opening a record by its row', async (tab, sluice) => {
  const records = numbered(3).map((r, i) => ({ ...r, timestamp: new Date(START + i * 10_000).toISOString() }))
  await fill(sluice, 'seconds', 1, records)
  await tab.go('/topic?name=seconds&tab=unknown')
  await tab.fill({ 'Start from': 'Time', 'Time (UTC)': '2020-01-01T00:00:10' })
  await tab.press('Search')
  await shows(tab, ['v1', 'v2'])
  await tab.page.reload()
  assert.equal(await tab.page.getByLabel('Time (UTC)').inputValue(), '2020-01-01T00:00:10')
  await tab.page.getByText('v2', { exact: true }).click()
  await tab.sees('h2')
  assert.equal(await tab.page.locator('dialog').count(), 1)
}, { timezoneId: 'UTC' })

test('a search can be cancelled and resumed', async (tab, sluice) => {
  await fill(sluice, 'paused', 1, numbered(60))
  await tab.go('/topic?name=paused')
  await tab.sees('50 records')
  await tab.page.route(/records\/search/, () => {}) // holds the request
  await tab.press('Load more')
  await tab.page.getByRole('progressbar', { name: 'Search progress' }).waitFor()
  await tab.press('Cancel')
  await tab.page.unrouteAll()
  await tab.press('Load more')
  await tab.sees('60 records')
})

test('live tail', async (tab, sluice) => {
  await fill(sluice, 'tailed', 2, numbered(1))
  await tab.go('/topic?name=tailed')
  await tab.press('Live tail')
  for (const value of ['second', 'third']) await sluice.cli(['produce', 'tailed', value])
  await shows(tab, ['third', 'second', 'v0'])
})

test('integers stay exact, and a resent record keeps its bytes', async (tab, sluice) => {
  const headers = [{ key: 'a=b', valueBase64: '/wA=' }, { key: 'none', value: null }]
  await fill(sluice, 'exact', 1, [{ keyBase64: 'f/////////8=', value: '{"id":9007199254740993}', headers }])
  await tab.go('/topic?name=exact')
  await tab.press('View')
  await tab.sees('"id": 9007199254740993')
  await tab.sees('9223372036854775807')
  await tab.press('Hex')
  await tab.sees('00000000 7f ff ff')
  await tab.submit('Edit and resend', { Value: 'edited' })
  await tab.submit('Produce', { Key: 'gone', 'Value format': 'Null' })
  const lines = (await sluice.cli(['consume', 'exact', '--until-end', '-o', 'json'])).trim().split('\n')
  const [original, copy, tombstone] = lines.map((line) => JSON.parse(line))
  assert.deepEqual([copy.keyBase64, copy.value, copy.headers], [original.keyBase64, 'edited', headers])
  assert.deepEqual([tombstone.key, tombstone.value], ['gone', null])
})

test('a schema file decodes a topic, whose matches are exported as CSV and copied', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', 'filed'])
  await tab.go('/topic?name=filed')
  await tab.press('Schema file')
  const schema = 'syntax = "proto3"; message Order { int64 total = 1; string note = 2; }'
  await tab.page.getByLabel('.proto, descriptor set').setInputFiles({ name: 'order.proto', mimeType: 'text/plain', buffer: Buffer.from(schema) })
  await tab.press('Save')
  await tab.sees('Attached the schema')
  await tab.submit('Produce', { Value: '{"total": 500, "note": "=1+1"}' })
  await sluice.cli(['produce', 'filed', '--value-schema', 'latest', '{"total": 5}'])
  await tab.fill({ 'Filter (jq)': '.value.total > 100' })
  await tab.press('Search')
  await tab.sees('1 record · searched 2 of 2')

  const [download] = await Promise.all([tab.page.waitForEvent('download'), tab.submit('Export', { Format: 'CSV, with the columns of the list' })])
  const consumed = await sluice.cli(['consume', 'filed', '--until-end', '--max', '1', '--decode', '-o', 'csv', '--spreadsheet'])
  assert.equal(await readFile(await download.path(), 'utf8'), consumed)

  await tab.submit('Copy to topic', { Topic: 'large' })
  await tab.sees('Copied 1 record to large')
  assert.equal(await sluice.cli(['consume', 'large', '--until-end', '--decode']), '{"total":"500","note":"=1+1"}\n')
})

test('times have the zone that applied to them', async (tab, sluice) => {
  await fill(sluice, 'zoned', 1, ['2020-01-01T12:00Z', '2020-07-01T12:00Z'].map((time) => ({ value: time, timestamp: new Date(time).toISOString() })))
  await tab.go('/topic?name=zoned')
  await until(async () => String(await tab.column(1)) === '2020-07-01 09:30:00.000 -02:30,2020-01-01 08:30:00.000 -03:30')
  await tab.fill({ 'Start from': 'Time', 'Time (America/St_Johns)': '2020-07-01T09:30' })
  await tab.press('Search')
  await shows(tab, ['2020-07-01T12:00Z'])
}, { timezoneId: 'America/St_Johns' })

test('a Long key is shown and found as a number, and another key takes its own partition', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', 'longs', '--partitions', '12'])
  await tab.go('/topic?name=longs')
  const produce = (Key, Value) => tab.submit('Produce', { 'Key format': 'Long (8 bytes)', Key, Value })
  await produce('42', 'first')
  await produce('-9007199254740993', 'other')
  await until(async () => String((await tab.column(4)).sort()) === '-9007199254740993,42')
  await tab.fill({ Key: '42' })
  await tab.press('Search')
  await shows(tab, ['first'])
  await tab.page.getByText('first', { exact: true }).click()
  await tab.submit('Edit and resend', { Key: '-9007199254740993', Value: 'moved' })
  const lines = (await sluice.cli(['consume', 'longs', '--until-end', '--format', '%v %p %k{hex}\\n'])).trim().split('\n')
  const placed = Object.fromEntries(lines.map((line) => line.split(' ')).map(([value, ...place]) => [value, place]))
  assert.equal(placed.first[1], '000000000000002a')
  assert.notEqual(placed.first[0], placed.other[0])
  assert.deepEqual(placed.moved, placed.other)
})

test('the headers of a Spring dead letter are readable', async (tab, sluice) => {
  const trace = `java.lang.IllegalStateException\n${'\tat com.example.Listener.on(Listener.java:1)\n'.repeat(50)}Caused by: the root`
  const binary = (key, hex) => ({ key, valueBase64: Buffer.from(hex, 'hex').toString('base64') })
  await fill(sluice, 'orders-dlt', 1, [{ value: 'v', headers: [
    { key: 'kafka_dlt-exception-stacktrace', value: trace },
    binary('kafka_dlt-original-partition', '00000002'),
    binary('kafka_dlt-original-offset', '0000000000000141'),
    binary('retry_topic-original-timestamp', '019b76daa800'),
    binary('other', '019b76daa800'),
    { key: 'retry_topic-attempts', value: '3' },
  ] }])
  await tab.go('/topic?name=orders-dlt&record=0-0')
  await tab.sees('Caused by: the root')
  assert.deepEqual(await tab.page.locator('dialog tbody td:nth-child(2)').allTextContents(), [trace, '2', '321', '1767225600000', '01 9b 76 da a8 00', '3'])
  await tab.accessible()
})
