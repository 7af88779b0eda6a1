// One queue: its unfinished records, dead letters and configs.

import { api } from '../lib/api.js'
import { duration, integer, plural } from '../lib/format.js'
import { recordColumns, recordsDisabled } from '../records/browser.js'
import { showRecord } from '../records/detail.js'
import { configList } from '../ui/configs.js'
import { ask, dangerButton } from '../ui/dialog.js'
import { numeric, table } from '../ui/table.js'
import { backLink, button, card, currentTab, emptyState, muted, notice, pageHeader, row, stateBadge, stats, tabs } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { QueuedRecord } from '../types.js' */

const TABS = { pending: 'Pending', dead: 'Dead letters', configs: 'Configs' }

/** @param {Page} page */
export default function (page) {
  const { name = '' } = page.params
  const tab = currentTab(page, TABS)
  const query = { queue: name }
  const resource = /** @type {const} */ ({ kind: 'group', name })
  const dead = tab === 'dead'
  return page.show({
    load: () => Promise.all([
      api('GET /console/queue', { query }),
      tab !== 'configs' && page.settings.access !== 'metadata' && api('GET /console/queue/records', { query: { ...query, dead } }),
      tab === 'configs' && api('GET /console/configs', { query: resource }),
    ]),
    header: (loaded) => pageHeader(name, backLink('/queues', 'Queues'), loaded && page.writable && [
      dangerButton(page, 'Purge', `Discard the ${dead ? 'dead letters' : 'pending records'} of ${name}?`, 'They will not be delivered.',
        () => api('DELETE /console/queue/records', { query: { ...query, dead } })),
      dangerButton(page, 'Delete queue', `Delete ${name}?`, 'Topics created for it are deleted too, unless another group reads them.',
        () => api('DELETE /console/queue', { query }).then(() => location.assign('#/queues'))),
      loaded[0].dead_letter_topic && button('Redrive', () => redrive(page, name), 'primary'),
    ]),
    body: ([queue, records, configs]) => [
      queue.problems.length > 0 && notice('warn', queue.problems.join('\n')),
      stats({
        Ready: integer(queue.ready),
        'In flight': integer(queue.in_flight),
        Delayed: integer(queue.delayed),
        Blocked: integer(queue.blocked),
        ...unlessZero('Dying', queue.dying),
        ...unlessZero('Uncommitted', queue.uncommitted),
        Dead: integer(queue.dead),
        ...unlessZero('Lock timeouts', queue.lock_timeouts),
        ...unlessZero('Lost', queue.lost),
        Consumers: queue.consumers,
      }),
      tabs(page, TABS),
      configs ? configList(page, resource, configs) : card(records ? recordTable(page, records, dead) : recordsDisabled()),
    ],
  })
}

/** @param {string} label @param {string} count */
const unlessZero = (label, count) => count === '0' ? {} : { [label]: integer(count) }

/** @param {Page} page @param {QueuedRecord[]} records @param {boolean} dead */
function recordTable(page, records, dead) {
  if (records.length === 0) {
    return dead
      ? emptyState('queue', 'No dead letters', 'Records arrive here when they are rejected or run out of deliveries.')
      : emptyState('queue', 'Nothing pending', 'No record is waiting or in flight.')
  }
  return table('Oldest records', records, [
    {
      label: 'State',
      cell: (r) => row(
        stateBadge(r.state),
        r.due_ms > Date.now() && muted(duration(r.due_ms - Date.now())),
        r.blocked_by && muted(`by offset ${r.blocked_by}`),
      ),
    },
    numeric('Deliveries', (r) => r.deliveries),
    ...recordColumns((/** @type {QueuedRecord} */ r) => showRecord(page, { topic: r.topic, partition: r.partition, offset: r.offset })),
    ...dead && page.writable ? [{ label: '', cell: (/** @type {QueuedRecord} */ r) => letterButtons(page, r) }] : [],
  ])
}

/** @param {Page} page @param {QueuedRecord} letter */
function letterButtons(page, { partition, offset }) {
  const query = { queue: page.params.name ?? '', partition, offset }
  const which = `the dead letter at offset ${offset} of partition ${partition}`
  return row(
    button('Retry', () => ask(page, {
      title: `Retry ${which}?`,
      text: 'It is produced to its original topic again, where its other consumers see it too.',
      verb: 'Retry',
      submit: () => api('POST /console/queue/letter/redrive', { query }).then(() => 'Moved 1 record.'),
    })),
    dangerButton(page, 'Discard', `Discard ${which}?`, 'It will not be delivered.', () => api('DELETE /console/queue/letter', { query })),
  )
}

/** @param {Page} page @param {string} queue */
const redrive = (page, queue) => ask(page, {
  title: `Redrive the dead letters of ${queue}`,
  text: 'They are produced to their original topic again, where its other consumers see them too.',
  verb: 'Redrive',
  fields: () => [{ name: 'max', label: 'At most', type: 'number', value: '1000', required: true }],
  async submit({ max }) {
    const { moved, skipped, remaining } = await api('POST /console/queue/redrive', { query: { queue }, body: { max: Number(max) } })
    return `Moved ${plural(moved, 'record')}; ${integer(skipped)} skipped, ${integer(remaining)} left.`
  },
})
