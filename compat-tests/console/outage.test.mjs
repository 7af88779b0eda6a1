// A page without fresh data says so, and recovers by itself.

import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { freePort, launch, launchFirefox, openTab, start, until } from './harness.mjs'

const stat = (tab, label) => tab.page.locator('.stats div', { has: tab.page.getByText(label, { exact: true }) }).locator('dd').textContent()
const follow = (tab, name) => tab.page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click()
const isFresh = (tab) => tab.page.getByRole('alert').first().waitFor({ state: 'detached' })

/** Starts a process for each node. Returns them, and a function that starts one again on its ports and data. */
async function startCluster(t, size) {
  const directory = await mkdtemp(`${tmpdir()}/console-`)
  const addresses = await Promise.all(Array.from({ length: size }, () => Promise.all([0, 1, 2].map(async () => `127.0.0.1:${await freePort()}`))))
  const voters = addresses.map(([, controller], i) => `${i + 1}@${controller}`)
  const nodes = []
  t.after(async () => {
    for (const node of nodes) node.child.kill('SIGKILL')
    await Promise.all(nodes.map((node) => node.exited))
    await rm(directory, { recursive: true })
  })
  async function run(i) {
    const [broker, controller, admin] = addresses[i]
    nodes[i] = await start('serve', '--profile', 'dev', '--admin', admin, ...[
      `node.id=${i + 1}`, 'process.roles=broker,controller', `log.dirs=${directory}/${i}`, `controller.quorum.voters=${voters}`,
      `listeners=PLAINTEXT://${broker},CONTROLLER://${controller}`, 'controller.listener.names=CONTROLLER',
    ].flatMap((setting) => ['--set', setting]), '--cluster-id', 'Y29uc29sZS1vdXRhZ2UtMQ')
  }
  await Promise.all(addresses.map((_, i) => run(i)))
  return { nodes, run }
}

for (const [name, launchBrowser] of [['Chromium', launch], ['Firefox', launchFirefox]]) {
  for (const size of [1, 3]) {
    test(`${name} outlasts the loss of the console's node, of ${size}`, async (t) => {
      const browser = await launchBrowser()
      t.after(() => browser.close())
      const { nodes, run } = await startCluster(t, size)
      const tab = await openTab(browser, nodes[0])
      await tab.go('/')
      await tab.sees(`${size} of ${size}`)
      await nodes[0].cli(['produce', 'kept', 'before the outage'])

      nodes[0].child.kill('SIGSTOP')
      await tab.sees(/^Not up to date. The node is not responding/) // the totals have a notice of their own
      assert.deepEqual([await stat(tab, 'Brokers up'), await stat(tab, 'Problems')], ['–', '–'])
      nodes[0].child.kill('SIGCONT')
      await tab.sees(`${size} of ${size}`)
      await isFresh(tab)

      async function whileKilled(body) {
        nodes[0].child.kill('SIGKILL')
        await nodes[0].exited
        await body()
        await run(0)
      }
      await whileKilled(async () => {
        await follow(tab, 'Topics') // whose code is not loaded yet
        await tab.sees('The page loads as soon as the node responds.')
      })
      await tab.page.getByRole('link', { name: 'kept' }).click()
      await tab.sees('before the outage')

      await whileKilled(async () => {
        await tab.press('Search')
        await until(async () => await tab.page.getByRole('alert').count() === 2) // of the page and of the search
      })
      await tab.sees('before the outage')
      await isFresh(tab)
      await tab.submit('Produce', { Value: 'after the outage' })
      await tab.row('after the outage').waitFor()
      await tab.close()
    })
  }
}

test('requests that get lost', async (t) => {
  const [browser, sluice] = await Promise.all([launch(), start('serve', '--ephemeral')])
  t.after(() => Promise.all([browser.close(), sluice.stop()]))
  const tab = await openTab(browser, sluice)

  await t.test('the console starts once the node responds', async () => {
    await tab.page.route(/console\/settings/, (route) => route.fulfill({ status: 502, contentType: 'text/html', body: '<h1>Bad Gateway</h1>' }), { times: 1 })
    await tab.page.goto(`${sluice.url}/#/topics`)
    await tab.sees('failed with HTTP status 502')
    await tab.sees('No topics yet')
  })
  await t.test('a request that never ends is given up', async () => {
    await tab.page.route(/console\/topics\?/, () => {}, { times: 1 })
    await tab.sees('Not up to date')
    await isFresh(tab)
  })
  await t.test('the trace connects again', async () => {
    await tab.page.route(/v1\/trace/, (route) => route.abort(), { times: 1 })
    await tab.go('/trace?api=Produce')
    await tab.sees('Cannot reach the node')
    await isFresh(tab)
    await sluice.cli(['produce', 'traced', 'x'])
    await tab.row('traced').waitFor()
  })
  await tab.close()
})
