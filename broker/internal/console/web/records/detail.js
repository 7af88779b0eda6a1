// Shows keys and values: as one line in a table, or whole in a drawer.

import { api, messageOf } from '../lib/api.js'
import { h, patch } from '../lib/dom.js'
import { bytes, timestamp } from '../lib/format.js'
import { drawer, toast } from '../ui/dialog.js'
import { table } from '../ui/table.js'
import { button, card, muted, row, stats, toggle } from '../ui/widgets.js'
import { fromBase64, hexDump, indentJSON, isJSON, toHex, toText } from './codec.js'
import { produce } from './produce.js'

/** @import { Payload } from '../types.js' */

/** Larger payloads are cut for display, and JSON with more tokens is not coloured. */
const MAX_SHOWN_BYTES = 1 << 20
const MAX_COLOURED_TOKENS = 20_000

/** @param {Payload | null} payload */
export function inline(payload) {
  if (!payload?.size) return h('i.muted', {}, payload ? 'empty' : 'null')
  const data = fromBase64(payload.base64)
  const truncated = data.length < payload.size
  return [toText(data, truncated) ?? h('span.json-literal', {}, toHex(data)), truncated && '…']
}

/** @param {string} json */
export function jsonView(json) {
  const tokens = indentJSON(json)
  return h('pre', { tabindex: 0 }, tokens.length > MAX_COLOURED_TOKENS
    ? tokens.map((t) => t.text).join('')
    : tokens.map(({ kind, text }) => kind ? h(`span.json-${kind}`, {}, text) : text))
}

/** @param {string} title @param {Payload | null} payload */
function payloadView(title, payload) {
  if (!payload?.size) return row(h('h3', {}, title), inline(payload))
  const data = fromBase64(payload.base64).subarray(0, MAX_SHOWN_BYTES)
  const truncated = data.length < payload.size
  const size = truncated ? `first ${bytes(data.length)} of ${bytes(payload.size)}` : bytes(payload.size)
  const text = toText(data, truncated)
  /** @type {Record<string, () => Node>} */
  const views = {
    ...(text && isJSON(text) && { JSON: () => jsonView(text) }),
    Text: () => h('pre', { tabindex: 0 }, text ?? new TextDecoder().decode(data)),
    Hex: () => h('pre.hex', { tabindex: 0 }, hexDump(data)),
    ...(data.length === 8 && !text && { Int64: () => h('pre', {}, String(new DataView(data.buffer).getBigInt64(0))) }),
  }
  const section = h('section.payload', { 'aria-label': title })
  /** @param {string} chosen */
  function draw(chosen) {
    const choices = Object.keys(views).map((name) => toggle(name, name === chosen, () => draw(name), 'small'))
    patch(section, row(h('h3', {}, title), muted(size), h('div.row.push', {}, choices)), views[chosen]())
  }
  draw(text ? Object.keys(views)[0] : 'Hex')
  return section
}

/**
 * Resolves when the drawer has closed.
 * @param {import('../lib/page.js').Page} page
 * @param {{ topic: string, partition: number | string, offset: string }} position
 * @param {() => void} [resent]
 */
export async function showRecord(page, position, resent = () => {}) {
  const record = await api('GET /console/record', { query: position }).catch((error) => toast('bad', messageOf(error)))
  if (!record) return
  /** @type {HTMLDialogElement} */
  const dialog = drawer(page, `Record in ${position.topic}`,
    stats({ Partition: record.partition, Offset: record.offset, Timestamp: timestamp(record.timestamp_ms) }),
    payloadView('Key', record.key),
    payloadView('Value', record.value),
    record.headers.length > 0 && card(table('Headers', record.headers, [
      { label: 'Header', value: (header) => header.key, classes: 'mono' },
      { label: 'Value', cell: (header) => inline(header.value), classes: 'mono.wrap' },
    ])),
    page.writable && row(button('Edit and resend', () => {
      dialog.close()
      produce(page, position.topic, resent, record)
    })))
  await new Promise((resolve) => dialog.addEventListener('close', resolve))
}
