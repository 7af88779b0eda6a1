// Usage: node screenshots.mjs DIRECTORY [PATTERN...]
//
// Saves each page of the demo as PAGE-light.png, PAGE-dark.png and PAGE-narrow.png, or only the
// files whose names match a PATTERN.

import { PAGES, launch, openTab, start, until } from './harness.mjs'

const [directory, ...patterns] = process.argv.slice(2)
const pattern = patterns.join('|')
const VARIANTS = { light: {}, dark: { colorScheme: 'dark' }, narrow: { viewport: { width: 390, height: 900 } } }

const [demo, browser] = await Promise.all([start('demo'), launch()])
try {
  await until(async () => (await demo.api('GET', '/console/topic?topic=orders')).records > 170)
  for (const [variant, options] of Object.entries(VARIANTS)) {
    const tab = await openTab(browser, demo, { reducedMotion: 'no-preference', ...options })
    for (const [name, [path, text]] of Object.entries(PAGES).filter(([name]) => `${name}-${variant}`.match(pattern))) {
      await tab.go(path)
      await tab.sees(text)
      if (name === 'tour') await tab.sees('share · 3 members').then(() => tab.press('Send 12 jobs'))
      if (name === 'live' || name === 'tour') await tab.page.waitForTimeout(3000) // for rates and moving records
      if (name === 'queue') await tab.page.locator('tbody tr').nth(3).waitFor()
      await tab.page.screenshot({ path: `${directory}/${name}-${variant}.png` })
    }
    await tab.close()
  }
} finally {
  await Promise.all([demo.stop(), browser.close()])
}
