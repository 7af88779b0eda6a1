// Tables. A list keeps its filter, order and page in the URL, and renders one page of rows. The node
// filters, sorts and cuts a large list, and sends a small one whole.

import { h } from '../lib/dom.js'
import { integer } from '../lib/format.js'
import { button, card, cardBar, emptyState, muted, row, toggle } from './widgets.js'

/** @import { Content } from '../lib/dom.js' */
/** @import { Page } from '../lib/page.js' */
/** @import { ListPage } from '../types.js' */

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
const WHOLE_ROWS = 5000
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

/** @param {Page} page */
const pageNumber = ({ params }) => Math.max(1, Math.min(1e6, parseInt(params.page ?? '') || 1))

/** The parameters with which a route returns what `list` needs. @param {Page} page */
export const pageQuery = (page) => ({
  limit: PAGE_ROWS,
  whole: WHOLE_ROWS,
  offset: (pageNumber(page) - 1) * PAGE_ROWS,
  filter: page.params.filter,
  sort: page.params.sort,
  desc: Boolean(page.params.desc),
})

/**
 * Selects the page of a whole list, as the node does for a large one.
 * @template T @param {Page} page @param {T[]} rows @param {Column<T>[]} columns @param {Column<T>} sorted
 */
function cut(page, rows, columns, sorted) {
  const all = sort(matching(rows, columns, page.params.filter ?? ''), sorted)
  if (page.params.desc) all.reverse()
  const offset = Math.max(0, Math.min(Math.ceil(all.length / PAGE_ROWS), pageNumber(page)) - 1) * PAGE_ROWS
  return { shown: all.slice(offset, offset + PAGE_ROWS), total: rows.length, matching: all.length, offset }
}

/**
 * @template T
 * @param {Page} page
 * @param {T[]} rows all of them or, with `part`, those of the page
 * @param {{ noun: string, columns: Column<T>[], empty?: Node, tools?: Content, part?: ListPage }} options
 */
export function list(page, rows, { noun, columns, empty, tools, part }) {
  if (rows.length === 0 && !tools && !part) return card(empty)
  const { filter = '', desc } = page.params
  /** @param {Column<T>} c */
  const sorts = (c) => Boolean(c.value) && (!part || part.sorts.includes(c.label))
  const sorted = columns.find((c) => sorts(c) && c.label === page.params.sort) ?? columns[0]
  const { shown, total, matching, offset } = part ? { ...part, shown: rows } : cut(page, rows, columns, sorted)
  const pages = Math.ceil(matching / PAGE_ROWS)
  const current = offset / PAGE_ROWS + 1

  /** @param {Record<string, string>} changes */
  const change = (changes) => {
    page.set(changes)
    if (part) page.reload()
  }
  const headings = columns.map((c) => {
    const descending = c === sorted ? !desc : c.classes === 'number'
    const sortBy = () => change({ sort: c.label, desc: descending ? '1' : '', page: '' })
    const order = desc ? 'descending' : 'ascending'
    return heading(c, sorts(c) ? button(c.label, sortBy) : c.label, c === sorted ? order : undefined)
  })
  /** @param {string} label @param {number} to */
  const turn = (label, to) =>
    h('button.small', { disabled: to < 1 || to > pages, onclick: () => change({ page: String(to) }) }, label)
  const nothing = total > 0 ? emptyState('search', `No matching ${noun}`, 'Change or clear the filter.') : empty

  return card(
    cardBar(h('input', {
      type: 'search', value: filter, placeholder: `Filter ${noun}`, 'aria-label': `Filter ${noun}`,
      oninput: (event) => change({ filter: event.target.value, page: '' }),
    }), h('div.row.push', {}, tools)),
    shown.length > 0 ? table(noun, shown, columns, headings) : nothing,
    pages > 1 && cardBar(muted(`${integer(matching)} ${noun} · page ${current} of ${pages}`),
      h('div.row.push', {}, turn('Previous', current - 1), turn('Next', current + 1))))
}

/** A button that switches a URL parameter. @param {Page} page @param {string} name @param {string} label */
export const paramToggle = (page, name, label) => toggle(label, Boolean(page.params[name]), () => {
  page.set({ [name]: page.params[name] ? '' : '1' })
  page.reload()
})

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
