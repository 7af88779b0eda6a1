// Lists that are too large for the browser to get whole.

import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'

const test = withSluice('serve', '--ephemeral')
const numbered = (prefix, n) => Array.from({ length: n }, (_, i) => prefix + i)
const firstCell = (tab, text) => until(async () => (await tab.column(1))[0] === text)

test('the node filters, sorts and cuts a large list of topics', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', ...numbered('t', 5001)])
  await sluice.cli(['produce', 't4321', 'value'])
  await tab.go('/topics')
  await tab.sees('5,001 topics · page 1 of 101')
  await tab.press('Next')
  await firstCell(tab, 't50')
  await tab.press('Size')
  await firstCell(tab, 't4321')
  await tab.fill({ 'Filter topics': 'T5000' })
  await firstCell(tab, 't5000')
  assert.equal((await tab.column(1)).length, 1)
  await tab.fill({ 'Filter topics': 'absent' })
  await tab.sees('No matching topics')
  await tab.accessible()
})

test('the partitions of a large topic, and the offsets in them', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', 'wide', '--partitions', '5001'])
  await tab.go('/topic?name=wide&tab=partitions&page=999')
  await tab.sees('page 101 of 101')
  await firstCell(tab, '5000')
  await sluice.cli(['group', 'reset', 'reader', '--topic', 'wide', '--to', 'end'])
  await tab.go('/group?name=reader')
  await tab.sees('5,001 partitions · page 1 of 101')
  await tab.submit('Reset offsets')
  await tab.go('/topic?name=wide')
  await tab.submit('Delete records')
})

test('of many queues, only those on the page are described', async (tab, sluice) => {
  for (const queue of numbered('q', 501)) await sluice.api('POST', `/console/queue?queue=${queue}`, { partitions: 1, no_dead_letters: true })
  await sluice.cli(['produce', 'q50', 'job'])
  await tab.go('/queues?page=2')
  await tab.sees('501 queues · page 2 of 11')
  await firstCell(tab, 'q50')
  await until(async () => (await tab.column(4))[0] === '1')
})

test('the overview does not take unread groups for groups without lag', async (tab) => {
  const json = { under_replicated: 0, offline: 0, lag: '0', behind: [], problems: [], unreachable: [1] }
  await tab.page.route('**/console/overview*', (route) => route.fulfill({ json }))
  await tab.go('/')
  await tab.sees('broker 1 did not describe its groups in time')
  await tab.page.unrouteAll()
})
