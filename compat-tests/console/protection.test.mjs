// The page on protection shows the findings of doctor, and the backups with their history.

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { after } from 'node:test'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'

const dir = mkdtempSync(`${tmpdir()}/sluice-protection-`)
const prompt = [
  'sluice.tiered.state.interval.ms=1000', 'sluice.log.remote.upload.max.age.ms=1000',
  'remote.log.manager.task.interval.ms=200', 'log.retention.check.interval.ms=200', 'log.initial.task.delay.ms=0',
]
const test = withSluice('serve', '--data', `${dir}/data`, '--tiered-storage', `file://${dir}/bucket`, ...prompt.flatMap((setting) => ['--set', setting]))
after(() => rmSync(dir, { recursive: true }))

test('a development broker has no findings, and lists its states', async (tab, sluice) => {
  await tab.go('/protection?tab=states')
  await tab.sees('No stored states')
  await sluice.api('POST', '/console/topic?topic=t', { configs: { 'remote.storage.enable': 'true' } })
  await sluice.api('POST', '/console/topic?topic=local', {})
  await sluice.cli(['produce', 't'], 'x\n')
  await until(async () => (await sluice.api('GET', '/console/protection/states'))[0]?.offsets === '1')
  await tab.go('/protection')
  await tab.sees('No findings')
  await tab.sees(`Backups go to file://${dir}/bucket`)
  assert.equal((await sluice.api('GET', '/console/protection')).backup.uncovered_topics, 1)
  await tab.go('/protection?tab=states')
  await tab.sees('the newest first')
  assert.equal((await tab.column(3))[0], '2')
  await tab.accessible()
})

test('the plan for an emptied bucket is shown, and not carried out', async (tab, sluice) => {
  await tab.go('/protection?tab=recovery')
  await tab.sees('Nothing needs recovery')
  // Removing a directory would fail if the broker wrote a heartbeat into it meanwhile.
  for (const name of readdirSync(`${dir}/bucket`)) renameSync(`${dir}/bucket/${name}`, `${dir}/lost-${name}`)
  const steps = async () => (await sluice.api('GET', '/console/protection/recovery')).steps
  const planned = await until(async () => (await steps())[0])
  await tab.go('/protection?tab=recovery')
  await tab.sees('What has happened')
  await tab.sees(planned.text.slice(1))
  await tab.accessible()
  assert.deepEqual((await steps())[0], planned)
})

test('a finding has its next step', async (tab) => {
  rmSync(`${dir}/data/meta.properties`)
  await tab.go('/protection')
  await tab.sees('would not return from a restart')
  await tab.sees('Remove the cause before the node stops')
})
