import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { ROUTES } from '../../addon/console/web/routes.js'
import { withSluice } from './fixture.mjs'
import { PAGES, until } from './harness.mjs'

const test = withSluice('demo')

test('every page loads, passes axe in both themes and fits a phone', async (tab, demo) => {
  assert.deepEqual(new Set(Object.values(PAGES).map(([path]) => path.split('?')[0])), new Set(ROUTES.map((r) => r.path)))
  await until(async () => (await demo.api('GET', '/console/topic?topic=orders')).partitions[0].high_watermark > 0)
  for (const [path, text] of Object.values(PAGES)) {
    await tab.page.setViewportSize({ width: 1440, height: 900 })
    await tab.go(path)
    await tab.sees(text)
    for (const colorScheme of ['light', 'dark']) {
      await tab.page.emulateMedia({ colorScheme })
      await tab.accessible()
    }
    await tab.page.setViewportSize({ width: 375, height: 700 })
    assert.equal(await tab.page.evaluate(() => document.documentElement.scrollWidth), 375, path)
  }
})

test('the live view animates, and its buttons disrupt the node that serves it', async (tab) => {
  await tab.go('/')
  const picture = () => tab.page.locator('canvas').evaluate((canvas) => canvas.toDataURL())
  const first = await picture()
  await until(async () => await picture() !== first)
  await tab.page.emulateMedia({ reducedMotion: 'reduce' })
  const broker = tab.page.getByRole('group', { name: 'Broker 1', exact: true })
  for (const [disrupt, restore] of [['Stop', 'Start'], ['Isolate', 'Reconnect']]) {
    await tab.go('/')
    await tab.submit(disrupt, {}, broker)
    await tab.sees('Broker 1 left the ISR of orders-0')
    await tab.press(restore, broker)
    await tab.sees('Broker 1 joined the ISR of orders-0')
  }
}, { reducedMotion: 'no-preference' })

/** Sends a ShareAcknowledge v1 in a session that the broker does not have, and returns the error code. */
async function acknowledgeInLostSession(address) {
  const compact = (text) => [text.length + 1, ...Buffer.from(text)]
  const header = [0, 79, 0, 1, 0, 0, 0, 1, 0, 3, ...Buffer.from('app'), 0]
  const request = [...header, ...compact('mailer'), ...compact('AAAAAAAAAAAAAAAAAAAAAg'), 0, 0, 0, 5, 1, 0]
  const [host, port] = address.split(':')
  const socket = connect(port, host)
  socket.write(Buffer.from([0, 0, 0, request.length, ...request]))
  const [response] = await once(socket, 'data')
  socket.destroy()
  return response.readInt16BE(13)
}

test('the overview does not blame a consumer whose share session was lost', async (tab, demo) => {
  const SHARE_SESSION_NOT_FOUND = 122
  assert.equal(await acknowledgeInLostSession(await demo.bootstrap()), SHARE_SESSION_NOT_FOUND)
  await tab.go('/')
  for (let i = 0; i < 2; i++) await tab.page.waitForResponse(/console\/overview/)
  assert.doesNotMatch(await tab.page.locator('main').innerText(), /SHARE_SESSION/)
})

test('the keyboard reaches a page, and a refresh keeps the focus', async (tab) => {
  const { keyboard } = tab.page
  await tab.go('/topics')
  for (const key of ['Tab', 'Enter', 'Tab', 'Enter']) await keyboard.press(key)
  await tab.sees('Create a topic')
  await tab.accessible()
  for (const key of ['Escape', 'Tab']) await keyboard.press(key)
  await keyboard.type('pa')
  for (let i = 0; i < 2; i++) await tab.page.waitForResponse(/console\/topics/)
  await keyboard.type('ge')
  assert.match(tab.page.url(), /filter=page$/)
  assert.deepEqual(await tab.column(1), ['page-views'])
})

test('the menu opens on a phone, and the theme survives a reload', async (tab) => {
  await tab.go('/nowhere')
  await tab.sees('Page not found')
  for (const name of ['Menu', 'Theme']) await tab.press(name, tab.page)
  await tab.go('/nowhere')
  assert.equal(await tab.page.evaluate(() => getComputedStyle(document.body).colorScheme), 'dark')
}, { viewport: { width: 375, height: 700 } })

test('a page keeps its data and says so when the node has gone', async (tab, demo) => {
  await tab.go('/topics')
  assert.deepEqual(await demo.stop(), [0, null], demo.output())
  await tab.sees('Not up to date. Cannot reach the node.')
  await tab.sees('orders')
})
