// The table of pages. Each is the default export of pages/MODULE.js, loaded on first use.

/**
 * @typedef {object} Route
 * @property {string} path
 * @property {string} module
 * @property {string} title
 * @property {string} [section] of the sidebar
 * @property {import('./ui/icons.js').IconName} [icon]
 * @property {string} [parent] the sidebar entry of a page that has none of its own
 * @property {'controls' | 'tour'} [needs]
 */

/** @type {Route[]} */
export const ROUTES = [
  { path: '/', module: 'live', title: 'Overview', icon: 'live' },
  { path: '/tour', module: 'tour', title: 'Guided tour', icon: 'play', needs: 'tour' },
  { path: '/topics', module: 'topics', title: 'Topics', section: 'Data', icon: 'topic' },
  { path: '/topic', module: 'topic', title: 'Topic', parent: '/topics' },
  { path: '/groups', module: 'groups', title: 'Groups', section: 'Data', icon: 'group' },
  { path: '/group', module: 'group', title: 'Group', parent: '/groups' },
  { path: '/queues', module: 'queues', title: 'Queues', section: 'Data', icon: 'queue' },
  { path: '/queue', module: 'queue', title: 'Queue', parent: '/queues' },
  { path: '/schemas', module: 'schemas', title: 'Schemas', section: 'Data', icon: 'schema' },
  { path: '/schema', module: 'schema', title: 'Schema', parent: '/schemas' },
  { path: '/transactions', module: 'transactions', title: 'Transactions', section: 'Data', icon: 'transaction' },
  { path: '/brokers', module: 'brokers', title: 'Brokers', section: 'Cluster', icon: 'broker' },
  { path: '/broker', module: 'broker', title: 'Broker', parent: '/brokers' },
  { path: '/balance', module: 'balance', title: 'Balancing', parent: '/brokers' },
  { path: '/clients', module: 'clients', title: 'Clients', section: 'Cluster', icon: 'client' },
  { path: '/mirrors', module: 'mirrors', title: 'Mirrors', section: 'Cluster', icon: 'copy' },
  { path: '/protection', module: 'protection', title: 'Protection', section: 'Cluster', icon: 'backup' },
  { path: '/acls', module: 'acls', title: 'ACLs', section: 'Security', icon: 'shield' },
  { path: '/users', module: 'users', title: 'Users', section: 'Security', icon: 'user' },
  { path: '/quotas', module: 'quotas', title: 'Quotas', section: 'Security', icon: 'quota' },
  { path: '/faults', module: 'faults', title: 'Faults', section: 'Testing', icon: 'fault', needs: 'controls' },
  { path: '/trace', module: 'trace', title: 'Trace', section: 'Testing', icon: 'trace', needs: 'controls' },
]
