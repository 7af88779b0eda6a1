// Usage: node screenshots.mjs DIRECTORY [PATTERN...]
//
// Saves each page of the demo as PAGE-light.png, PAGE-dark.png and PAGE-narrow.png, or only the
// files whose names match a PATTERN. The charts show WARM_UP seconds of history (60).

import { setTimeout as delay } from 'node:timers/promises'
import { PAGES, launch, openTab, start } from './harness.mjs'
import { changes, consumer, fill, payments, transactions } from './samples.mjs'

const [directory, ...patterns] = process.argv.slice(2)
const pattern = patterns.join('|')
const VARIANTS = { light: {}, dark: { colorScheme: 'dark' }, narrow: { viewport: { width: 390, height: 900 } } }
const query = (parameters) => String(new URLSearchParams(parameters))

/** Like PAGES, and then a button to press. */
const SCENES = {
  ...PAGES,
  transactions: ['/transactions', 'transfers-writer'],
  columns: [`/topic?${query({
    name: 'payments', filter: '.value.total > 100 and .value.status == "paid"', columns: '.value.customer.name\n.value.total\n.value.items | length\n.headers.region',
  })}`, 'Zoë'],
  tree: ['/topic?name=payments&record=0-1', 'Edit and resend'],
  changes: ['/topic?name=shop.public.orders', 'update orders'],
  outcomes: ['/topic?name=transfers', 'aborted'],
  internal: ['/topic?name=__consumer_offsets', 'OffsetCommit'],
  stuck: ['/group?name=fraud-check', 'no progress'],
  dead: ['/queue?name=mailer&tab=dead', 'example.invalid'],
  'dialog-columns': ['/topic?name=payments', 'paid', 'Columns'],
  'dialog-delete': ['/topic?name=orders', '"item"', 'Delete topic'],
  'dialog-produce': ['/topic?name=orders', '"item"', 'Produce'],
  'dialog-reset': ['/group?name=fraud-check', 'fraud-check-1', 'Reset offsets'],
  'dialog-queue': ['/queues', 'mailer', 'Create queue'],
}

const [demo, browser] = await Promise.all([start('demo'), launch()])
const clients = []
try {
  await fill(demo, 'payments', 3, payments(600))
  await fill(demo, 'shop.public.orders', 1, changes(40))
  clients.push(await transactions(demo, 'transfers'), await consumer(demo, 'fraud-check', 'payments', (partition, offset) => partition === 1 && offset === 17))
  await delay(1000 * (process.env.WARM_UP ?? 60))
  for (const [variant, options] of Object.entries(VARIANTS)) {
    const tab = await openTab(browser, demo, { reducedMotion: 'no-preference', ...options })
    for (const [name, [path, text, button]] of Object.entries(SCENES).filter(([name]) => `${name}-${variant}`.match(pattern))) {
      await tab.page.setViewportSize({ width: tab.page.viewportSize().width, height: name === 'live' ? 1186 : 900 }) // down to the charts
      await tab.go(path)
      await tab.sees(text)
      if (button) await tab.press(button).then(() => tab.page.locator('dialog').waitFor())
      if (name === 'tour') await tab.sees('share · 3 members').then(() => tab.press('Send 12 jobs'))
      await delay(name === 'live' || name === 'tour' ? 3000 : 500) // for rates, charts and previews
      await tab.page.screenshot({ path: `${directory}/${name}-${variant}.png` })
    }
    await tab.close()
  }
} finally {
  await Promise.all(clients.map((client) => client.disconnect()))
  await Promise.all([demo.stop(), browser.close()])
}
