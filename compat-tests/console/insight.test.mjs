// Totals, problems, charts and diagnoses.

import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'
import { consumer, fill, kafka, payments } from './samples.mjs'

const test = withSluice('serve', '--nodes', '3', '--ephemeral')
const tile = (tab, label) => tab.page.locator('.stats > div', { has: tab.page.getByText(label, { exact: true }) }).locator('dd')
const tileShows = (tab, label, text) => until(async () => await tile(tab, label).textContent() === text)

test('lag agrees everywhere, and lagging topics are drawn first', async (tab, sluice) => {
  for (const topic of ['a', 'b', 'c', 'd']) await sluice.api('POST', `/console/topic?topic=${topic}`, { partitions: 7 })
  await fill(sluice, 'late', 6, Array.from({ length: 20_000 }, (_, i) => ({ key: `k${i}`, value: 'v' })))
  await sluice.cli(['consume', 'late', '--group', 'slow', '--from', 'beginning', '--max', '3000', '--format', '%h{%k}'])
  assert.match(await sluice.cli(['group', 'describe', 'slow']), /total lag 17000\n[^]*The group has no members/)
  for (const [path, label] of [['/groups', 'Total lag'], ['/group?name=slow', 'Lag'], ['/', 'Lag']]) {
    await tab.go(path)
    await tileShows(tab, label, '17,000')
  }
  await tab.sees('lag 17,000')
  assert.equal(await tab.page.locator('.topic a').first().textContent(), 'late')
})

test('a reset is previewed', async (tab) => {
  await tab.go('/group?name=slow')
  await tab.sees('The group has no members')
  await tab.press('Reset offsets')
  await tab.sees(/^Repeats \d/)
  await tab.fill({ Position: 'Newest' })
  await tab.sees(/^Skips \d,\d{3}/)
  await tab.accessible()
  await tab.press('Cancel')
  await tileShows(tab, 'Lag', '17,000')
})

test('a large deletion names what depends on it, and needs the name typed', async (tab) => {
  await tab.go('/topic?name=late')
  await tab.press('Delete topic')
  await tab.sees('holds at most 20,000 records')
  assert.equal(await tile(tab, 'Retained offsets').textContent(), '20,000')
  await tab.sees('The group slow reads it: 0 members, lag 17,000.')
  const confirm = tab.page.locator('dialog button.primary')
  await tab.fill({ 'Type late to confirm': 'lat' })
  assert.ok(await confirm.isDisabled())
  await tab.fill({ 'Type late to confirm': 'late' })
  await confirm.click()
  await tab.sees('Partitioned, replicated logs')
})

test('a stuck partition is diagnosed as on the command line, and charted', async (tab, sluice) => {
  await fill(sluice, 'payments', 2, payments(60))
  const member = await consumer(sluice, 'fraud', 'payments', (partition, offset) => partition === 1 && offset === 7)
  try {
    await tab.go('/group?name=fraud')
    await tab.row(/payments1fraud-17/).waitFor()
    const [described] = await Promise.all([
      sluice.cli(['group', 'describe', 'fraud', '--observe', '10s']),
      tab.sees('The group has made no progress in payments-1'),
    ])
    assert.match(described, /no progress in payments-1.*\n.*"fraud-1", and the record at offset 7/)
    await tab.sees(`Records ${await tile(tab, 'Lag').textContent()}`)
    await tab.page.getByRole('img', { name: /^Lag, with a peak of \d/ }).hover()
    await tab.page.locator('h2:text-is("History") + *', { hasText: /^\d\d:\d\d:\d\d \S+$/ }).waitFor()
    await tab.press('1 h')
    assert.match(tab.page.url(), /minutes=60/)
    await tab.go('/topic?name=payments&tab=traffic')
    await tab.page.getByRole('img', { name: /^Records, with a peak of [1-9]/ }).waitFor()
    await tab.go('/')
    await tab.page.getByRole('img', { name: /^Request latency, p99, with a peak of [\d.]+ m?s/ }).waitFor()
  } finally {
    await member.disconnect()
  }
})

test('a reassignment can be watched', async (tab, sluice) => {
  const admin = (await kafka(sluice)).admin()
  try {
    await admin.createTopics({ topics: [{ topic: 'moving', replicaAssignment: [{ partition: 0, replicas: [1] }] }] })
    await sluice.cli(['produce', 'moving', 'x'])
    await sluice.api('POST', '/nodes/2/slow', { delay_ms: 8000 })
    await admin.alterPartitionReassignments({ topics: [{ topic: 'moving', partitionAssignment: [{ partition: 0, replicas: [2] }] }] })
    await tab.go('/brokers')
    await tab.row(/moving.*2 adding.*1 removing/).waitFor()
    await tab.accessible()
    await sluice.api('POST', '/nodes/2/slow', { delay_ms: 0 })
    await tab.row('moving').waitFor({ state: 'detached' })
  } finally {
    await admin.disconnect()
  }
})

test('a slow page shows progress', async (tab) => {
  await tab.go('/groups')
  await tab.page.route(/console\/(groups|topics)/, () => {}) // holds the requests
  await tab.page.getByRole('progressbar', { name: 'Refreshing' }).waitFor()
  await tab.page.getByRole('link', { name: 'Topics' }).click()
  await tab.sees(/Waiting for the cluster for \d s/)
})

test('the overview lists the problems that the doctor finds', async (tab, sluice) => {
  await tab.go('/')
  await tileShows(tab, 'Problems', '0')
  await sluice.api('POST', '/nodes/3/stop')
  await tab.sees('Broker 3 is stopped')
  await tab.accessible()
  await until(async () => {
    const { findings } = JSON.parse(await sluice.cli(['doctor', '-o', 'json']).catch((error) => error.stdout))
    const shown = (await tab.page.getByRole('list', { name: 'Problems' }).innerText()).toLowerCase()
    return findings.length > 0 && findings.flatMap((f) => [f.problem, f.change]).every((text) => shown.includes(text.toLowerCase().replaceAll('`', '')))
  })
})

// This test goes last, because a broker keeps its refusals across a reset.
test('the overview shows a refusal, without a link to a page that says less', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', 'profiles', '--config', 'cleanup.policy=compact'])
  await assert.rejects(sluice.cli(['produce', 'profiles'], 'without a key\n'))
  await tab.go('/')
  const refusal = tab.page.getByRole('list', { name: 'Problems' }).getByRole('listitem').filter({ hasText: 'cleanup.policy decides' })
  await refusal.waitFor()
  assert.equal(await refusal.getByRole('link').count(), 0)
})
