import assert from 'node:assert/strict'
import { withSluice } from './fixture.mjs'
import { openTab, start } from './harness.mjs'

const test = withSluice('serve', '--ephemeral', ...[
  'listeners=SASL_PLAINTEXT://127.0.0.1:0',
  'inter.broker.listener.name=SASL_PLAINTEXT',
  'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol=PLAIN',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" user_admin="secret";',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin',
].flatMap((setting) => ['--set', setting]))

async function logIn(tab, User, Password) {
  await tab.sees('Log in to Sluice')
  await tab.fill({ User, Password })
  await tab.press('Log in')
}

test('a user created in the console logs in and sees what its ACLs allow', async (tab) => {
  await tab.go('/topics')
  await logIn(tab, 'admin', 'wrong')
  await tab.page.getByRole('alert').waitFor()
  await tab.accessible()
  await logIn(tab, 'admin', 'secret')
  for (const Name of ['open', 'hidden']) await tab.submit('Create topic', { Name })
  await tab.go('/users')
  for (const Name of ['alice', 'bob']) await tab.submit('Create user', { Name, Password: 'password' })
  await assert.rejects(tab.submit('Create user', { Name: 'carol ', Password: 'password' }), /remove the space/)
  await tab.press('Cancel')
  await tab.row(/bob.*SCRAM-SHA-512/).waitFor()
  await tab.submit('Delete', {}, tab.row('bob'))
  await tab.row('bob').waitFor({ state: 'detached' })
  await tab.go('/acls')
  for (const Name of ['open', 'hidden']) await tab.submit('Create ACL', { Principal: 'User:alice', Name })
  await tab.submit('Delete', {}, tab.row('hidden'))
  await assert.rejects(tab.submit('Create ACL', { Principal: 'User:alice ', Name: 'open', Permission: 'DENY' }), /remove the space/)
  const operation = () => tab.page.getByLabel('Operation').inputValue()
  await tab.fill({ Operation: 'DELETE', 'Resource type': 'GROUP' })
  assert.equal(await operation(), 'DELETE')
  await tab.fill({ 'Resource type': 'CLUSTER' })
  assert.equal(await operation(), '')
  await tab.press('Cancel')
  await tab.accessible()

  await tab.press('Log out', tab.page)
  await logIn(tab, 'alice', 'password')
  await tab.sees('CLUSTER_AUTHORIZATION_FAILED')
  await tab.go('/')
  await tab.page.getByRole('link', { name: 'open' }).waitFor()
  await tab.go('/topics')
  assert.deepEqual(await tab.column(1), ['open'])
  await assert.rejects(tab.submit('Create topic', { Name: 'mine' }), /TOPIC_AUTHORIZATION_FAILED/)
  await tab.page.context().clearCookies()
  await tab.sees('Log in to Sluice')
})

test('outside the dev profile there are no record contents and no changes', async ({ page }) => {
  const sluice = await start('serve', '--ephemeral', '--profile', 'kafka')
  try {
    await sluice.cli(['topic', 'create', 'private'])
    const tab = await openTab(page.context().browser(), sluice)
    await tab.go('/topic?name=private')
    await tab.sees('Record contents are off')
    assert.equal(await tab.page.locator('main button, a[href="#/faults"]').count(), 0)
    await tab.close()
  } finally {
    await sluice.stop()
  }
})

test('a console that ACLs lock out says so', async ({ page }) => {
  const sluice = await start('serve', '--ephemeral', '--set', 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer')
  try {
    const tab = await openTab(page.context().browser(), sluice)
    for (const path of ['/', '/topics', '/groups', '/queues', '/acls']) {
      await tab.go(path)
      await tab.sees('you are User:ANONYMOUS')
      await tab.page.locator('main code', { hasText: 'super.users' }).waitFor()
      assert.doesNotMatch(await tab.page.locator('main').innerText(), /No (topics|groups|queues) yet|`/)
    }
    await tab.close()
  } finally {
    await sluice.stop()
  }
})
