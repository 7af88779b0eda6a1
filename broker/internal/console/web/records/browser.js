// The Records tab of a topic. Its filters, and the open record, are in the URL.

import { apiURL } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { integer, plural, timestamp } from '../lib/format.js'
import { OFFSET_INPUT, TIME_INPUT, field, onSubmit } from '../ui/form.js'
import { icon } from '../ui/icons.js'
import { opener, table } from '../ui/table.js'
import { button, card, cardBar, emptyState, muted, notice, toggle } from '../ui/widgets.js'
import { inline, showRecord } from './detail.js'
import { Search } from './search.js'

/** @import { Page } from '../lib/page.js' */
/** @import { KafkaRecord, Topic } from '../types.js' */

export const recordsDisabled = () => emptyState('shield', 'Record contents are off',
  ['To show them, start the node with ', h('code', {}, 'sluice.console.access=read'), '.'])

/**
 * @template {KafkaRecord} R
 * @param {(record: R) => unknown} open
 * @returns {import('../ui/table.js').Column<R>[]}
 */
export const recordColumns = (open) => [
  { label: 'Timestamp', value: (r) => timestamp(r.timestamp_ms), classes: 'mono.muted' },
  { label: 'Partition', value: (r) => r.partition, classes: 'number' },
  { label: 'Offset', value: (r) => r.offset, classes: 'number' },
  { label: 'Key', cell: (r) => inline(r.key), classes: 'mono.narrow' },
  { label: 'Value', cell: (r) => inline(r.value), classes: 'mono.fill' },
  opener('View', open),
]

/**
 * @param {Page} page @param {string} topic
 * @returns {{ render: (topic: Topic) => Node, refresh: () => void }}
 */
export function recordBrowser(page, topic) {
  if (page.settings.access === 'metadata') return { render: () => card(recordsDisabled()), refresh() {} }
  const { params } = page
  /** @type {Search} */
  let search

  function refresh() {
    const { partition, from, at, text, committed, tail } = params
    search?.cancel()
    if (page.signal.aborted) return
    search = new Search({ topic, partition, text, committed, in: params.in, ...(!tail && { from, at }) }, () => page.redraw())
    if (tail) search.tail()
    else search.more()
  }
  /** @param {Record<string, string>} changes */
  function change(changes) {
    page.set(changes)
    refresh()
  }
  /** @param {string} record PARTITION-OFFSET */
  async function open(record) {
    const [partition, offset] = record.split('-')
    page.set({ record })
    await showRecord(page, { topic, partition, offset }, refresh)
    page.set({ record: '' })
  }

  page.signal.addEventListener('abort', () => search.cancel())
  refresh()
  if (params.record) open(params.record)
  return {
    refresh,
    render: (described) => card(
      filters(page, described, change),
      cardBar(status(search, Boolean(params.tail)), h('div.row.push', {},
        toggle([icon('live'), 'Live tail'], Boolean(params.tail), () => change({ tail: params.tail ? '' : '1' })),
        h('a.button', { href: apiURL('/console/records/export', search.query), download: true }, icon('download'), 'Export'))),
      search.problem && cardBar(notice('bad', search.problem)),
      search.records.length > 0
        ? table('Records', search.records, recordColumns((r) => open(`${r.partition}-${r.offset}`)))
        : !search.running && !search.problem && emptyState('search', 'No records',
          described.records === '0' ? 'This topic is empty.' : 'Nothing read so far matches the filters.'),
      search.remaining > 0 && cardBar(h('button', { disabled: search.running, onclick: () => search.more() }, 'Load more'))),
  }
}

/** @param {Page} page @param {Topic} topic @param {(changes: Record<string, string>) => void} change */
function filters({ params }, topic, change) {
  const from = params.tail ? '' : params.from
  const onsubmit = onSubmit(({ offset = '', time, ...values }) =>
    change({ ...values, at: values.from === 'time' ? String(Date.parse(time) || '') : offset.trim() }))
  /** @param {Event} event */
  const onchange = (event) => { if (event.target instanceof HTMLSelectElement) onsubmit(event) }
  /** @type {(import('../ui/form.js').Field | false)[]} */
  const fields = [
    !params.tail && { name: 'from', label: 'Start from', options: { '': 'Newest', oldest: 'Oldest', offset: 'Offset', time: 'Time' } },
    from === 'offset' && { name: 'offset', ...OFFSET_INPUT, value: params.at },
    from === 'time' && { name: 'time', ...TIME_INPUT, value: params.at && timestamp(params.at).slice(0, 19) },
    { name: 'partition', label: 'Partition', options: ['', ...topic.partitions.map((p) => String(p.index))] },
    { name: 'committed', label: 'Isolation', options: { '': 'Uncommitted', true: 'Committed' } },
    { name: 'text', label: 'Contains', type: 'search', placeholder: 'Text to find' },
    { name: 'in', label: 'In', options: { '': 'Anywhere', key: 'Key', value: 'Value', headers: 'Headers' } },
  ]
  return h('form.card-bar.row.filters', { onsubmit, onchange },
    fields.map((f) => f && field({ value: params[f.name], ...f })), h('button', {}, icon('search'), 'Search'))
}

/** @param {Search} search @param {boolean} tailing */
function status(search, tailing) {
  const { total, remaining, records, running, skipped } = search
  const text = tailing
    ? `Following new records${skipped > 0 ? ` · ${integer(skipped)} skipped to keep up` : ''}`
    : `${plural(records.length, 'record')} · searched ${integer(total - remaining)} of ${plural(total, 'offset')}`
  return h('div.row', {}, muted(text), running && [
    h('progress', { max: total || 1, value: total - remaining, 'aria-label': 'Search progress' }),
    button('Cancel', () => search.cancel(), 'small'),
  ])
}
