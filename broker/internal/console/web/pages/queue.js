// One queue: its unfinished records, dead letters and configs.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, integer, plural, sum } from '../lib/format.js'
import { showRecord } from '../records/detail.js'
import { CHOICE_FIELDS, choiceQuery, columnsButton, keyField, recordColumns, recordsDisabled, searchForm, withColumn } from '../records/list.js'
import { produce } from '../records/produce.js'
import { history } from '../ui/charts.js'
import { configList } from '../ui/configs.js'
import { isLarge } from '../ui/deletion.js'
import { ask, dangerButton } from '../ui/dialog.js'
import { numeric, opener, table } from '../ui/table.js'
import {
  addButton, backLink, button, card, cardBar, currentTab, emptyState, loading, muted, notice, pageHeader, row, stateBadge, stats, tabs,
} from '../ui/widgets.js'

/** @import { Page, Polled } from '../lib/page.js' */
/** @import { QueueStatus, QueuedRecord } from '../types.js' */

const TABS = { pending: 'Pending', dead: 'Dead letters', configs: 'Configs' }

/** @param {Page} page */
export default function (page) {
  const { name = '' } = page.params
  const tab = currentTab(page, TABS)
  const query = { queue: name }
  const resource = /** @type {const} */ ({ kind: 'group', name })
  const dead = tab === 'dead'
  const past = history(page, 'queue', name)
  const records = tab !== 'configs' && page.settings.access !== 'metadata' &&
    page.poll({ load: () => api('GET /console/queue/records', { query: { ...query, dead, ...choiceQuery(page) } }) })
  return page.show({
    load: () => Promise.all([api('GET /console/queue', { query }), tab === 'configs' && api('GET /console/configs', { query: resource })]),
    header: (loaded) => pageHeader(name, backLink('/queues', 'Queues'), loaded && page.writable && queueButtons(page, loaded[0], dead)),
    body: ([queue, configs]) => [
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
        Consumers: integer(queue.consumers),
      }),
      past.render('depth', 'age'),
      tabs(page, TABS),
      configs ? configList(page, resource, configs) : records ? recordCard(page, records, dead) : card(recordsDisabled()),
    ],
  })
}

/** @param {string} label @param {string} count */
const unlessZero = (label, count) => count === '0' ? {} : { [label]: integer(count) }

/** @param {Page} page @param {QueueStatus} queue @param {boolean} dead whether Purge applies to the dead letters */
function queueButtons(page, queue, dead) {
  const { name, ready, in_flight, delayed, blocked } = queue
  const query = { queue: name }
  const [pending, letters] = [sum([ready, in_flight, delayed, blocked], (n) => n), queue.dead === '-1' ? 0n : BigInt(queue.dead)]
  const purged = dead ? plural(letters, 'dead letter') : plural(pending, 'pending record')
  /** @param {bigint} records */
  const typed = (records) => isLarge(records) ? name : undefined
  return [
    dangerButton(page, 'Purge', `Discard ${purged} of ${name}?`, 'They will not be delivered.',
      () => api('DELETE /console/queue/records', { query: { ...query, dead } }), typed(dead ? letters : pending)),
    dangerButton(page, 'Delete queue', `Delete ${name}?`,
      `It has ${plural(pending, 'pending record')}, ${plural(letters, 'dead letter')} and ${plural(queue.consumers, 'consumer')}. ` +
      'Topics created for it are deleted too, unless another group reads them.',
      () => api('DELETE /console/queue', { query }).then(() => location.assign('#/queues')), typed(pending + letters)),
    queue.dead_letter_topic && button('Redrive', () => redrive(page, name)),
    queue.topics.length > 0 && addButton('Produce', () => produce(page, queue.topics[0], () => page.reload())),
  ]
}

/** @param {Page} page @param {Polled<QueuedRecord[]>} records @param {boolean} dead */
function recordCard(page, { data, problem, waitingSince }, dead) {
  /** @param {Record<string, string>} changes */
  function change(changes) {
    page.set(changes)
    page.reload()
  }
  /** @param {QueuedRecord} record */
  const positionOf = ({ topic, partition, offset }) => ({ topic, partition, offset })
  /** @param {QueuedRecord} record */
  const open = (record) => showRecord(page, positionOf(record), { refresh: () => page.reload(), change, addColumn: (path) => change(withColumn(page, path)) })
  const searching = Boolean(page.params.text || page.params.filter || page.params.key)
  return card(
    searchForm(page, [keyField(page), ...CHOICE_FIELDS], change),
    cardBar(muted(searching ? 'Up to 50 matches among the oldest 1,000 records' : 'Oldest first, up to 50 records'),
      h('div.push', {}, columnsButton(page, data?.map(positionOf) ?? [], change))),
    problem && h('div.card-note', {}, notice('bad', problem)),
    !problem && !data && loading(waitingSince),
    !problem && data && (data.length > 0 ? recordTable(page, data, dead, open) : noRecords(dead, searching)))
}

/** @param {boolean} dead @param {boolean} searching */
function noRecords(dead, searching) {
  if (searching) return emptyState('search', 'No records', 'None of the oldest records matches the filters.')
  return dead
    ? emptyState('queue', 'No dead letters', 'Records arrive here when they are rejected or run out of deliveries.')
    : emptyState('queue', 'Nothing pending', 'No record is waiting or in flight.')
}

/** @param {Page} page @param {QueuedRecord[]} records @param {boolean} dead @param {(record: QueuedRecord) => unknown} open */
const recordTable = (page, records, dead, open) => table('Oldest records', records, [
  dead
    ? { label: 'Cause', value: (r) => r.cause ?? '', classes: 'cause' }
    : {
        label: 'State',
        cell: (r) => row(
          stateBadge(r.state),
          r.due_ms > Date.now() && muted(duration(r.due_ms - Date.now())),
          r.blocked_by && muted(`by offset ${integer(r.blocked_by)}`),
        ),
      },
  numeric('Deliveries', (r) => r.deliveries),
  ...recordColumns(page),
  { ...opener('View', open), cell: (r) => row(button('View', () => open(r)), dead && page.writable && letterButtons(page, r)) },
])

/** @param {Page} page @param {QueuedRecord} letter */
function letterButtons(page, { partition, offset }) {
  const query = { queue: page.params.name ?? '', partition, offset }
  const which = `the dead letter at offset ${integer(offset)} of partition ${partition}`
  return [
    button('Retry', () => ask(page, {
      title: `Retry ${which}?`,
      text: 'It is produced to its original topic again, where its other consumers see it too.',
      verb: 'Retry',
      submit: () => api('POST /console/queue/letter/redrive', { query }).then(() => 'Moved 1 record.'),
    })),
    dangerButton(page, 'Discard', `Discard ${which}?`, 'It will not be delivered.', () => api('DELETE /console/queue/letter', { query })),
  ]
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
