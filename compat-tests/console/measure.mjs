// Usage: node measure.mjs [--topics 5000] [--seconds 5] [--rounds 5] [--rate 100000]
//
// Measures the console's two targets on three nodes in one process:
// - the CPU that an open live view adds to a busy cluster (under 3 %), from /proc;
// - the time from navigation to a rendered page with many topics (under 1 s), with a cold cache.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import kafkajs from 'kafkajs'
import { background, launch, openTab, start } from './harness.mjs'

const defaults = { topics: '5000', seconds: '5', rounds: '5', rate: '100000' }
const options = Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, { type: 'string', default: value }]))
const { topics, seconds, rounds, rate } = parseArgs({ options }).values
const RECORDING_LINGERS_MS = 10_500 // after the last sample
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]

const browser = await launch()
const sluice = await start('serve', '--nodes', '3', '--ephemeral', '--set', 'log.retention.check.interval.ms=1000', '--set', 'log.initial.task.delay.ms=0')
const bootstrap = await sluice.bootstrap()

/** Returns the broker's CPU use over one period, in percent of a core. A tick is 10 ms. */
async function cpu() {
  const ticks = () => readFileSync(`/proc/${sluice.child.pid}/stat`, 'utf8').split(' ').slice(13, 15).reduce((sum, n) => sum + Number(n), 0)
  const before = ticks()
  await delay(seconds * 1000)
  return (ticks() - before) / seconds
}

// The tab has reduced motion: it sends the same requests, but competes less for the broker's cores.
async function cpuWithConsole() {
  const tab = await openTab(browser, sluice)
  await tab.go('/')
  return cpu().finally(tab.close)
}

async function measureCPU() {
  await sluice.api('POST', '/console/topic?topic=load', { partitions: 6, configs: { 'segment.bytes': '4194304', 'retention.bytes': '8388608' } })
  const clients = [
    background('perf', 'produce', 'load', '-b', bootstrap, '--rate', rate, '--records', '2000000000'),
    background('consume', 'load', '-b', bootstrap, '--group', 'load', '--format', '%h{%k}'), // prints nothing
  ]
  const added = []
  for (let round = 0; round < rounds; round++) {
    await delay(RECORDING_LINGERS_MS)
    const [closed, open] = [await cpu(), await cpuWithConsole()]
    console.log(`${rate} records/s: ${closed.toFixed(1)} % of a core closed, ${open.toFixed(1)} % open`)
    added.push(100 * (open / closed - 1))
  }
  for (const client of clients) assert.equal(client.child.exitCode, null, client.output())
  await Promise.all(clients.map((client) => client.stop()))
  console.log(`an open live view adds ${median(added).toFixed(1)} % (median of ${rounds})`)
  console.log(`idle: ${(await cpu()).toFixed(1)} % of a core closed, ${(await cpuWithConsole()).toFixed(1)} % open`)
}

async function measurePages() {
  const admin = new kafkajs.Kafka({ brokers: [bootstrap] }).admin()
  for (let first = 0; first < topics; first += 500) {
    const batch = Array.from({ length: Math.min(500, topics - first) }, (_, i) => ({ topic: `topic-${first + i}` }))
    await admin.createTopics({ topics: batch, timeout: 30_000, waitForLeaders: false })
  }
  await admin.disconnect()
  for (const path of ['/', '/topics', '/topic?name=load', '/groups', '/brokers']) {
    const times = []
    for (let round = 0; round < rounds; round++) {
      const tab = await openTab(browser, sluice)
      await delay(700) // Chromium is still starting the window's processes
      await tab.page.goto(`${sluice.url}/#${path}`, { waitUntil: 'commit' })
      const rendered = await tab.page.waitForFunction(() => document.querySelector('tbody tr, .replica') && performance.now())
      times.push(await rendered.jsonValue())
      await tab.close()
    }
    console.log(`${topics} topics, ${path}: median ${median(times).toFixed(0)} ms, worst ${Math.max(...times).toFixed(0)} ms`)
  }
}

await measureCPU()
await measurePages()
await Promise.all([sluice.stop(), browser.close()])
