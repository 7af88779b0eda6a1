// Starts Sluice ($SLUICE) and Chromium ($CHROMIUM, or chromium on PATH) for the console's tests.

import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import axe from 'axe-core'
import { chromium, firefox } from 'playwright-core'

const SLUICE = process.env.SLUICE ?? fileURLToPath(new URL('../../bin/sluice', import.meta.url))
const TIMEOUT_MS = 40_000

/** Retries check until it returns a true value. */
export async function until(check) {
  for (const deadline = Date.now() + TIMEOUT_MS; ; await delay(100)) {
    const result = await check()
    if (result) return result
    assert.ok(Date.now() < deadline, `timed out waiting for ${check}`)
  }
}

export async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}

/** Runs a command in the background, for at most the life of this process. */
export function background(...args) {
  const child = spawn(SLUICE, args)
  const kill = () => child.kill('SIGKILL')
  const exited = once(child, 'exit').finally(() => process.off('exit', kill))
  process.on('exit', kill)
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => { output += data })
  return { child, exited, output: () => output, stop: () => { child.kill(); return exited } }
}

/** Starts `sluice demo` or `sluice serve` on free ports. */
export async function start(...args) {
  const listen = args.some((a) => a.startsWith('listeners=')) ? [] : ['--listen', '127.0.0.1:0']
  const registry = args[0] === 'demo' ? ['--schema-registry', '127.0.0.1:0'] : []
  const admin = args.includes('--admin') ? [] : ['--admin', '127.0.0.1:0']
  const server = background(...args, ...listen, ...registry, ...admin)
  const [url] = await until(() => {
    assert.equal(server.child.exitCode, null, server.output())
    return server.output().match(/http:\/\/127\.0\.0\.1:\d+/)
  })
  async function api(method, path, body) {
    const response = await fetch(`${url}/api/v1${path}`, { method, body: JSON.stringify(body) })
    assert.ok(response.ok, await response.clone().text())
    return response.json()
  }
  const bootstrap = async () => (await api('GET', '/console/cluster')).brokers[0].listeners[0].split('//')[1]
  async function cli(args, input = '') {
    const running = promisify(execFile)(SLUICE, [...args, '-b', await bootstrap()])
    running.child.stdin.end(input)
    return (await running).stdout
  }
  return { ...server, url, api, bootstrap, cli }
}

const which = (command) => execFileSync('which', [command], { encoding: 'utf8' }).trim()

/**
 * Starts an ordinary Firefox ($FIREFOX, or firefox-esr on PATH), which Playwright drives by WebDriver BiDi.
 * Playwright 1.66 needs a command that Firefox 153 lacks, so package.json pins an earlier one.
 */
export const launchFirefox = () => firefox.launch({ channel: 'moz-firefox', executablePath: process.env.FIREFOX ?? which('firefox-esr') })

export const launch = () => chromium.launch({
  executablePath: process.env.CHROMIUM ?? which('chromium'),
  args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
})

/** Opens a tab. Closing it fails after a script error, a CSP violation or a request to another origin. */
export async function openTab(browser, { url }, options) {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, reducedMotion: 'reduce', ...options })
  const problems = []
  page.setDefaultTimeout(TIMEOUT_MS)
  page.on('pageerror', (error) => problems.push(error.stack))
  page.on('console', (m) => m.type() === 'error' && !m.text().startsWith('Failed to load resource') && problems.push(m.text()))
  page.on('request', (r) => r.url().startsWith('http') && !r.url().startsWith(url) && problems.push(r.url()))
  const scope = page.locator('main, dialog[open]').last()
  const tab = {
    page,
    async go(path) {
      await page.evaluate(() => document.querySelector('main')?.remove())
      await (page.url() === `${url}/#${path}` ? page.reload() : page.goto(`${url}/#${path}`))
      await page.locator('main:has(h1):not(:has(.loading))').waitFor()
    },
    sees: (text) => page.getByText(text).filter({ visible: true }).first().waitFor().catch(async (cause) => {
      throw new Error(`no ${text} in:\n${await scope.innerText()}`, { cause })
    }),
    press: (name, within = scope) => within.getByRole('button', { name, exact: true }).first().click(),
    row: (text) => page.locator('tbody tr', { hasText: text }).first(),
    column: (n) => page.locator(`main tbody td:nth-child(${n})`).allTextContents(),
    async fill(values) {
      for (const [label, value] of Object.entries(values)) {
        const control = scope.getByLabel(label, { exact: true })
        await (await control.evaluate((e) => e.tagName) === 'SELECT' ? control.selectOption(value) : control.fill(value))
      }
    },
    /** Presses a button, then fills in and submits its dialog. */
    async submit(button, values = {}, within = undefined) {
      await tab.press(button, within)
      await page.locator('dialog[open] button.primary').waitFor() // some dialogs open only after a request
      await tab.fill(values)
      await scope.locator('button.primary').click()
      const error = page.locator('dialog .notice.bad')
      await until(async () => await page.locator('dialog').count() === 0 || await error.count() > 0)
      assert.deepEqual(await error.allTextContents(), [])
    },
    async accessible() {
      if (!await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(axe.source)
      const violations = await page.evaluate(async () => (await globalThis.axe.run({ resultTypes: ['violations'], preload: false })).violations)
      assert.deepEqual(violations.map((v) => `${page.url()} ${v.id}: ${v.nodes[0].html} ${v.nodes[0].failureSummary}`), [])
    },
    async close() {
      await page.close()
      assert.deepEqual(problems, [])
    },
  }
  return tab
}

/** Every page of the demo cluster: its path, and a text that shows it has loaded. */
export const PAGES = {
  live: ['/', 'checkout'],
  topics: ['/topics', 'page-views'],
  records: ['/topic?name=orders', '"item"'],
  record: ['/topic?name=orders&record=0-0', 'Edit and resend'],
  traffic: ['/topic?name=orders&tab=traffic', 'Produced'],
  partitions: ['/topic?name=orders&tab=partitions', 'Leader epoch'],
  readers: ['/topic?name=orders&tab=groups', 'billing'],
  configs: ['/topic?name=orders&tab=configs', 'retention.bytes'],
  groups: ['/groups', 'mailer'],
  group: ['/group?name=billing', 'billing-2'],
  members: ['/group?name=billing&tab=members', 'billing-2'],
  queues: ['/queues', 'mailer'],
  queue: ['/queue?name=mailer', 'In flight'],
  settings: ['/queue?name=mailer&tab=settings', 'Max deliveries'],
  schemas: ['/schemas', 'stock-value'],
  schema: ['/schema?name=shipments-value', 'lines added'],
  decoded: ['/topic?name=shipments&record=0-0', 'Avro · ID'],
  transactions: ['/transactions', 'No open transactions'],
  brokers: ['/brokers', 'Metadata quorum'],
  balance: ['/balance', 'Preferred leaders'],
  broker: ['/broker?name=2', 'advertised.listeners'],
  clients: ['/clients', 'storefront'],
  mirrors: ['/mirrors', 'No mirrors'],
  protection: ['/protection', 'No findings'],
  recovery: ['/protection?tab=recovery', 'Nothing needs recovery'],
  acls: ['/acls', 'ACLs are off'],
  users: ['/users', 'No SCRAM users'],
  quotas: ['/quotas', 'No quotas'],
  faults: ['/faults', 'No faults'],
  trace: ['/trace?topic=emails', 'notifier'],
  tour: ['/tour?step=queue', 'Log versus queue'],
  missing: ['/topic?name=missing', 'does not exist'],
}
