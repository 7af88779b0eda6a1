// Usage: node measure.mjs [--topics 5000] [--seconds 5] [--rounds 5] [--rate 100000] [--records 1000000] [PART...]
//
// Measures the console's targets. The parts, by default all, are:
// - cpu: the CPU that an open live view adds to a busy cluster (under 3 %), from /proc;
// - pages: the time from navigation to a rendered page with many topics (under 1 s), with a cold cache;
// - history: the CPU of an idle node with many topics, with and without the history;
// - filter: the time for a field filter to scan JSON records of 1 KiB on disk (under 10 s).
// The first two run three nodes in one process.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import kafkajs from 'kafkajs'
import { background, launch, openTab, start } from './harness.mjs'

const defaults = { topics: '5000', seconds: '5', rounds: '5', rate: '100000', records: '1000000' }
const options = Object.fromEntries(Object.entries(defaults).map(([name, value]) => [name, { type: 'string', default: value }]))
const { values: { topics, seconds, rounds, rate, records }, positionals } = parseArgs({ options, allowPositionals: true })
const RECORDING_LINGERS_MS = 10_500 // after the last sample
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1]

const browser = await launch()
const sluice = await start('serve', '--nodes', '3', '--ephemeral', '--set', 'log.retention.check.interval.ms=1000', '--set', 'log.initial.task.delay.ms=0')
const bootstrap = await sluice.bootstrap()
await sluice.api('POST', '/console/topic?topic=load', { partitions: 6, configs: { 'segment.bytes': '4194304', 'retention.bytes': '8388608' } })
await sluice.cli(['produce', 'load', 'first'])
await sluice.cli(['consume', 'load', '--group', 'load', '--from', 'beginning', '--max', '1'])

/** Returns the broker's CPU use over one period, in percent of a core. A tick is 10 ms. */
async function cpu(server = sluice) {
  const ticks = () => readFileSync(`/proc/${server.child.pid}/stat`, 'utf8').split(' ').slice(13, 15).reduce((sum, n) => sum + Number(n), 0)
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

async function createTopics(address) {
  const admin = new kafkajs.Kafka({ brokers: [address] }).admin()
  for (let first = 0; first < topics; first += 500) {
    const batch = Array.from({ length: Math.min(500, topics - first) }, (_, i) => ({ topic: `topic-${first + i}` }))
    await admin.createTopics({ topics: batch, timeout: 30_000, waitForLeaders: false })
  }
  await admin.disconnect()
}

async function measurePages() {
  await createTopics(bootstrap)
  for (const path of ['/', '/topics', '/topic?name=load', '/groups', '/group?name=load', '/brokers']) {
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

/** Compares idle single nodes, because sluice.console.access=off also turns the history off. */
async function measureHistory() {
  for (const access of ['off', 'write']) {
    const server = await start('serve', '--ephemeral', '--set', `sluice.console.access=${access}`)
    await createTopics(server.output().match(/127\.0\.0\.1:\d+/g).find((address) => !server.url.endsWith(address)))
    const samples = []
    for (let round = 0; round < rounds; round++) samples.push(await cpu(server))
    console.log(`${topics} idle topics, console ${access}: ${median(samples).toFixed(2)} % of a core`)
    await server.stop()
  }
}

async function measureFilter() {
  const directory = await mkdtemp(`${tmpdir()}/console-filter-`)
  const server = await start('serve', '--data', directory)
  await server.api('POST', '/console/topic?topic=json', { partitions: 6 })
  const producer = background('produce', 'json', '-b', await server.bootstrap(), '-z', 'none')
  const fields = Object.fromEntries(Array.from({ length: 15 }, (_, i) => [[`text_${i}`, 'an ordinary text of some length'], [`count_${i}`, 12_345 * i]]).flat())
  const middle = JSON.stringify(fields).slice(1, -1)
  for (let id = 0; id < records; id++) {
    const line = `{"id":${id},${middle},"status":"${id === 0 ? 'failed' : 'paid'}","padding":"`.padEnd(1022, 'x') + '"}\n'
    if (!producer.child.stdin.write(line)) await once(producer.child.stdin, 'drain')
  }
  producer.child.stdin.end()
  assert.deepEqual(await producer.exited, [0, null], producer.output())
  const times = []
  for (let round = 0; round < rounds; round++) {
    const tab = await openTab(browser, server)
    const [began, all] = [performance.now(), Number(records).toLocaleString('en')]
    await tab.go(`/topic?name=json&filter=${encodeURIComponent('.value.status == "failed"')}`)
    await tab.sees(`1 record · searched ${all} of ${all}`)
    times.push((performance.now() - began) / 1000)
    await tab.close()
  }
  console.log(`a filter over ${records} records of 1 KiB: median ${median(times).toFixed(1)} s, worst ${Math.max(...times).toFixed(1)} s`)
  await server.stop()
  await rm(directory, { recursive: true })
}

const wanted = (part) => positionals.length === 0 || positionals.includes(part)
if (wanted('cpu')) await measureCPU()
if (wanted('pages')) await measurePages()
await sluice.stop()
if (wanted('history')) await measureHistory()
if (wanted('filter')) await measureFilter()
await browser.close()
