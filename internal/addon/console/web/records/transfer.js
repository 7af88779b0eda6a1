// The dialogs that export the matches of a search, and copy them to a topic.

import { api, apiURL } from '../lib/api.js'
import { h, patch } from '../lib/dom.js'
import { plural, sentence } from '../lib/format.js'
import { ask, toast } from '../ui/dialog.js'
import { muted, notice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Search } from './search.js' */

const PARTITIONERS = { '': 'Automatic', java: 'Java, franz-go, KafkaJS', librdkafka: 'librdkafka, kcat', sarama: 'Sarama' }

/** @param {Page} page @param {Search} search */
export function exportMatches(page, search) {
  ask(page, {
    title: 'Export the matches',
    text: 'The file has all committed matches, also those not loaded yet. sluice produce reads it back as the same records.',
    details: search.skips ? notice('warn', search.skips) : undefined,
    verb: 'Export',
    fields: () => [
      { name: 'format', label: 'Format', options: { json: 'JSON lines', csv: 'CSV, with the columns of the list' } },
      { name: 'decode', label: 'Decode keys and values that have a schema', type: 'checkbox', checked: true },
      { name: 'uncommitted', label: 'Include aborted and open transactions, which the file does not mark', type: 'checkbox' },
      Boolean(search.query.filter || search.query.text || search.query.key) && { name: 'skip', label: 'Omit the records that cannot be searched, instead of failing the download', type: 'checkbox' },
    ],
    async submit({ format, decode, uncommitted, skip }) {
      const query = { ...search.query, ...(format !== 'csv' && { column: [] }), format, decode: decode && 'true', uncommitted: uncommitted && 'true', skip_failures: skip && 'true' }
      h('a', { href: apiURL('/console/records/export', query), download: true }).click()
    },
  })
}

/**
 * The node copies for a moment at a time. Closing the dialog stops after the current step, and
 * submitting it again after a failure continues where the copy stopped.
 * @param {Page} page @param {Search} search
 */
export function copyMatches(page, search) {
  const { covered, total } = search
  const byKey = Boolean(search.query.key || search.query.key_hex) && !search.query.partition
  const scope = byKey ? 'in all partitions' : `among ${plural(total, 'offset')}`
  const status = h('div.stack')
  /** The states of the copies begun here, by target. @type {Map<string, string>} */
  const states = new Map()
  /** @type {Set<string>} */
  const notes = new Set()
  /** The records that could not be searched, by target. @type {Map<string, number>} */
  const failures = new Map()
  ask(page, {
    title: 'Copy the matches to a topic',
    text: `Copies every committed match ${scope}, also those not loaded yet, with its key, headers and timestamp.`,
    details: status,
    verb: 'Copy',
    fields: ({ keep }) => [
      { name: 'target', label: 'Topic', required: true, placeholder: 'A new one is created like this one' },
      { name: 'keep', label: 'Keep the partitions', type: 'checkbox' },
      !keep && { name: 'partitioner', label: 'Partitioner', options: PARTITIONERS },
      !keep && { name: 'anyOrder', label: 'Allow any order for a key that is in several partitions', type: 'checkbox' },
      { name: 'restamp', label: 'Give new timestamps', type: 'checkbox' },
    ],
    async submit({ target, keep, partitioner, anyOrder, restamp }) {
      const body = {
        target,
        keep_partition: Boolean(keep),
        partitioner: keep ? undefined : partitioner,
        any_order: Boolean(anyOrder),
        new_timestamps: Boolean(restamp),
        within: covered,
      }
      for (;;) {
        const step = await api('POST /console/records/copy', { query: { ...search.query, column: [] }, body: { ...body, state: states.get(target) } })
        states.set(target, step.state)
        const failed = (failures.get(target) ?? 0) + Number(step.failed)
        failures.set(target, failed)
        for (const note of step.notes) notes.add(sentence(note))
        const copied = plural(Number(step.copied), 'record')
        patch(status, h('progress', { max: total || 1, value: total - Number(step.left), 'aria-label': 'Copy progress' }),
          muted(`${copied} copied`), [...notes].map((note) => notice('warn', note)))
        if (step.problem) throw new Error(`Stopped after ${copied}: ${step.problem}. Copy continues from there.`)
        if (step.left !== '0' && !status.isConnected) throw new Error(`The copy to ${target} was stopped after ${copied}.`)
        if (step.left !== '0') continue
        if (step.deleted !== '0') throw new Error(`Copied ${copied}, but ${plural(Number(step.deleted), 'offset')} had been deleted since the search.`)
        if (failed > 0) throw new Error(`Copied ${copied}, but ${plural(failed, 'record')} could not be searched.`)
        for (const note of notes) toast('warn', note)
        return `Copied ${copied} to ${target}.`
      }
    },
  })
}
