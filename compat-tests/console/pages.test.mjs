import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { ROUTES } from '../../internal/addon/console/web/routes.js'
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

test('the overview does not blame the consumers for a broker that was cut off', async (tab, demo) => {
  const id = (await demo.api('GET', '/console/topic?topic=emails')).partitions[0].leader
  await demo.api('POST', `/nodes/${id}/isolate`)
  await delay(15_000)
  await demo.api('POST', `/nodes/${id}/heal`)
  await tab.go('/')
  await tab.sees('3 of 3')
  await until(async () => (await demo.api('GET', '/console/overview')).under_replicated === 0)
  await tab.page.waitForResponse(/console\/overview/)
  assert.doesNotMatch(await tab.page.locator('main').innerText(), /SHARE_SESSION|correct or upgrade the client/i)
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
