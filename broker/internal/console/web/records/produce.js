// The dialog that produces a new record, or an edited copy of one.

import { api, messageOf } from '../lib/api.js'
import { integer } from '../lib/format.js'
import { ask, toast } from '../ui/dialog.js'
import { optionalNumber, parsePairs } from '../ui/form.js'
import { fromBase64, fromHex, toBase64, toHex, toText } from './codec.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Header, KafkaRecord, Payload } from '../types.js' */

/**
 * @typedef {object} Draft
 * @property {Pick<KafkaRecord, 'partition' | 'key' | 'value' | 'headers'>} [original]
 * @property {{ queue: string, partition: number, offset: string }} [letter] the dead letter whose original this is
 */

const FORMATS = { text: 'Text', hex: 'Hex', null: 'Null' }

/**
 * Chooses a form that survives editing: a textarea would drop carriage returns.
 * @param {Payload | null} payload
 */
function editable(payload) {
  if (!payload) return { format: 'null', text: '' }
  const data = fromBase64(payload.base64)
  const text = toText(data)
  return text && !text.includes('\r') ? { format: 'text', text } : { format: 'hex', text: toHex(data) }
}

/** @param {string} format @param {string} text @returns {Payload | null} */
const encode = (format, text) => format === 'null'
  ? null
  : { base64: toBase64(format === 'hex' ? fromHex(text) : new TextEncoder().encode(text)) }

/** @param {Header} header */
const headerLine = ({ key, value }) => `${key}=${editable(value).text}`.replace(/[\r\n]/g, ' ')

/**
 * An unchanged line keeps its original header, which may be binary or null.
 * @param {string} text @param {Header[]} originals
 */
function parseHeaders(text, originals) {
  const unchanged = Map.groupBy(originals, headerLine)
  return text.split('\n').flatMap((line) =>
    unchanged.get(line)?.shift() ?? parsePairs(line).map(([key, value]) => ({ key, value: encode('text', value) })))
}

/**
 * Edits a copy of a record. A dead letter goes back to its queue, as it was before it died.
 * @param {Page} page @param {string} topic @param {KafkaRecord} record @param {() => void} produced
 */
export async function resend(page, topic, record, produced) {
  const named = record.headers.findLast((header) => header.key === '__dlq.errors.group')?.value
  const queue = named && toText(fromBase64(named.base64))
  // Any producer can write that header, so the queue must confirm that this is its dead-letter topic.
  const described = queue && await api('GET /console/queue', { query: { queue } }).catch(() => undefined)
  if (!queue || !described || described.dead_letter_topic !== topic) return produce(page, topic, produced, { original: record })
  const letter = { queue, partition: record.partition, offset: record.offset }
  await api('GET /console/queue/letter', { query: letter }).then(
    (original) => produce(page, original.topic, produced, { original, letter }),
    (error) => toast('bad', messageOf(error)))
}

/** @param {Page} page @param {string} topic @param {() => void} produced @param {Draft} [draft] */
export function produce(page, topic, produced, { original, letter } = {}) {
  const blank = { format: 'text', text: '' }
  const [key, value] = original ? [editable(original.key), editable(original.value)] : [blank, blank]
  ask(page, {
    title: original ? 'Edit and resend' : 'Produce a record',
    text: letter && `The record goes back to the queue ${letter.queue}. Other queues on ${topic} skip it.`,
    verb: 'Produce',
    fields: ({ keyFormat = key.format, valueFormat = value.format }) => [
      keyFormat !== 'null' && { name: 'key', label: 'Key', rows: 1, value: key.text, placeholder: keyFormat === 'text' ? 'No key' : '' },
      valueFormat !== 'null' && { name: 'value', label: 'Value', rows: 7, value: value.text },
      { name: 'headers', label: 'Headers', rows: 2, placeholder: 'key=value, one per line', value: original?.headers.map(headerLine).join('\n') },
      { name: 'keyFormat', label: 'Key format', options: FORMATS, value: key.format, half: true },
      { name: 'valueFormat', label: 'Value format', options: FORMATS, value: value.format, half: true },
      { name: 'topic', label: 'Topic', value: topic, required: true, half: true },
      { name: 'partition', label: 'Partition', type: 'number', placeholder: 'By key', value: String(original?.partition ?? ''), half: true },
      letter !== undefined && { name: 'discard', label: 'Discard the dead letter', type: 'checkbox', checked: true },
    ],
    async submit(values) {
      const body = {
        partition: optionalNumber(values.partition),
        queue: values.topic === topic ? letter?.queue : undefined,
        key: values.keyFormat === 'text' && !values.key ? null : encode(values.keyFormat, values.key),
        value: encode(values.valueFormat, values.value),
        headers: parseHeaders(values.headers, original?.headers ?? []),
      }
      const { partition, offset } = await api('POST /console/record', { query: { topic: values.topic }, body })
      // After producing, so that a failure loses nothing. It must not keep the dialog open for a second copy.
      if (letter && values.discard) {
        await api('DELETE /console/queue/letter', { query: letter })
          .catch((error) => toast('warn', `The dead letter was not discarded: ${messageOf(error)}`))
      }
      produced()
      return `Produced to partition ${partition} at offset ${integer(offset)}.`
    },
  })
}
