// The console behind nginx ($NGINX, or nginx on PATH), configured as docs/operate/admin-port.md says.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { withSluice } from './fixture.mjs'
import { freePort, openTab, until } from './harness.mjs'
import { fill, payments } from './samples.mjs'

const test = withSluice('serve', '--ephemeral')

async function startProxy(upstream) {
  const manual = await readFile(new URL('../../docs/operate/admin-port.md', import.meta.url), 'utf8')
  const location = manual.match(/```nginx\n([^`]+)```/)[1].replace('http://127.0.0.1:9644', upstream)
  const [directory, port] = await Promise.all([mkdtemp(`${tmpdir()}/nginx-`), freePort()])
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')
  await writeFile(`${directory}/nginx.conf`, `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary} server { listen 127.0.0.1:${port}; ${location} } }`)
  const nginx = spawn(process.env.NGINX ?? 'nginx', ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], { stdio: 'inherit' })
  const exited = once(nginx, 'exit')
  const url = `http://127.0.0.1:${port}/kafka`
  await Promise.race([exited, until(() => fetch(`${url}/`).then((response) => response.ok, () => false))])
  async function stop() {
    nginx.kill()
    await exited
    await rm(directory, { recursive: true })
  }
  return { url, stop }
}

test('under a path prefix, pages load, change the cluster and download', async ({ page }, sluice) => {
  await fill(sluice, 'payments', 2, payments(20))
  const proxy = await startProxy(sluice.url)
  try {
    const tab = await openTab(page.context().browser(), proxy) // fails on a request outside the prefix
    await tab.go('/')
    await tab.sees('No group is behind')
    await tab.page.getByRole('link', { name: 'payments' }).click()
    await tab.submit('Produce', { Value: JSON.stringify({ status: 'refunded', note: 'x'.repeat(900_000) }) })
    await tab.fill({ 'Filter (jq)': '.value.status == "refunded"' })
    await tab.press('Search')
    await tab.sees('1 record · searched 21 of 21')
    const [download] = await Promise.all([tab.page.waitForEvent('download'), tab.submit('Export', {})])
    assert.match(await readFile(await download.path(), 'utf8'), /^{.*refunded.*}\n$/)
    await tab.press('View')
    await tab.sees('"status": "refunded"')
    await tab.go('/trace?api=Produce') // an event stream
    await until(async () => {
      await sluice.cli(['produce', 'payments', 'traced'])
      return await tab.page.locator('tbody tr').count() > 0
    })
    await tab.close()
  } finally {
    await proxy.stop()
  }
})
