// Open and hanging transactions.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, partitions, timestamp } from '../lib/format.js'
import { attempt, dangerButton } from '../ui/dialog.js'
import { actions, list, numeric, pageQuery, table } from '../ui/table.js'
import { button, card, cardBar, emptyState, link, muted, notice, offsetLink, pageHeader, stateBadge, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { HangingTransaction, TransactionList } from '../types.js' */

/** @param {Page} page */
export default function (page) {
  /** The result of the last search, which is too costly to repeat unasked. @type {HangingTransaction[] | undefined} */
  let hanging
  const findHanging = async () => { hanging = await api('GET /console/transactions/hanging') }
  return page.show({
    header: () => pageHeader('Transactions', 'An open transaction holds back the read_committed consumers of its partitions.',
      button('Find hanging', () => attempt(page, findHanging))),
    load: () => api('GET /console/transactions/list', { query: pageQuery(page) }),
    body: (loaded) => [
      unreachableNotice(loaded.unreachable),
      hanging && hangingList(page, hanging, findHanging),
      openList(page, loaded),
    ],
  })
}

/** @param {Page} page @param {TransactionList} loaded */
const openList = (page, { transactions, page: part }) => list(page, transactions, {
  part,
  noun: 'transactions',
  empty: emptyState('transaction', 'No open transactions', 'A transaction is listed from its first write until it commits or aborts.'),
  columns: [
    { label: 'Transactional ID', value: (t) => t.id },
    { label: 'State', value: (t) => t.state, cell: (t) => stateBadge(t.state) },
    { label: 'Partitions', value: (t) => partitions(t.partitions, t.more), classes: 'wrap' },
    { label: 'Producer', value: (t) => `${t.producer_id}, epoch ${t.producer_epoch}` },
    { label: 'Coordinator', value: (t) => `Broker ${t.coordinator}` },
    numeric('Open for', (t) => Date.now() - t.start_ms, duration),
    numeric('Timeout', (t) => t.timeout_ms, duration),
    actions(({ id, state }) => state === 'Ongoing' && dangerButton(page, 'Abort', `Abort the transaction of ${id}?`,
      'Its records are discarded. Its producer is fenced, and must be started again.',
      () => api('DELETE /console/transaction', { query: { id } }).then(() => 'Aborted the transaction.'))),
  ],
})

/** @param {Page} page @param {HangingTransaction[]} hanging @param {() => Promise<void>} refresh */
function hangingList(page, hanging, refresh) {
  if (hanging.length === 0) return notice('good', 'No transaction is hanging: none that a coordinator has forgotten has been idle for 15 minutes.')
  return card(cardBar(h('h2', {}, 'Hanging'), muted('No coordinator knows these, so no timeout will end them.')),
    table('Hanging transactions', hanging, [
      { label: 'Topic', cell: (t) => link('topic', t.topic) },
      { label: 'Partition', value: (t) => t.partition },
      { label: 'Producer', value: (t) => t.producer_id },
      { label: 'Last write', value: (t) => timestamp(t.last_write_ms) },
      { label: 'First offset', classes: 'number', cell: (t) => offsetLink(t.topic, t.partition, t.start_offset) },
      actions(({ topic, partition, start_offset }) => dangerButton(page, 'Abort', `Abort the hanging transaction in ${topic}-${partition}?`,
        'Its records in this partition are discarded.',
        () => api('DELETE /console/transaction/hanging', { query: { topic, partition, offset: start_offset } }).then(refresh)
          .then(() => 'Aborted the transaction.'))),
    ]))
}
