// Tables. A list keeps its filter, order and page in the URL, and renders one page of rows.

import { h } from '../lib/dom.js'
import { integer } from '../lib/format.js'
import { button, card, cardBar, emptyState, muted, row, toggle } from './widgets.js'

/** @import { Content } from '../lib/dom.js' */
/** @import { Page } from '../lib/page.js' */

/**
 * @template T
 * @typedef {object} Column
 * @property {string} label
 * @property {(row: T) => string | number | bigint} [value] sorts, filters, and is the default cell
 * @property {(row: T) => Content} [cell]
 * @property {string} [classes]
 * @property {(row: T) => unknown} [open] what a click anywhere on the row does
 */

const PAGE_ROWS = 50
const collator = new Intl.Collator('en', { numeric: true })

/**
 * @template T
 * @param {string} label @param {(row: T) => string | number | bigint} value @param {(n: number) => string} [format]
 * @returns {Column<T>}
 */
export const numeric = (label, value, format) => ({
  label,
  classes: 'number',
  value: (r) => BigInt(value(r)),
  cell: (r) => format ? format(Number(value(r))) : integer(value(r)),
})

/** @template T @param {(row: T) => Content} buttons @returns {Column<T>} */
export const actions = (buttons) => ({ label: '', classes: 'actions', cell: (r) => row(buttons(r)) })

/**
 * A button that opens a row's details. A click on the row does the same.
 * @template T @param {string} label @param {(row: T) => unknown} open @returns {Column<T>}
 */
export const opener = (label, open) => ({ ...actions((/** @type {T} */ r) => button(label, () => open(r))), open })

/** Ignores clicks on controls, and those that select text. @param {() => unknown} handle */
const onRowClick = (handle) => (/** @type {MouseEvent} */ { target }) => {
  if (target instanceof Element && !target.closest('a, button') && !getSelection()?.toString()) handle()
}

/** @template T @param {Column<T>} column @param {Content} [content] @param {string} [order] */
const heading = ({ label, classes }, content = label, order) =>
  h(classes === 'number' ? 'th.number' : 'th', { scope: 'col', 'aria-sort': order },
    content || h('span.visually-hidden', {}, 'Actions'))

/**
 * @template T
 * @param {string} label @param {T[]} rows @param {Column<T>[]} columns @param {HTMLElement[]} [headings]
 */
export function table(label, rows, columns, headings = columns.map((c) => heading(c))) {
  /** @param {T} r */
  const cells = (r) => columns.map((c) =>
    h(`td.${c.classes ?? ''}`, { 'data-label': c.label }, c.cell ? c.cell(r) : String(c.value?.(r)) || '–'))
  const open = columns.find((c) => c.open)?.open
  /** @param {T} r */
  const line = (r) => open ? h('tr.opens', { onclick: onRowClick(() => open(r)) }, cells(r)) : h('tr', {}, cells(r))
  return h('div.scroller', { role: 'group', 'aria-label': label, tabindex: 0 },
    h('table', {}, h('thead', {}, h('tr', {}, headings)), h('tbody', {}, rows.map(line))))
}

/**
 * @template T
 * @param {Page} page
 * @param {T[]} rows
 * @param {{ noun: string, columns: Column<T>[], empty?: Node, tools?: Content }} options
 */
export function list(page, rows, { noun, columns, empty, tools }) {
  if (rows.length === 0 && !tools) return card(empty)
  const { filter = '', desc } = page.params
  const sorted = columns.find((c) => c.value && c.label === page.params.sort) ?? columns[0]
  const shown = sort(matching(rows, columns, filter), sorted)
  if (desc) shown.reverse()
  const pages = Math.ceil(shown.length / PAGE_ROWS)
  const current = Math.max(1, Math.min(pages, parseInt(page.params.page ?? '') || 1))

  const headings = columns.map((c) => {
    const descending = c === sorted ? !desc : c.classes === 'number'
    const sortBy = () => page.set({ sort: c.label, desc: descending ? '1' : '', page: '' })
    const order = desc ? 'descending' : 'ascending'
    return heading(c, c.value && button(c.label, sortBy), c === sorted ? order : undefined)
  })
  /** @param {string} label @param {number} to */
  const turn = (label, to) =>
    h('button.small', { disabled: to < 1 || to > pages, onclick: () => page.set({ page: String(to) }) }, label)
  const nothing = rows.length > 0 ? emptyState('search', `No matching ${noun}`, 'Change or clear the filter.') : empty

  return card(
    cardBar(h('input', {
      type: 'search', value: filter, placeholder: `Filter ${noun}`, 'aria-label': `Filter ${noun}`,
      oninput: (event) => page.set({ filter: event.target.value, page: '' }),
    }), h('div.row.push', {}, tools)),
    shown.length > 0 ? table(noun, shown.slice((current - 1) * PAGE_ROWS, current * PAGE_ROWS), columns, headings) : nothing,
    pages > 1 && cardBar(muted(`${integer(shown.length)} ${noun} · page ${current} of ${pages}`),
      h('div.row.push', {}, turn('Previous', current - 1), turn('Next', current + 1))))
}

/** A button that switches a URL parameter. @param {Page} page @param {string} name @param {string} label */
export const paramToggle = (page, name, label) =>
  toggle(label, Boolean(page.params[name]), () => page.set({ [name]: page.params[name] ? '' : '1' }))

/** @template T @param {T[]} rows @param {Column<T>[]} columns @param {string} filter */
function matching(rows, columns, filter) {
  const text = filter.toLowerCase()
  const searched = columns.filter((c) => c.classes !== 'number')
  return rows.filter((r) => searched.some((c) => String(c.value?.(r) ?? '').toLowerCase().includes(text)))
}

/** @template T @param {T[]} rows @param {Column<T>} column */
function sort(rows, { value = () => '' }) {
  return rows.sort((left, right) => {
    const [a, b] = [value(left), value(right)]
    return typeof a === 'string' || typeof b === 'string' ? collator.compare(String(a), String(b)) : Number(a > b) - Number(a < b)
  })
}
