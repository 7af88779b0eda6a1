// The dialogs that export the matches of a search, and copy them to a topic.

import { api, apiURL } from '../lib/api.js'
import { h, patch } from '../lib/dom.js'
import { integer, plural, sentence, timestamp } from '../lib/format.js'
import { ask, toast } from '../ui/dialog.js'
import { muted, notice } from '../ui/widgets.js'
import { coverage, size } from './search.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Selection } from './search.js' */

const PARTITIONERS = { '': 'Automatic', java: 'Java, franz-go, KafkaJS', librdkafka: 'librdkafka, kcat', sarama: 'Sarama' }

/** Says in words what a search selects. @param {Selection} search */
function conditions({ query: q }) {
  return [
    q.key && `The key is “${q.key}”.`,
    q.key_hex && `The key has the bytes ${q.key_hex}.`,
    q.text && `The ${q.in || 'record'} contain${q.in === 'headers' ? '' : 's'} “${q.text}”.`,
    q.filter && `The filter is ${q.filter}`,
    q.partition && `The partition is ${q.partition}.`,
    q.from === 'offset' && q.at && `The offset is at least ${integer(String(q.at))}.`,
    q.from === 'time' && q.at && `The time is ${timestamp(String(q.at))} or later.`,
  ].filter(Boolean).map(String)
}

/** @param {Selection} search */
const subject = (search) => `${conditions(search).length > 0 ? 'the matches in' : 'all records of'} ${search.query.topic}`

/** @param {Selection} search */
const conditionList = (search) => conditions(search).length > 0 &&
  h('ul.notice.neutral', { 'aria-label': 'Conditions' }, conditions(search).map((text) => h('li', {}, text)))

/** @param {Selection} search */
const scope = ({ covered }) => `the committed ones among the ${plural(size(covered), 'offset')} of this search, also those not loaded yet`

const SKIP_FIELD = { name: 'skip', label: 'Omit the records that cannot be searched or have been deleted since, instead of failing', type: 'checkbox' }

/** @param {Page} page @param {Selection} search */
export function exportMatches(page, search) {
  const status = h('div.slot')
  ask(page, {
    title: `Export ${subject(search)}`,
    text: `The file has ${scope(search)}. sluice produce reads it back as the same records.`,
    details: [conditionList(search), search.skips && notice('warn', search.skips), status],
    verb: 'Export',
    stoppable: true,
    uncertain: 'No file was written.',
    fields: () => [
      { name: 'format', label: 'Format', options: { json: 'JSON lines', csv: 'CSV, with the columns of the list' } },
      { name: 'decode', label: 'Decode keys and values that have a schema', type: 'checkbox', checked: true },
      { name: 'uncommitted', label: 'Include aborted and open transactions, which the file does not mark', type: 'checkbox' },
      SKIP_FIELD,
    ],
    async submit({ format, decode, uncommitted, skip }, closed) {
      const query = {
        ...search.query,
        ...(format !== 'csv' && { column: [] }),
        covered: coverage(search.covered),
        format,
        decode: decode && 'true',
        uncommitted: uncommitted && 'true',
        skip_failures: skip && 'true',
      }
      await check(query, undefined, closed, status)
      if (closed.aborted) return ''
      h('a', { href: apiURL('/console/records/export', query), download: true }).click()
      return 'The download has begun.'
    },
  })
}

/**
 * Throws what would make a transfer fail. A browser would not show why a download has, and a copy would
 * already have written a part.
 * @param {import('../lib/api.js').Query} query @param {import('../types.js').Range[] | undefined} within
 * @param {AbortSignal} closed @param {Element} status
 */
async function check(query, within, closed, status) {
  try {
    do {
      within = await api('POST /console/records/export/check', { query, body: { within } })
      patch(status, muted(`Checking the records: ${plural(size(within), 'offset')} left`))
    } while (size(within) > 0 && !closed.aborted)
  } finally {
    patch(status)
  }
}

/**
 * The node copies for a moment at a time. Closing the dialog stops after the current step, and
 * submitting it again after a failure continues where the copy stopped.
 * @param {Page} page @param {Selection} search
 */
export function copyMatches(page, search) {
  const { covered } = search
  const [query, total] = [{ ...search.query, column: [] }, size(covered)]
  const status = h('div.stack')
  /** The states of the copies begun here, by target. @type {Map<string, string>} */
  const states = new Map()
  /** @type {Set<string>} */
  const notes = new Set()
  /** The records that could not be searched, by target. @type {Map<string, number>} */
  const failures = new Map()
  ask(page, {
    title: `Copy ${subject(search)} to a topic`,
    text: `Copies ${scope(search)}, with their keys, headers and timestamps.`,
    details: [conditionList(search), status],
    verb: 'Copy',
    stoppable: true,
    uncertain: 'The last step may have been copied all the same, and Copy would repeat it.',
    fields: ({ keep }) => [
      { name: 'target', label: 'Topic', required: true, placeholder: 'A new one is created like this one' },
      { name: 'keep', label: 'Keep the partitions', type: 'checkbox' },
      !keep && { name: 'partitioner', label: 'Partitioner', options: PARTITIONERS },
      !keep && { name: 'anyOrder', label: 'Allow any order for a key that is in several partitions', type: 'checkbox' },
      { name: 'restamp', label: 'Give new timestamps', type: 'checkbox' },
      SKIP_FIELD,
    ],
    async submit({ target, keep, partitioner, anyOrder, restamp, skip }, closed) {
      if (!states.has(target)) await check({ ...query, committed: 'true', skip_failures: skip && 'true' }, covered, closed, status)
      if (closed.aborted) return ''
      const body = {
        target,
        keep_partition: Boolean(keep),
        partitioner: keep ? undefined : partitioner,
        any_order: Boolean(anyOrder),
        new_timestamps: Boolean(restamp),
        within: covered,
      }
      for (;;) {
        const step = await api('POST /console/records/copy', { query, body: { ...body, state: states.get(target) } })
        states.set(target, step.state)
        const failed = (failures.get(target) ?? 0) + Number(step.failed)
        failures.set(target, failed)
        for (const note of step.notes) notes.add(sentence(note))
        const copied = plural(Number(step.copied), 'record')
        patch(status, h('progress', { max: total || 1, value: total - Number(step.left), 'aria-label': 'Copy progress' }),
          muted(`${copied} copied`), [...notes].map((note) => notice('warn', note)))
        if (step.problem) throw new Error(`Stopped after ${copied}: ${step.problem}. Copy continues from there.`)
        if (step.left !== '0' && closed.aborted) throw new Error(`The copy to ${target} was stopped after ${copied}.`)
        if (step.left !== '0') continue
        if (step.deleted !== '0' && !skip) throw new Error(`Copied ${copied}, but ${plural(Number(step.deleted), 'offset')} had been deleted since the search.`)
        if (failed > 0 && !skip) throw new Error(`Copied ${copied}, but ${plural(failed, 'record')} could not be searched.`)
        for (const note of notes) toast('warn', note)
        return `Copied ${copied} to ${target}${failed > 0 ? `, and omitted ${integer(failed)} that could not be searched` : ''}.`
      }
    },
  })
}
