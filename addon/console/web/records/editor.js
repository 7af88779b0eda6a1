// The key or the value in the dialog that produces a record: what its field shows, and which bytes that means.

import { plural } from '../lib/format.js'
import { fromBase64, fromHex, fromNumber, indentJSON, toHex, toNumber, toText } from './codec.js'

/** @import { Payload } from '../types.js' */

const HEX = /^\s*(?:[\da-f]{2}\s*)*$/i

export class Editor {
  /** The initial format, and the initial content of the field. */
  format = 'text'
  text = ''
  /** Of an original that has a schema. @type {string | undefined} */
  schema
  /** @type {string | undefined} */
  message
  /** Those of a Protobuf schema, if they are known. @type {string[] | undefined} */
  messages
  /** The original's bytes. @type {Uint8Array | undefined} */
  #bytes
  /** A textarea turns every line end into LF. */
  #lineEnd = '\n'
  /** The format of what is in the field now. Null only hides the field. */
  #shown = 'text'

  /** @param {'key' | 'value'} part @param {Payload | null} [original] */
  constructor(part, original) {
    this.part = part
    if (original === null) this.format = 'null'
    if (!original) return
    const bytes = this.#bytes = fromBase64(original.base64)
    const text = toText(bytes)
    const number = part === 'key' && toNumber(bytes)
    if (text?.includes('\r\n') && !/[\r\n]/.test(text.replaceAll('\r\n', ''))) this.#lineEnd = '\r\n'
    if (original.format && original.text) {
      Object.assign(this, { format: 'schema', text: indentJSON(original.text), schema: String(original.schema_id ?? ''), message: original.message })
    } else if (number) {
      Object.assign(this, { format: number.type, text: number.text })
    } else {
      const isText = text !== undefined && this.#asText(bytes).replaceAll('\n', this.#lineEnd) === text
      Object.assign(this, isText ? { text: this.#asText(bytes) } : { format: 'hex', text: toHex(bytes) })
    }
    this.#shown = this.format
  }

  /** What the field can hold of the bytes as text. A key's has one line. @param {Uint8Array} bytes */
  #asText(bytes) {
    return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes).replace(/\r\n?|\n/g, this.part === 'key' ? ' ' : '\n')
  }

  /** Returns what the field shows of the original in a format, if it can. @param {string} format */
  #original(format) {
    if (!this.#bytes) return undefined
    if (format === this.format) return this.text
    if (format === 'hex') return toHex(this.#bytes)
    return format === 'text' ? this.#asText(this.#bytes) : undefined
  }

  /** @param {string} format @param {string} text */
  isUnedited(format, text) { return text === this.#original(format) }

  /**
   * Returns the field's content for a newly chosen format. Hex is another view of an original's bytes, whereas
   * any other choice says how to read what the user has typed.
   * @param {string} to @param {string} text
   */
  convert(to, text) {
    const from = this.#shown
    if (to === 'null') return text
    this.#shown = to
    if (!this.#bytes?.length || from === to || from !== 'hex' && to !== 'hex') return text
    if (this.isUnedited(from, text)) return this.#original(to) ?? text
    if (to === 'text' && HEX.test(text)) return this.#asText(fromHex(text))
    return from === 'text' && !HEX.test(text) ? toHex(this.#encode(text)) : text
  }

  /** @param {string} text */
  #encode(text) { return new TextEncoder().encode(text.replaceAll('\n', this.#lineEnd)) }

  /**
   * Returns the bytes that the field means, or JSON for the node to encode. An unedited original keeps its own.
   * @param {string} format @param {string} text
   */
  bytes(format, text) {
    if (format === 'null') return null
    if (format !== 'schema' && this.isUnedited(format, text)) return this.#bytes ?? null
    if (format === 'hex') return fromHex(text)
    if (this.part === 'key' && !text) return null
    return format === 'Long' || format === 'Integer' ? fromNumber(format, text) : this.#encode(text)
  }

  /** Names the bytes, so that the user sees a wrong format before it is sent. @param {string} format @param {string} text */
  describe(format, text) {
    const bytes = this.bytes(format, text)
    if (!bytes) return 'null'
    if (format === 'schema') return 'encoded with its schema'
    const hasCRLF = format === 'text' && this.#lineEnd === '\r\n' && text.includes('\n')
    return `${plural(bytes.length, 'byte')}${format === 'text' ? ' of text' : ''}${hasCRLF ? ' with CRLF line ends' : ''}`
  }
}
