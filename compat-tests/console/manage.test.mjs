import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { withSluice } from './fixture.mjs'
import { until } from './harness.mjs'
import { fill } from './samples.mjs'

const test = withSluice('serve', '--nodes', '3', '--ephemeral')

test('topics and configs', async (tab) => {
  await tab.go('/topics')
  await tab.sees('No topics yet')
  await assert.rejects(tab.submit('Create topic', { Name: 'a b' }), /INVALID_TOPIC/)
  await tab.press('Cancel')
  await tab.submit('Create topic', { Name: 'made', Partitions: '2', 'Configs, one per line': 'retention.ms = 1h' })
  await tab.go('/topic?name=made&tab=configs&changed=1')
  await tab.sees('3600000 · 1 h')
  await tab.submit('Edit', { Value: '60000' }, tab.row('retention.ms'))
  await tab.sees('60000 · 1 min')
  await tab.submit('Reset', {}, tab.row('retention.ms'))
  await tab.row('retention.ms').waitFor({ state: 'detached' })

  await tab.go('/topic?name=made&tab=partitions')
  const [leader] = await tab.column(2)
  await tab.submit('Move leader')
  await until(async () => (await tab.column(2))[0] !== leader)
  await tab.submit('Add partitions', { 'New total': '52' })
  await tab.press('Next')
  assert.deepEqual(await tab.column(1), ['50', '51'])
  await tab.press('Partition')
  assert.equal((await tab.column(1))[0], '51')

  await tab.go('/topic?name=made')
  await tab.submit('Produce', { Value: 'kept' })
  await tab.press('Delete topic')
  await tab.press('Cancel')
  await tab.row('kept').waitFor()
  await tab.submit('Delete records')
  await tab.sees('This topic is empty')
  await tab.submit('Delete topic')
  await tab.sees('Deleted made.')
  await tab.sees('No topics yet')
})

test('groups', async (tab, sluice) => {
  await sluice.api('POST', '/console/topic?topic=read')
  await sluice.cli(['produce', 'read'], 'a\nb\nc\n')
  await sluice.cli(['consume', 'read', '--group', '..', '--from', 'beginning', '--max', '3'])
  await tab.go('/group?name=..')
  await tab.submit('Reset offsets', { Position: 'Offset', Offset: '1 ' })
  await until(async () => String(await tab.column(6)) === '2')
  await tab.submit('Delete group')
  await tab.sees('No groups yet')
})

test('queues', async (tab, sluice) => {
  await tab.go('/queues')
  await tab.submit('Create queue', { Name: 'jobs' })
  await sluice.cli(['produce', 'jobs', 'stale job', 'retried job', 'discarded job', 'found job', 'unwanted job'])
  await tab.go('/queue?name=jobs')
  await tab.row(/ready.*stale job/).waitFor()
  const expireAfter = (value) => sluice.api('PUT', '/console/configs?kind=group&name=jobs', { key: 'sluice.share.ttl.ms', value })
  await expireAfter('1')
  await tab.go('/queue?name=jobs&tab=dead')
  await tab.row(/stale job/).waitFor()
  await tab.row(/unwanted job/).waitFor()
  await expireAfter(null)
  await tab.accessible()
  await tab.submit('Retry', {}, tab.row(/retried job/))
  await tab.row(/retried job/).waitFor({ state: 'detached' })
  // During a search, the buttons apply to the listed letters.
  for (const [text, button] of [['found', 'Redrive listed'], ['unwanted', 'Purge listed']]) {
    await tab.go(`/queue?name=jobs&tab=dead&text=${text}`)
    await tab.row(new RegExp(`${text} job`)).waitFor()
    await tab.submit(button)
    await tab.sees('None of the oldest records matches')
  }
  await tab.go('/queue?name=jobs&tab=dead')
  await tab.submit('Discard', {}, tab.row(/discarded job/))
  await tab.row(/discarded job/).waitFor({ state: 'detached' })
  await tab.submit('Redrive')
  await tab.sees('Moved 1 record; 0 skipped, 0 left')
  await tab.sees('No dead letters')
  await tab.go('/queue?name=jobs')
  await tab.row(/ready.*stale job/).waitFor()
  await tab.row(/ready.*retried job/).waitFor()
  await tab.row(/ready.*found job/).waitFor()
  await tab.submit('Purge')
  await tab.sees('Nothing pending')
  await tab.submit('Delete queue')
  await tab.sees('No queues yet')
})

test('a dialog counts the jobs of a queue before the change', async (tab, sluice) => {
  const confirm = async (button, values, warning, verb = button) => {
    await tab.press(button)
    await tab.fill(values)
    await tab.sees(warning)
    await tab.press(verb)
  }
  await sluice.cli(['produce', 'events', 'a', 'b'])
  await tab.go('/queues')
  await confirm('Create queue', { Name: 'mail', Topic: 'events' }, 'starts at the end, and skips the 2 records', 'Create')
  await tab.sees('Created mail')
  await tab.go('/group?name=mail')
  await confirm('Reset offsets', {}, 'the reset makes queue mail run up to 2', 'Cancel')
  await confirm('Delete group', {}, 'queue mail loses its progress', 'Cancel')
  await tab.go('/queue?name=mail')
  await confirm('Delete queue', {}, 'queue mail loses its progress')
  await tab.sees('No queues yet')
})

test('a queue that has lost its topic starts at the first record, unless the dialog chooses the end', async (tab, sluice) => {
  await sluice.cli(['topic', 'create', 'signups'])
  await sluice.cli(['queue', 'create', 'welcome', '--topic', 'signups'])
  await sluice.cli(['topic', 'delete', 'signups'])
  await sluice.cli(['produce', 'signups', 'a', 'b'])
  await until(async () => !/signups/.test(await sluice.cli(['queue', 'list'])))
  await tab.go('/queues')
  await tab.press('Create queue')
  await tab.fill({ Topic: 'signups', Name: 'welcome' }) // leaving Topic shows the choice
  await tab.sees('runs the 2 records')
  await tab.fill({ 'Start at': 'end' })
  await tab.sees('skips the 2 records')
  await tab.fill({ 'Start at': 'beginning' })
  await tab.sees('runs the 2 records')
  await tab.press('Cancel')
  await sluice.cli(['queue', 'delete', 'welcome'])
})

test('a page goes on polling after a response that it cannot render', async (tab) => {
  await tab.go('/queues')
  await tab.page.evaluate(() => { console.error = () => {} })
  await tab.page.route('**/console/queues/list?*', (route) => route.fulfill({ json: {} }))
  await tab.sees('Cannot show this page')
  await tab.page.unrouteAll()
  await tab.sees('No queues yet')
})

test('quotas', async (tab) => {
  await tab.go('/quotas')
  await assert.rejects(tab.submit('Set quota', { 'Limit (bytes/s)': '1' }), /whom the quota applies to/)
  await tab.press('Cancel')
  await tab.submit('Set quota', { 'Limit (bytes/s)': '1048576', User: '<default>', 'Client ID': 'batch' })
  await tab.row(/user <default>.*1 MiB\/s/).waitFor()
  await assert.rejects(tab.submit('Set quota', { 'Limit (bytes/s)': '5', User: '<default>', 'Client ID': 'batch' }), /already exists, with the limit 1 MiB/)
  await tab.press('Cancel')
  for (const User of ['alice ', 'User:alice', '*']) {
    await assert.rejects(tab.submit('Set quota', { 'Limit (bytes/s)': '5', User }), /would not match the user/)
    await tab.press('Cancel')
  }
  await tab.submit('Edit', { 'Limit (bytes/s)': '2048' })
  await tab.sees('2 KiB/s')
  await tab.submit('Delete')
  await tab.sees('No quotas')
})

test('a fault shows up in the trace', async (tab, sluice) => {
  await sluice.api('POST', '/console/topic?topic=faulty')
  await tab.go('/faults')
  await tab.submit('Add fault', { Topic: 'faulty', Times: '1' })
  await Promise.all([tab.page.waitForResponse(/v1\/trace/), tab.go('/trace?api=Produce,Fetch')])
  await sluice.cli(['produce', 'faulty', 'x'])
  await tab.press('Details', tab.row('NOT_ENOUGH_REPLICAS'))
  await tab.sees('"request": {')
  await tab.go('/faults')
  assert.deepEqual(await tab.column(6), ['1'])
  await tab.press('Remove')
  await tab.sees('No faults')
})

test('a fault keeps the limits that it was given', async (tab, sluice) => {
  await sluice.api('POST', '/faults', { api: 'Heartbeat', drop: 'after', probability: 0 })
  await tab.go('/faults')
  await tab.submit('Add fault', { 'Probability in %': '0.5' })
  await until(async () => String(await tab.column(5)) === '0 %,0.5 %')
  await sluice.api('DELETE', '/faults')
  await tab.press('Add fault')
  await tab.fill({ Times: '0' }) // the API would take it for no limit
  assert.equal(await tab.page.locator('dialog input:invalid').count(), 1)
})

test('the live view names a watched topic that does not exist', async (tab) => {
  await tab.go('/?topics=misspelt')
  await tab.sees('Topic not found: misspelt')
})

test('markup in records, client IDs and names stays text', async (tab, sluice) => {
  const markup = (name) => `<img src=x onerror="alert(1)"><b>${name}</b>`
  await sluice.api('POST', '/console/topic?topic=markup')
  const kafka = new kafkajs.Kafka({ brokers: [await sluice.bootstrap()], clientId: markup('client'), logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: markup('group'), maxWaitTimeInMs: 200 })
  const producer = kafka.producer({ transactionalId: markup('transaction'), idempotent: true, transactionTimeout: 600_000 })
  try {
    await Promise.all([consumer.connect(), producer.connect()])
    await consumer.subscribe({ topic: 'markup' })
    await consumer.run({ eachMessage() {} })
    await tab.go('/?topics=markup')
    const message = { key: markup('key'), value: markup('value'), headers: { [markup('name')]: markup('header') } }
    await (await producer.transaction()).send({ topic: 'markup', messages: [message] })
    for (const [path, ...names] of [
      ['/?topics=markup', 'client', 'group'],
      ['/topic?name=markup&record=0-0', 'key', 'value', 'name', 'header'],
      ['/groups', 'group'],
      [`/group?tab=members&name=${encodeURIComponent(markup('group'))}`, 'group', 'client'],
      ['/clients', 'client'],
      ['/trace?topic=markup', 'client'],
      ['/transactions', 'transaction'],
    ]) {
      await tab.go(path)
      for (const name of names) await tab.sees(markup(name))
      assert.equal(await tab.page.locator('b, img[onerror]').count(), 0, path)
    }
    assert.match((await fetch(sluice.url)).headers.get('Content-Security-Policy'), /default-src 'none'.*require-trusted-types-for/)
  } finally {
    await Promise.all([consumer.disconnect(), producer.disconnect()])
  }
})

test('a cluster whose nodes were all stopped can be started from the live view', async (tab, sluice) => {
  await Promise.all([1, 2, 3].map((id) => sluice.api('POST', `/nodes/${id}/stop`)))
  await tab.go('/')
  await tab.sees('0 of 3')
  for (const id of [1, 2, 3]) await tab.press('Start', tab.page.getByRole('group', { name: `Broker ${id}`, exact: true }))
  await tab.sees('3 of 3')
})

test('a node that starts while isolated can be reconnected', async (tab, sluice) => {
  for (const action of ['stop', 'isolate', 'start']) await sluice.api('POST', `/nodes/3/${action}`)
  await tab.go('/')
  await tab.sees('starting')
  await tab.press('Reconnect')
  await tab.sees('3 of 3')
})

test('a shorter retention names its loss first', async (tab, sluice) => {
  await fill(sluice, 'aged', 1, [{ value: 'old', timestamp: 1_000_000_000_000 }])
  await tab.go('/topic?name=aged&tab=configs&changed=1')
  await tab.press('Edit', tab.row('retention.ms'))
  await tab.fill({ Value: '60000' })
  await tab.press('Save')
  await tab.sees('retention deletes 1 offset of topic aged')
  await tab.press('Accept the loss')
  await tab.sees('60000 · 1 min')
})
