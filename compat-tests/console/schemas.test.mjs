// The Schemas page, and records in Avro and Protobuf.

import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'

const test = withSluice('demo')
const person = (...fields) => JSON.stringify({ type: 'record', name: 'Person', fields: [{ name: 'name', type: 'string' }, ...fields] })

test('versions are registered and compared', async (tab) => {
  await tab.go('/schemas')
  await tab.submit('Register schema', { Subject: 'people-value', Schema: person() })
  await tab.sees('1 of 1')
  await assert.rejects(tab.submit('New version', { Schema: person({ name: 'age', type: 'long' }) }), /age/)
  await tab.press('Cancel')
  await tab.submit('New version', { Schema: person({ name: 'age', type: 'long', default: 0 }) })
  await tab.sees('2 of 2')
  assert.match((await tab.page.locator('ins').allTextContents()).join(''), /"name": "age"/)
  assert.equal(await tab.page.locator('del').count(), 0)
  await assert.rejects(tab.submit('New version', { Schema: person() }), /version 1 already has this schema. The latest version is still 2/)
  await tab.press('Cancel')
  await tab.fill({ Show: 'Version 1' })
  await tab.sees('1 of 2')
  await tab.fill({ 'Changes since': 'Version 2' })
  await tab.sees('5 lines removed')
})

test('schema records are produced, filtered and resent, in a queue too', async (tab, demo) => {
  await demo.api('POST', '/console/queue?queue=people')
  await tab.go('/queue?name=people')
  await assert.rejects(tab.submit('Produce', { Value: '{"name": 1}' }), /Cannot encode the value/)
  await tab.press('Cancel')
  await tab.submit('Produce', { Value: '{"name": "Zoë", "age": 9007199254740993}' })
  await tab.press('View', tab.row('Zoë'))
  await tab.sees('"age": 9007199254740993')
  await tab.submit('Edit and resend', { Value: '{"name": "Al", "age": 7}' })
  await tab.row('"Al"').waitFor()
  await tab.fill({ 'Filter (jq)': '.value.age < 10' })
  await tab.press('Search')
  await until(async () => String(await tab.column(7)) === '{"name":"Al","age":7}')
  const raw = await demo.cli(['consume', 'people', '--until-end', '--format', '%v{hex}\\n'])
  assert.match(raw.split('\n')[1], /^00[\da-f]{8}04416c0e$/)

  await tab.go('/topic?name=people&text=zo%C3%AB')
  await tab.press('View', tab.row('Zoë'))
  await tab.page.getByRole('link', { name: /^Avro · ID/ }).click()
  await tab.sees('"name": "Person"')
})

test('the demo has Protobuf records, and an unedited copy keeps its bytes', async (tab, demo) => {
  await tab.go('/topic?name=stock&record=0-0')
  await tab.sees('Protobuf · ID')
  await tab.submit('Edit and resend', { Key: 'copy' })
  const lines = (await demo.cli(['consume', 'stock', '--until-end', '--format', '%k %v{hex}\\n'])).split('\n')
  assert.ok(lines.includes(lines[0].replace(/^\S+/, 'copy')), lines.join('\n'))
})

test('compatibility is changed, and versions are deleted', async (tab, demo) => {
  const register = (field) => demo.api('POST', '/console/subject?subject=old-value', { type: 'AVRO', text: person(field) })
  await register({ name: 'age', type: 'long' })
  await tab.go('/schema?name=old-value')
  await tab.sees('BACKWARD (default)')
  await tab.submit('Edit compatibility', { Level: 'NONE' })
  const { id } = await register({ name: 'age', type: 'string' })
  await tab.go('/schema?name=old-value&version=2')
  await tab.submit('Edit compatibility', { Level: 'The registry’s default' })
  await tab.sees('BACKWARD (default)')
  await tab.submit('Delete')
  await tab.sees('1 of 1')
  await demo.api('GET', `/console/schema?id=${id}`)

  await tab.press('Delete')
  await tab.fill({ Versions: 'All versions' })
  await tab.sees('records stay readable')
  await tab.page.getByLabel('Delete permanently').check()
  await tab.sees('may become unreadable')
  assert.doesNotMatch(await tab.page.locator('dialog').innerText(), /stay readable/)
  await tab.accessible()
  await tab.press('Delete')
  await tab.sees('Type old-value to delete permanently.')
  await tab.fill({ 'Type the subject’s name to confirm': 'old-value' })
  await tab.press('Delete')
  await tab.sees('stock-value')
  await assert.rejects(demo.api('GET', `/console/schema?id=${id}`))
})

test('a Protobuf message is chosen, and kept by an edit', async (tab, demo) => {
  const text = 'syntax = "proto3"; package pay; message Charge { string id = 1; } message Refund { string reason = 1; }'
  await demo.api('POST', '/console/subject?subject=pay-value', { type: 'PROTOBUF', text })
  await demo.api('POST', '/console/topic?topic=pay', { partitions: 1 })
  await tab.go('/topic?name=pay')
  await tab.submit('Produce', { Value: '{"reason": "late"}', 'Value message': 'pay.Refund' })
  await tab.go('/topic?name=pay&record=0-0')
  await tab.submit('Edit and resend', { Value: '{"reason": "lost"}' })
  await tab.submit('Produce', { Value: '{"id": "c"}' })
  await until(async () => String(await tab.column(5)) === '{"id":"c"},{"reason":"lost"},{"reason":"late"}')
})

test('Produce offers a sample value', async (tab, demo) => {
  await demo.api('POST', '/console/topic?topic=guests', {})
  await demo.api('POST', '/console/subject?subject=guests-value', { type: 'AVRO', text: person() })
  await tab.go('/topic?name=guests')
  await tab.press('Produce')
  await tab.press('Fill in a sample value')
  const sample = await until(() => tab.page.locator('dialog').getByLabel('Value', { exact: true }).inputValue())
  await tab.press('Produce')
  await tab.row(JSON.parse(sample).name).waitFor()
})

test('plain text for a topic with a subject gets a warning', async (tab) => {
  await tab.go('/topic?name=guests')
  await tab.submit('Produce', { Key: 'no subject', Value: 'plain', 'Value format': 'Text' })
  await tab.sees('although the registry has the subject guests-value')
  assert.equal(await tab.page.locator('#toasts .warn').count(), 1)
})

test('a subject that ends with a space is refused', async (tab) => {
  await tab.go('/schemas')
  await assert.rejects(tab.submit('Register schema', { Subject: 'people-value ', Schema: person() }), /remove the space/)
})
