// Connected clients, summed over all brokers.

import { api } from '../lib/api.js'
import { bytes, decimal, duration, integer, sum } from '../lib/format.js'
import { list, numeric, paramToggle } from '../ui/table.js'
import { badge, currentTab, emptyState, pageHeader, row, stats, tabs, unreachableNotice } from '../ui/widgets.js'

/** @param {import('../types.js').Client} c */
const isInternal = (c) => c.client_id === 'sluice-console' || c.software === 'sluice 1'

const TABS = { connections: 'Connections', metrics: 'Metrics' }

/** @typedef {import('../types.js').Push} Push */

/**
 * A column for a figure that not every client reports.
 * @param {string} label @param {(figures: Push['figures']) => number} value @param {(n: number) => string} format
 * @returns {import('../ui/table.js').Column<Push>}
 */
const figure = (label, value, format) => ({
  label,
  classes: 'number',
  value: (p) => Number.isFinite(value(p.figures)) ? BigInt(Math.round(value(p.figures) * 1000)) : -1n,
  cell: (p) => Number.isFinite(value(p.figures)) ? format(value(p.figures)) : '–',
})

/** @param {number} n */
const perSecond = (n) => `${decimal(n)}/s`

/** @param {number} ratio */
const percent = (ratio) => `${integer(Math.round(100 * ratio))}%`

/** @param {import('../lib/page.js').Page} page @param {Push[]} pushes */
const metrics = (page, pushes) => list(page, pushes, {
  noun: 'clients',
  empty: emptyState('client', 'No client pushes metrics',
    'Subscribe with: sluice kafka-client-metrics --bootstrap-server HOST:PORT --alter --name all --metrics "*" --interval 10000'),
  columns: [
    { label: 'Client ID', value: (p) => p.client_id },
    { label: 'Host', value: (p) => p.host },
    figure('Latency', (f) => f.latency_ms, duration),
    figure('Max latency', (f) => f.max_latency_ms, duration),
    figure('Retries', (f) => f.retries_per_second, perSecond),
    figure('Errors', (f) => f.errors_per_second, perSecond),
    figure('Queued for', (f) => f.queue_ms, duration),
    figure('Buffer used', (f) => 1 - f.buffer_free_bytes / f.buffer_bytes, percent),
    figure('Max poll gap', (f) => f.max_poll_gap_ms, duration),
    figure('Idle in poll', (f) => f.poll_idle_ratio, percent),
    numeric('Age', (p) => Math.max(0, Date.now() - p.pushed_ms), duration),
  ],
})

/** @param {import('../lib/page.js').Page} page */
export default (page) => page.show({
  header: () => pageHeader('Clients', 'Open connections to all brokers, and the metrics that clients push.'),
  load: () => api('GET /console/clients'),
  body({ clients, pushes, unreachable }) {
    const shown = clients.filter((c) => page.params.internal || !isInternal(c))
    return [
      unreachableNotice(unreachable),
      stats({
        Clients: integer(shown.length),
        Connections: integer(sum(shown, (c) => c.connections)),
        Throttled: integer(shown.filter((c) => c.throttled).length),
      }),
      tabs(page, TABS),
      currentTab(page, TABS) === 'metrics' ? metrics(page, pushes) : list(page, shown, {
        noun: 'clients',
        tools: paramToggle(page, 'internal', 'Show internal'),
        empty: emptyState('client', 'No clients connected', 'The Brokers page lists the addresses to connect to.'),
        columns: [
          { label: 'Client ID', value: (c) => c.client_id, cell: (c) => row(c.client_id || '–', c.throttled && badge('warn', 'throttled')) },
          { label: 'Software', value: (c) => c.software },
          { label: 'Principal', value: (c) => c.principal },
          { label: 'Host', value: (c) => c.host },
          { label: 'Listener', value: (c) => c.listener },
          numeric('Connections', (c) => c.connections),
          numeric('Sent', (c) => c.bytes_in, bytes),
          numeric('Received', (c) => c.bytes_out, bytes),
          numeric('Age', (c) => Date.now() - c.since_ms, duration),
        ],
      }),
    ]
  },
})
