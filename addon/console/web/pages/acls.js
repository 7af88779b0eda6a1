// ACLs. Each is created or deleted on its own, so running clients keep the others.

import { api } from '../lib/api.js'
import { ask, dangerButton } from '../ui/dialog.js'
import { actions, list, pageQuery } from '../ui/table.js'
import { addButton, badge, emptyState, pageHeader } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @type {Record<string, string[]>} */
const OPERATIONS = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: ['DESCRIBE', 'CREATE', 'ALTER', 'CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'],
  DELEGATION_TOKEN: ['DESCRIBE'],
  USER: ['CREATE_TOKENS', 'DESCRIBE_TOKENS'],
}

/** @param {Page} page */
export default (page) => page.show({
  load: () => api('GET /console/acls', { query: pageQuery(page) }),
  header: (loaded) => pageHeader('ACLs', 'What each principal may do. DENY wins over ALLOW.',
    loaded?.enabled && page.writable && addButton('Create ACL', () => create(page))),
  body: ({ enabled, acls, page: part }) => list(page, acls, {
    part,
    noun: 'ACLs',
    empty: enabled
      ? emptyState('shield', 'No ACLs yet', 'Only super users have access, unless allow.everyone.if.no.acl.found is set.')
      : emptyState('shield', 'ACLs are off', 'Every client may do everything. To enforce ACLs, set `authorizer.class.name` on every node, ' +
        'and name yourself and the nodes in `super.users`, or you are locked out. Without a login, you are `User:ANONYMOUS`.'),
    columns: [
      { label: 'Principal', value: (a) => a.principal },
      { label: 'Permission', value: (a) => a.permission, cell: (a) => badge(a.permission === 'ALLOW' ? 'good' : 'bad', a.permission) },
      { label: 'Operation', value: (a) => a.operation },
      { label: 'Type', value: (a) => a.resource_type },
      { label: 'Resource', value: (a) => a.resource, classes: 'mono' },
      { label: 'Pattern', value: (a) => a.pattern },
      { label: 'Host', value: (a) => a.host },
      actions((a) => dangerButton(page, 'Delete', 'Delete this ACL?',
        `${a.permission} ${a.operation} on ${a.resource_type} ${a.resource} for ${a.principal}.`,
        () => api('DELETE /console/acl', { body: a }).then(() => 'Deleted the ACL.'))),
    ],
  }),
})

/** Keeps the chosen operation. If the type lacks it, the user must choose again. @param {string} type @param {string} chosen */
function operationField(type, chosen) {
  const operations = [...OPERATIONS[type], 'ALL']
  const options = { '': 'Choose one', ...Object.fromEntries(operations.map((name) => [name, name])) }
  return { name: 'operation', label: 'Operation', key: type, options, value: operations.includes(chosen) ? chosen : '', required: true, half: true }
}

/** @param {Page} page */
const create = (page) => ask(page, {
  title: 'Create an ACL',
  verb: 'Create',
  fields: ({ resource_type = 'TOPIC', operation = 'READ' }) => [
    { name: 'principal', label: 'Principal', placeholder: 'User:alice', required: true, half: true },
    { name: 'host', label: 'Host', value: '*', required: true, half: true },
    { name: 'resource_type', label: 'Resource type', options: Object.keys(OPERATIONS) },
    resource_type !== 'CLUSTER' && { name: 'resource', label: 'Name', placeholder: '* for all', required: true, half: true },
    resource_type !== 'CLUSTER' && { name: 'pattern', label: 'Pattern', options: ['LITERAL', 'PREFIXED'], half: true },
    { name: 'permission', label: 'Permission', options: ['ALLOW', 'DENY'], half: true },
    operationField(resource_type, operation),
  ],
  submit: (values) => api('POST /console/acl', { body: { resource: 'kafka-cluster', pattern: 'LITERAL', ...values } })
    .then(() => 'Created the ACL.'),
})
