import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'

const test = withSluice('demo')

/** The body gets a function that presses a button and returns the reported outcome. */
const step = (id, body) => test(`tour: ${id}`, async (tab) => {
  await tab.go(`/tour?step=${id}`)
  await body(tab, async (label) => {
    await tab.press(label)
    const outcome = tab.page.locator('.lesson .notice:not(.neutral)')
    assert.match(await outcome.getAttribute('class'), /info/, await outcome.textContent())
    return outcome.textContent()
  })
})

step('basics', async (tab, run) => {
  assert.match(await run('Send a record'), /partition 0, offset 0/)
  await run('Send five')
  await tab.row('record 1record 2record 3record 4record 5record 6').waitFor()
  await tab.page.getByRole('link', { name: 'Next step' }).click()
  await tab.sees('The key chooses the partition')
})

step('keys', async (tab, run) => {
  const partitions = []
  const labels = await tab.page.locator('.lesson button').allTextContents()
  for (const label of [...labels, ...labels]) partitions.push((await run(label)).match(/partition (\d)/)[1])
  assert.deepEqual(partitions.slice(0, 3), partitions.slice(3))
  assert.equal(new Set(partitions).size, 3, String(partitions))
})

step('isr', async (tab, run) => {
  await run('Slow a follower')
  assert.match(await run('Send with acks=all'), /offset 0/)
  await run('Stall the follower')
  assert.match(await run('Send with acks=1'), /offset 1/)
  await until(async () => { // the follower that lacks the record has left the ISR
    const replicas = await tab.page.locator('.replica').allTextContents()
    return replicas.includes('leader2') && replicas.includes('follower2') && replicas.some((r) => /(?<!follower)1$/.test(r))
  })
  await tab.sees('left the ISR of tour.isr-0')
  await tab.row('record 2').waitFor()
  await run('Restore')
  await tab.sees('joined the ISR of tour.isr-0')
})

test('Restore works while a send waits, and leaving the tour restores the follower', async (tab, demo) => {
  const isStalled = async () => (await demo.api('GET', '/nodes')).nodes.some((n) => n.follower_delay_ms)
  async function stall() {
    await tab.go('/tour?step=isr')
    await tab.press('Stall the follower')
    await tab.sees('for each fetch')
    assert.ok(await isStalled())
  }
  await stall()
  await tab.page.route(/demo\/send/, () => {}) // holds the request
  await tab.press('Send with acks=all')
  await tab.press('Restore')
  await until(async () => !await isStalled())
  await tab.page.unrouteAll()
  for (const leave of [() => tab.page.getByRole('link', { name: 'Topics' }).click(), () => tab.page.goto('about:blank')]) {
    await stall()
    await leave()
    await until(async () => !await isStalled())
  }
})

step('failover', async (tab, run) => {
  await run('Send a record')
  assert.match(await run('Stop the leader'), /has stopped/)
  await tab.sees('tour.failover-0 elected broker')
  assert.match(await run('Send a record'), /offset 1/)
  await tab.row('record 2').waitFor()
  await run('Restore')
  await tab.sees('joined the ISR')
})

step('retries', async (tab, run) => {
  assert.match(await run('Send without idempotence'), /grew by 2 records/)
  assert.match(await run('Send with idempotence'), /grew by 1 record\./)
  await tab.row(/record 1record 1 againrecord 2$/).waitFor()
})

step('queue', async (tab, run) => {
  await tab.sees('share · 3 members')
  await tab.sees('classic · 3 members')
  await tab.page.getByText(/Rebalance$/).waitFor({ state: 'hidden' })
  await run('Send 12 jobs')
  await until(async () => await tab.page.locator('.chips .badge').count() === 24)
  const consumers = await tab.column(1)
  assert.equal(consumers.filter((c) => c.startsWith('log-reader')).length, 1)
  assert.ok(consumers.filter((c) => c.startsWith('queue-worker')).length > 1)
})

step('pressure', async (tab, run) => {
  await run('Send a burst')
  await tab.sees(/^lag [1-9]/)
  await run('Send a burst under a quota')
  await tab.sees('tour-idempotent is throttled')
})

test('a step starts afresh after its topic was deleted, and after a reset', async (_, demo) => {
  for (const remove of [
    () => demo.api('DELETE', '/console/topic?topic=tour.queue'),
    () => demo.cli(['reset']),
  ]) {
    await demo.api('PUT', '/demo/steps/queue')
    await remove()
    await demo.api('PUT', '/demo/steps/queue')
    const sent = await demo.api('POST', '/demo/send', { topic: 'tour.queue', producer: 'idempotent', count: 1 })
    assert.deepEqual([sent.value, sent.offset], ['record 1', '0'])
    await until(async () => (await demo.api('GET', '/demo/steps/queue')).deliveries.length === 2) // one for each group
  }
})
