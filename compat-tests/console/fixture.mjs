import { after, before, test } from 'node:test'
import { launch, openTab, start } from './harness.mjs'

/** Runs Sluice for one test file. Returns a function like `test`, whose body gets a new tab and the server. */
export function withSluice(...args) {
  let sluice, browser
  before(async () => {
    browser = await launch()
    sluice = await start(...args)
  })
  after(() => Promise.all([sluice?.stop(), browser?.close()]))
  return (name, body, options) => test(name, async () => {
    const tab = await openTab(browser, sluice, options)
    await body(tab, sluice).finally(tab.close)
  })
}
