// Open transactions.

import { api } from '../lib/api.js'
import { duration, partitions } from '../lib/format.js'
import { list, numeric } from '../ui/table.js'
import { emptyState, pageHeader, stateBadge } from '../ui/widgets.js'

/** @param {import('../lib/page.js').Page} page */
export default (page) => page.show({
  header: () => pageHeader('Transactions', 'An open transaction holds back the read_committed consumers of its partitions.'),
  load: () => api('GET /console/transactions'),
  body: (transactions) => list(page, transactions, {
    noun: 'transactions',
    empty: emptyState('transaction', 'No open transactions', 'A transaction is listed from its first write until it commits or aborts.'),
    columns: [
      { label: 'Transactional ID', value: (t) => t.id },
      { label: 'State', value: (t) => t.state, cell: (t) => stateBadge(t.state) },
      { label: 'Partitions', value: (t) => partitions(t.partitions), classes: 'wrap' },
      { label: 'Producer', value: (t) => `${t.producer_id}, epoch ${t.producer_epoch}` },
      { label: 'Coordinator', value: (t) => `Broker ${t.coordinator}` },
      numeric('Open for', (t) => Date.now() - t.start_ms, duration),
      numeric('Timeout', (t) => t.timeout_ms, duration),
    ],
  }),
})
