// The dialog that produces a new record, or an edited copy of one.

import { api, messageOf } from '../lib/api.js'
import { find, h, patch } from '../lib/dom.js'
import { integer } from '../lib/format.js'
import { ask, toast } from '../ui/dialog.js'
import { optionalNumber, valuesOf } from '../ui/form.js'
import { button, muted, notice, row } from '../ui/widgets.js'
import { fromBase64, indentJSON, toBase64, toText } from './codec.js'
import { Editor } from './editor.js'
import { HEADERS_HINT, headerLine, parseHeaders } from './headers.js'

/** @import { Page } from '../lib/page.js' */
/** @import { KafkaRecord, Payload } from '../types.js' */

/**
 * @typedef {object} Draft
 * @property {Pick<KafkaRecord, 'partition' | 'key' | 'value' | 'headers'>} [original]
 * @property {{ queue: string, partition: number, offset: string }} [letter] the dead letter whose original this is
 * @property {string} [note] about where the record goes
 */

const FORMATS = { text: 'Text', hex: 'Hex', null: 'Null' }
const NUMBER_FORMATS = { Long: 'Long (8 bytes)', Integer: 'Integer (4 bytes)' }

/**
 * Adds the messages of an original's Protobuf schema. Without them, the form asks for a name.
 * @param {Editor} editor @param {string} subject
 */
async function withMessages(editor, subject) {
  if (!editor.message || !editor.schema) return editor
  const schema = await api('GET /console/schema', { query: { id: editor.schema, subject } }).catch(() => undefined)
  return Object.assign(editor, { messages: schema?.messages })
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

/**
 * Makes an empty key or value use the topic's schema file or subject, if there is one.
 * @param {Page} page @param {Editor} editor @param {string} subject @param {boolean} hasFile
 */
async function withTopicSchema(page, editor, subject, hasFile) {
  const found = !hasFile && page.settings.registry ? await api('GET /console/subject', { query: { subject } }).catch(() => undefined) : undefined
  return hasFile || found ? Object.assign(editor, { format: 'schema', messages: found?.shown.messages }) : editor
}

/** Enter would otherwise send the record before it has a value. @param {KeyboardEvent} event */
function goToValue(event) {
  if (event.key !== 'Enter' || event.isComposing) return
  event.preventDefault()
  find('dialog [name="value"]').focus()
}

/**
 * The field for the Protobuf message. It lists those of the initial schema, and takes a name for any other.
 * @param {import('../ui/form.js').Values} values @param {Editor} editor
 * @returns {import('../ui/form.js').Field | false}
 */
function messageField(values, { part, schema = '', message, messages = [] }) {
  const field = { name: `${part}Message`, label: part === 'key' ? 'Key message' : 'Value message' }
  if ((values[`${part}Schema`]?.trim() ?? schema) !== schema) return { ...field, placeholder: 'Of a Protobuf schema; by default its first' }
  if (messages.length === 0) return Boolean(message && schema) && { ...field, value: message }
  // A record's own message may be a nested one.
  return { ...field, options: [...new Set([...messages, message ?? messages[0]])], value: message }
}

/**
 * Returns a key or a value of the form, and its schema. An unedited one keeps its bytes.
 * @param {string} topic that of the original
 * @param {import('../ui/form.js').Values} values @param {Editor} editor @param {Payload | null} [original]
 */
function submitted(topic, values, editor, original) {
  const { part } = editor
  const [format, text, schema] = [values[`${part}Format`], values[part], values[`${part}Schema`]?.trim()]
  const bytes = editor.bytes(format, text)
  const payload = bytes && { base64: toBase64(bytes) }
  if (format === 'hex') return { payload, schema: { none: true } }
  if (format !== 'schema' || !payload) return { payload }
  const sameSchema = schema === editor.schema
  const message = values[`${part}Message`]?.trim() ?? (sameSchema ? editor.message : undefined)
  if (original && sameSchema && message === editor.message && editor.isUnedited(format, text)) {
    return { payload: { base64: original.base64 }, ...(values.topic === topic && { schema: { none: true } }) }
  }
  return { payload, schema: schemaChoice(schema, message) }
}

/** @param {string} schema a subject, an ID, or empty for the topic's @param {string} [message] */
const schemaChoice = (schema, message) => /^\d+$/.test(schema) ? { id: Number(schema), message } : { subject: schema, message }

/** A button that replaces the value in its form by one that fits the chosen schema. */
function sampleButton() {
  const problem = h('div.slot')
  async function fill() {
    const form = /** @type {HTMLFormElement} */ (problem.closest('form'))
    const { topic, valueFormat, valueSchema = '', valueMessage } = valuesOf(form)
    if (valueFormat !== 'schema') throw new Error('A sample needs the value format “JSON, encoded with a schema”.')
    const body = { value_schema: schemaChoice(valueSchema.trim(), valueMessage?.trim()) }
    const sample = await api('POST /console/record/sample', { query: { topic }, body })
    const input = /** @type {HTMLTextAreaElement} */ (find('[name="value"]', form))
    input.value = indentJSON(sample.value)
    patch(problem)
  }
  const onclick = () => fill().catch((error) => patch(problem, notice('warn', messageOf(error))))
  return [row(button('Fill in a sample value', onclick, 'small')), problem]
}

/** @param {Page} page @param {string} topic @param {() => void} produced @param {Draft} [draft] */
export async function produce(page, topic, produced, { original, letter, note } = {}) {
  const files = await api('GET /console/topic/schemas', { query: { topic } }).catch(() => ({ key: false, value: false, context: '' }))
  const [keySubject, valueSubject] = ['key', 'value'].map((part) => `${files.context ?? ''}${topic}-${part}`)
  const [key, value] = [new Editor('key', original?.key), new Editor('value', original?.value)]
  await Promise.all(original
    ? [withMessages(key, keySubject), withMessages(value, valueSubject)]
    : [withTopicSchema(page, key, keySubject, files.key), withTopicSchema(page, value, valueSubject, files.value)])
  const formats = page.settings.registry || files.key || files.value ? { ...FORMATS, schema: 'JSON, encoded with a schema' } : FORMATS
  let partition = String(original?.partition ?? '')
  /** The original partition suits only the original key and topic. @param {import('../ui/form.js').Values} values */
  function forgetPartitionIfMoved(values) {
    const before = { topic, key: key.text, keyFormat: key.format, keySchema: key.schema, keyMessage: key.message }
    const moved = Object.entries(before).some(([name, was]) => (values[name] ?? was) !== was)
    if (moved && values.partition === partition) partition = ''
  }
  ask(page, {
    title: original ? 'Edit and resend' : 'Produce a record',
    text: letter ? `The record goes back to the queue ${letter.queue}. Other queues on ${topic} skip it.` : note,
    details: !original && value.format === 'schema' && sampleButton(),
    verb: 'Produce',
    uncertain: 'The record may have been written all the same, so look for it before you send it again.',
    changed(name, form) {
      const editor = [key, value].find(({ part }) => name === `${part}Format`)
      if (!editor) return
      const input = /** @type {HTMLTextAreaElement} */ (find(`[name="${editor.part}"]`, form))
      input.value = editor.convert(valuesOf(form)[name], input.value)
    },
    preview: async (values) => muted(`Key: ${key.describe(values.keyFormat, values.key)}. Value: ${value.describe(values.valueFormat, values.value)}.`),
    fields(values) {
      forgetPartitionIfMoved(values)
      const { keyFormat = key.format, valueFormat = value.format } = values
      return [
        { name: 'key', label: 'Key', class: 'mono', value: key.text, hidden: keyFormat === 'null', onkeydown: goToValue },
        { name: 'value', label: 'Value', rows: 7, value: value.text, hidden: valueFormat === 'null' },
        { name: 'headers', label: 'Headers', rows: 2, placeholder: HEADERS_HINT, value: original?.headers.map(headerLine).join('\n') },
        { name: 'keyFormat', label: 'Key format', options: { ...formats, ...NUMBER_FORMATS }, value: key.format, half: true },
        { name: 'valueFormat', label: 'Value format', options: formats, value: value.format, half: true },
        keyFormat === 'schema' && { name: 'keySchema', label: 'Key subject or schema ID', value: key.schema, placeholder: files.key ? 'The schema file' : keySubject },
        keyFormat === 'schema' && messageField(values, key),
        valueFormat === 'schema' && { name: 'valueSchema', label: 'Value subject or schema ID', value: value.schema, placeholder: files.value ? 'The schema file' : valueSubject },
        valueFormat === 'schema' && messageField(values, value),
        { name: 'topic', label: 'Topic', value: topic, required: true, half: true },
        { name: 'partition', label: 'Partition', type: 'number', placeholder: 'By key', value: partition, half: true },
        letter !== undefined && { name: 'discard', label: 'Discard the dead letter', type: 'checkbox', checked: true },
      ]
    },
    async submit(values) {
      const [newKey, newValue] = [submitted(topic, values, key, original?.key), submitted(topic, values, value, original?.value)]
      const body = {
        partition: optionalNumber(values.partition),
        queue: values.topic === topic ? letter?.queue : undefined,
        key: newKey.payload,
        key_schema: newKey.schema,
        value: newValue.payload,
        value_schema: newValue.schema,
        headers: parseHeaders(values.headers),
      }
      const sent = await api('POST /console/record', { query: { topic: values.topic }, body })
      for (const part of [sent.key, sent.value]) {
        if (part?.warning) toast('warn', part.warning)
      }
      // After producing, so that a failure loses nothing. It must not keep the dialog open for a second copy.
      if (letter && values.discard) {
        await api('DELETE /console/queue/letter', { query: letter })
          .catch((error) => toast('warn', `The dead letter was not discarded: ${messageOf(error)}`))
      }
      produced()
      return `Produced to partition ${sent.partition} at offset ${integer(sent.offset)}.`
    },
  })
}
