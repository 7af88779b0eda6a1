// A record's headers as lines of text, without losing a byte. A value that is not one line of text names
// its notation: `id (hex)=ff 00`, `trace (json)="a\nb"` or `reply (null)=`.

import { fromBase64, fromHex, toBase64, toHex, toText } from './codec.js'
import { parseJSON } from './json.js'

/** @import { Header } from '../types.js' */

export const HEADERS_HINT = 'key=value, one per line; key (hex)=ff 00 for bytes'

const LINE = /^\s*("(?:[^"\\]|\\.)*"|[^=]*?)\s*(?:\((hex|json|null)\)\s*)?=(.*)$/s

/** @param {Header} header */
export function headerLine({ key, value }) {
  const name = /^[^\s="()]+$/.test(key) ? key : JSON.stringify(key)
  if (!value) return `${name} (null)=`
  const data = fromBase64(value.base64)
  const text = toText(data)
  if (text === undefined) return `${name} (hex)=${toHex(data)}`
  return /[\r\n]/.test(text) ? `${name} (json)=${JSON.stringify(text)}` : `${name}=${text}`
}

/** @param {string} text @returns {Header[]} */
export const parseHeaders = (text) => text.split('\n').filter((line) => line.trim()).map((line) => {
  const [, name, notation, value] = LINE.exec(line) ?? []
  if (name === undefined) throw new Error(`Expected key=value, got “${line}”.`)
  const key = name.startsWith('"') ? parseString(name) : name
  if (notation === 'null' && value.trim()) throw new Error(`Remove (null) to give the header ${key} a value.`)
  if (notation === 'null') return { key, value: null }
  const data = notation === 'hex' ? fromHex(value) : new TextEncoder().encode(notation === 'json' ? parseString(value) : value)
  return { key, value: { base64: toBase64(data) } }
})

/** @param {string} json @returns {string} */
function parseString(json) {
  const root = parseJSON(json)
  if (!root || json[root.start] !== '"') throw new Error(`Expected a JSON string in double quotes, got “${json}”.`)
  return JSON.parse(json)
}
