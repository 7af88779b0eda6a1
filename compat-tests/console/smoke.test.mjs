// The short test that CI runs: every page of the demo loads without an error, and the daily jobs work.

import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { PAGES, until } from './harness.mjs'
import { fill, payments } from './samples.mjs'

const test = withSluice('demo')

test('every page loads', async (tab, demo) => {
  await until(async () => (await demo.api('GET', '/console/topic?topic=orders')).partitions[0].high_watermark > 0)
  for (const [path, text] of Object.values(PAGES)) {
    await tab.go(path)
    await tab.sees(text)
  }
})

test('a record is found, opened and resent', async (tab, demo) => {
  await fill(demo, 'payments', 1, payments(20))
  await tab.go('/topic?name=payments')
  await tab.fill({ 'Filter (jq)': '.value.status == "failed" and .value.customer.city == "大阪"' })
  await tab.press('Search')
  await tab.sees('1 record · searched 20 of 20')
  await tab.press('View')
  await tab.sees('"id": 17')
  await tab.submit('Edit and resend')
  await tab.sees('2 records · searched 21 of 21')
})

test('a group says why it is behind', async (tab, demo) => {
  await demo.cli(['group', 'reset', 'audit', '--topic', 'payments', '--to', 'beginning'])
  await tab.go('/')
  await tab.page.getByRole('link', { name: 'audit' }).last().click()
  await tab.sees('The group has no members')
  assert.deepEqual(await tab.column(6), ['21'])
})
