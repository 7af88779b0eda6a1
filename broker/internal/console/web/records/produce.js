// The dialog that produces a new record, or an edited copy of one.

import { api } from '../lib/api.js'
import { ask } from '../ui/dialog.js'
import { optionalNumber, parsePairs } from '../ui/form.js'
import { fromBase64, fromHex, toBase64, toHex, toText } from './codec.js'

/** @import { Header, KafkaRecord, Payload } from '../types.js' */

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
 * @param {import('../lib/page.js').Page} page @param {string} topic @param {() => void} produced
 * @param {KafkaRecord} [original]
 */
export function produce(page, topic, produced, original) {
  const blank = { format: 'text', text: '' }
  const [key, value] = original ? [editable(original.key), editable(original.value)] : [blank, blank]
  ask(page, {
    title: original ? 'Edit and resend' : 'Produce a record',
    verb: 'Produce',
    fields: ({ keyFormat = key.format, valueFormat = value.format }) => [
      keyFormat !== 'null' && { name: 'key', label: 'Key', rows: 1, value: key.text, placeholder: keyFormat === 'text' ? 'No key' : '' },
      valueFormat !== 'null' && { name: 'value', label: 'Value', rows: 7, value: value.text },
      { name: 'headers', label: 'Headers', rows: 2, placeholder: 'key=value, one per line', value: original?.headers.map(headerLine).join('\n') },
      { name: 'keyFormat', label: 'Key format', options: FORMATS, value: key.format, half: true },
      { name: 'valueFormat', label: 'Value format', options: FORMATS, value: value.format, half: true },
      { name: 'topic', label: 'Topic', value: topic, required: true, half: true },
      { name: 'partition', label: 'Partition', type: 'number', placeholder: 'By key', value: String(original?.partition ?? ''), half: true },
    ],
    async submit(values) {
      const body = {
        partition: optionalNumber(values.partition),
        key: values.keyFormat === 'text' && !values.key ? null : encode(values.keyFormat, values.key),
        value: encode(values.valueFormat, values.value),
        headers: parseHeaders(values.headers, original?.headers ?? []),
      }
      const { partition, offset } = await api('POST /console/record', { query: { topic: values.topic }, body })
      produced()
      return `Produced to partition ${partition} at offset ${offset}.`
    },
  })
}
