// The page of a tiered topic shows its remote part, and what waits while the store is away.

import assert from 'node:assert/strict'
import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { after } from 'node:test'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'

const dir = mkdtempSync(`${tmpdir()}/sluice-tiered-`)
const prompt = ['remote.log.manager.task.interval.ms=200', 'log.retention.check.interval.ms=200', 'log.initial.task.delay.ms=0']
const test = withSluice('serve', '--data', `${dir}/data`, '--tiered-storage', `file://${dir}/bucket`, ...prompt.flatMap((setting) => ['--set', setting]))
after(() => rmSync(dir, { recursive: true }))

test('partitions show the upload lag', async (tab, sluice) => {
  const remote = async () => (await sluice.api('GET', '/console/topic?topic=t')).partitions[0].remote
  const produce = () => sluice.cli(['produce', 't'], `${'x'.repeat(900)}\n`) // fills a segment
  const configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1', 'internal.segment.bytes': '1024' }
  await sluice.api('POST', '/console/topic?topic=t', { configs })
  await produce()
  await produce()
  await until(async () => (await remote())?.local_start === '1')
  renameSync(`${dir}/bucket`, `${dir}/away`)
  await produce()
  await until(async () => (await remote()).lag_bytes > 0)
  await tab.go('/topic?name=t&tab=partitions')
  await tab.sees('To upload')
  assert.deepEqual([await tab.column(8), await tab.column(9), await tab.column(10)], [['1'], ['970 B'], ['970 B']])
})
