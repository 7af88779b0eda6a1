// Converts between a record's bytes and text. JSON is re-indented token by token and never
// re-serialized, so numbers keep every digit.

/** Deeper levels of JSON are not indented further, which keeps the output linear in the input. */
const MAX_INDENT = 32

/** @param {string} base64 */
export function fromBase64(base64) {
  const text = atob(base64)
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i) // Uint8Array.from is ten times slower
  return bytes
}

/** @param {Uint8Array} bytes */
export const toBase64 = (bytes) => btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join(''))

/** @param {Uint8Array} bytes */
export const toHex = (bytes) => Array.from(bytes, (b) => b.toString(16).padStart(2, '0')).join(' ')

/** @param {string} text */
export function fromHex(text) {
  const digits = text.replace(/\s/g, '')
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) throw new Error('Hex needs pairs of the digits 0–9 and a–f.')
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16))
}

/**
 * Returns undefined unless the bytes are printable UTF-8.
 * @param {Uint8Array} bytes
 * @param {boolean} [truncated] the bytes may end inside a character
 */
export function toText(bytes, truncated = false) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: truncated })
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text
  } catch {
    return undefined
  }
}

/** The bytes of Java's numbers, which its serializers write in big-endian order. */
const NUMBER_BYTES = { Long: 8, Integer: 4 }

/**
 * Reads a key as a Long or an Integer. Returns undefined for text, and for any other length.
 * @param {Uint8Array} bytes
 */
export function toNumber(bytes) {
  const type = Object.entries(NUMBER_BYTES).find(([, length]) => length === bytes.length)?.[0]
  return type && toText(bytes) === undefined ? { type, text: toDecimal(bytes) } : undefined
}

/** Reads a signed big-endian number. @param {Uint8Array} bytes */
const toDecimal = (bytes) => String(BigInt.asIntN(8 * bytes.length, bytes.reduce((n, byte) => n << 8n | BigInt(byte), 0n)))

/** The headers in which Spring for Apache Kafka writes a binary number. Those of retry topics vary in length. */
const NUMBER_HEADER = /^(kafka_(dlt-)?original-(partition|offset|timestamp)|retry_topic-(attempts|(backoff|original)-timestamp))$/

/** Returns undefined unless the header is known to hold a binary number. @param {string} name @param {Uint8Array} bytes */
export const headerNumber = (name, bytes) =>
  NUMBER_HEADER.test(name) && bytes.length <= NUMBER_BYTES.Long && toText(bytes) === undefined ? toDecimal(bytes) : undefined

/** @param {'Long' | 'Integer'} type @param {string} text */
export function fromNumber(type, text) {
  const length = NUMBER_BYTES[type]
  const n = /^-?\d+$/.test(text.trim()) ? BigInt(text) : undefined
  if (n === undefined || BigInt.asIntN(8 * length, n) !== n) throw new Error(`The key must be a whole number that fits in a Java ${type}.`)
  return fromHex(BigInt.asUintN(8 * length, n).toString(16).padStart(2 * length, '0'))
}

/** @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const lines = []
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16)
    const ascii = String.fromCharCode(...line).replace(/[^ -~]/g, '.')
    lines.push(`${at.toString(16).padStart(8, '0')}  ${toHex(line).padEnd(47)}  ${ascii}`)
  }
  return lines.join('\n')
}

/** Indents valid JSON. @param {string} json */
export function indentJSON(json) {
  let depth = 0
  const newline = (/** @type {number} */ level) => `\n${'  '.repeat(Math.min(level, MAX_INDENT))}`
  const tokens = json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g) ?? []
  return tokens.map((text) => {
    if (text === '{' || text === '[') return text + newline(++depth)
    if (text === '}' || text === ']') return newline(--depth) + text
    if (text === ',') return text + newline(depth)
    return text === ':' ? ': ' : text
  }).join('')
}
