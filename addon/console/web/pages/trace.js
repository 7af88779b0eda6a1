// A live trace of requests and responses.

import { Outage, apiURL, messageOf, retryPause, send, unreachable } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, timestamp } from '../lib/format.js'
import { parseJSON } from '../records/json.js'
import { jsonTree } from '../records/tree.js'
import { drawer } from '../ui/dialog.js'
import { field, onSubmit, parseNames } from '../ui/form.js'
import { opener, table } from '../ui/table.js'
import { badge, card, cardBar, emptyState, muted, notice, pageHeader, row, toggle } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @typedef {import('../types.js').Routes['GET /trace'] & { source: string }} Entry */

const MAX_ENTRIES = 100
const REDRAW_MS = 400

/** @type {import('../ui/form.js').Field[]} */
const FILTERS = [
  { name: 'api', label: 'API', type: 'search', placeholder: 'Produce, Fetch' },
  { name: 'topic', label: 'Topic', type: 'search' },
  { name: 'group', label: 'Group', type: 'search' },
  { name: 'client_id', label: 'Client ID', type: 'search' },
  { name: 'errors', label: 'Show', options: { '': 'All requests', true: 'Errors only' } },
]

/** @param {Page} page */
export default function (page) {
  /** @type {Entry[]} */
  let entries = []
  let stream = new AbortController()
  let paused = false
  let problem = ''

  async function connect() {
    stream.abort()
    stream = new AbortController()
    if (paused) problem = ''
    page.redraw()
    if (paused || document.hidden) return
    const signal = AbortSignal.any([stream.signal, page.signal])
    const query = Object.fromEntries(FILTERS.map(({ name }) => [name, page.params[name]]))
    const timer = setInterval(() => page.redraw(), REDRAW_MS)
    const url = apiURL('/trace', { ...query, api: parseNames(query.api), bodies: true })
    while (!signal.aborted) {
      try {
        await follow(url, signal)
        problem = 'The node has ended the trace.'
      } catch (error) {
        if (!signal.aborted) problem = messageOf(error)
        if (!(error instanceof Outage)) break
      }
      await retryPause()
    }
    clearInterval(timer)
    page.redraw()
  }
  /** @param {string} url @param {AbortSignal} signal */
  async function follow(url, signal) {
    const response = await send('GET', url, { signal })
    problem = ''
    for await (const source of events(response)) entries = [{ ...JSON.parse(source), source }, ...entries.slice(0, MAX_ENTRIES - 1)]
  }
  const onsubmit = onSubmit((values) => {
    entries = []
    page.set(values)
    connect()
  })
  const togglePause = () => {
    paused = !paused
    connect()
  }

  page.render(() => [
    pageHeader('Trace', 'Requests and responses as they happen, newest first.', toggle('Pause', paused, togglePause)),
    problem && notice('bad', problem),
    card(
      h('form.card-bar.row.filters', { onsubmit }, FILTERS.map((f) => field({ ...f, value: page.params[f.name] })), h('button', {}, 'Apply')),
      entries.length > 0
        ? entryTable(page, entries)
        : !problem && emptyState('trace', 'Waiting for requests', 'Requests that match the filter appear here.'),
      entries.some((e) => e.dropped) && cardBar(muted('Some requests were skipped. Narrow the filter to see them all.'))),
  ])
  document.addEventListener('visibilitychange', connect, { signal: page.signal })
  return connect()
}

/**
 * Yields the data of server-sent events. EventSource would hide why a request was refused.
 * @param {Response} response
 */
async function* events({ body }) {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let partial = ''
  for (let chunk; (chunk = await reader?.read().catch(unreachable)) && !chunk.done;) {
    const blocks = (partial + chunk.value).split('\n\n')
    partial = blocks.pop() ?? ''
    yield* blocks.filter((b) => b.startsWith('data: ')).map((b) => b.slice('data: '.length))
  }
}

/** @param {Page} page @param {Entry[]} entries */
const entryTable = (page, entries) => table('Requests', entries, [
  { label: 'Time', value: (e) => timestamp(e.time_ms, { date: false }), classes: 'mono' },
  { label: 'Node', value: (e) => e.node },
  { label: 'API', cell: (e) => [e.api, muted(` v${e.version}`)] },
  { label: 'Client ID', value: (e) => e.client_id ?? '', classes: 'narrow' },
  { label: 'Resources', value: (e) => [...e.groups ?? [], ...e.topics ?? []].join(', '), classes: 'fill' },
  { label: 'Result', cell: result },
  { label: 'Duration', value: (e) => duration(e.duration_us / 1000), classes: 'number' },
  opener('Details', (e) => drawer(page, `${e.api} v${e.version}`, jsonView(e.source))),
])

/** @param {Entry} e */
function result(e) {
  const problems = e.outcome === 'closed' ? ['connection closed'] : e.errors ?? []
  return row(problems.length > 0 ? problems.map((text) => badge('bad', text)) : badge('good', 'ok'),
    Boolean(e.throttle_ms) && badge('warn', `throttled ${duration(e.throttle_ms ?? 0)}`),
    Boolean(e.fault) && badge('violet', `fault ${e.fault}`))
}

/** @param {string} json */
function jsonView(json) {
  const root = parseJSON(json)
  return root && jsonTree(json, root)
}
