// Form fields, and the parsing of what users type into them.

import { h } from '../lib/dom.js'

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {string} [value]
 * @property {string} [type] of an input
 * @property {string[] | Record<string, string>} [options] makes a select: values, or labels by value
 * @property {number} [rows] makes a textarea
 * @property {string} [placeholder]
 * @property {string} [autocomplete]
 * @property {number} [min]
 * @property {number} [max]
 * @property {number | 'any'} [step]
 * @property {string} [pattern]
 * @property {string} [title] says what the pattern wants
 * @property {boolean} [required]
 * @property {boolean} [multiple] of a file input
 * @property {boolean} [checked] of a checkbox, whose value is "on" or absent
 * @property {string} [class] of the control
 * @property {string} [heading] starts a section of a dialog
 * @property {boolean} [hidden] keeps what was typed, unlike leaving the field out
 * @property {(event: KeyboardEvent) => void} [onkeydown]
 * @property {string} [key] a field with another key is drawn anew; by default the label
 * @property {boolean} [half] of a dialog's width
 */
/** @typedef {Record<string, string>} Values */

/** The attributes of an offset. A number input would round one above 2^53. */
export const OFFSET_INPUT = { label: 'Offset', pattern: '\\s*\\d[\\d,]*\\s*', title: 'An offset: digits only' }

/** Accepts an offset as the pages show it. @param {string} text */
export const parseOffset = (text) => text.replace(/[\s,]/g, '')

const UNIT_MS = new Map(Object.entries({ ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 }))

/** The attributes of a duration. */
export const DURATION_INPUT = { pattern: '\\s*\\d+(\\.\\d+)?\\s*(ms|s|m|min|h|d)\\s*', title: 'A number and a unit, such as 500ms, 90s, 15m, 2h or 4d' }

/** Returns milliseconds. @param {string | undefined} text that matches DURATION_INPUT */
export const optionalDuration = (text) =>
  text ? Math.round(parseFloat(text) * (UNIT_MS.get(text.replace(/[\d.\s]/g, '')) ?? 1)) : undefined

/** The inverse of optionalDuration, without rounding. @param {number | undefined} ms */
export function durationText(ms) {
  if (ms === undefined) return ''
  const unit = ['d', 'h', 'm', 's'].find((u) => ms % (UNIT_MS.get(u) ?? 1) === 0) ?? 'ms'
  return ms === 0 ? '0s' : `${ms / (UNIT_MS.get(unit) ?? 1)}${unit}`
}

/** Returns the lines that are not blank. @param {string} [text] */
export const parseLines = (text = '') => text.split('\n').map((line) => line.trim()).filter(Boolean)

/** The attributes of a partition count and of a replication factor, within the protocol's bounds. */
export const PARTITIONS_INPUT = { label: 'Partitions', type: 'number', min: 1, max: 2 ** 31 - 1, placeholder: 'Broker default' }
export const REPLICAS_INPUT = { ...PARTITIONS_INPUT, label: 'Replication factor', max: 2 ** 15 - 1 }

/** The attributes of a time. Without a step, it would have no seconds. */
export const TIME_INPUT = { label: `Time (${new Intl.DateTimeFormat().resolvedOptions().timeZone})`, type: 'datetime-local', step: 1 }

/** @param {Field} field @param {string} [form] keeps IDs unique when two forms are open */
export function field({ label, value, options, half, heading, hidden, key = label, ...rest }, form = 'page') {
  const attributes = { id: `${form}-${rest.name}`, autocomplete: 'off', spellcheck: 'false', ...rest }
  let control
  if (options) {
    const pairs = Array.isArray(options) ? options.map((o) => [o, o || 'Any']) : Object.entries(options)
    control = h('select', attributes, pairs.map(([v, text]) => h('option', { value: v, 'data-key': v, selected: v === value }, text)))
  } else {
    control = rest.rows ? h('textarea', attributes, value) : h('input', { ...attributes, value })
  }
  const element = h(half ? 'div.field.half' : 'div.field', { 'data-key': key, hidden }, h('label', { for: attributes.id }, label), control)
  return heading ? [h('h3', {}, heading), element] : element
}

/** @param {HTMLFormElement} form @returns {Values} */
export const valuesOf = (form) => Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]))

/** Returns a submit handler. @param {(values: Values) => unknown} handle */
export const onSubmit = (handle) => (/** @type {Event} */ event) => {
  event.preventDefault()
  handle(valuesOf(/** @type {HTMLFormElement} */ (event.currentTarget)))
}

/** @param {string | undefined} text */
export const optionalNumber = (text) => text ? Number(text) : undefined

/** Splits a list of names at commas and spaces. @param {string} [text] @returns {string[]} */
export const parseNames = (text = '') => text.match(/[^\s,]+/g) ?? []

/** Parses lines of the form key=value. @param {string} text @returns {[string, string][]} */
export const parsePairs = (text) => text.split('\n').filter((line) => line.trim()).map((line) => {
  const at = line.indexOf('=')
  if (at < 0) throw new Error(`Expected key=value, got “${line}”.`)
  return [line.slice(0, at).trim(), line.slice(at + 1).trim()]
})
