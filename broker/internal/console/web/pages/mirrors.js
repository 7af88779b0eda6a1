// The mirrors, with their lags and failures.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, plural, sentence } from '../lib/format.js'
import { numeric, table } from '../ui/table.js'
import { badge, card, cardBar, emptyState, findings, link, muted, notice, pageHeader, row, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { MirrorSummary } from '../types.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Mirrors', 'A mirror copies the topics of another cluster with their offsets. They are read-only until it stops.'),
  load: () => api('GET /console/mirrors'),
  body: ({ mirrors, unreachable }) => [
    unreachableNotice(unreachable),
    mirrors.length === 0 && card(emptyState('copy', 'No mirrors', 'Create one with sluice mirror create.')),
    ...mirrors.flatMap(mirror),
  ],
})

const AT_REST = new Set(['starting', 'paused', 'stopping', 'stopped'])

/** @param {string} state */
const mirrorBadge = (state) => badge(state === 'running' ? 'good' : AT_REST.has(state) ? 'neutral' : 'bad', state)

/** @param {MirrorSummary} m */
const mirror = (m) => [
  card(cardBar(h('h2', {}, m.name), mirrorBadge(m.state), muted(`From ${m.source.join(', ')}, with the offsets of ${plural(m.groups, 'group')}`)),
    table(`Topics of ${m.name}`, m.topics, [
      { label: 'Topic', cell: (t) => link('topic', t.name) },
      { label: 'State', cell: (t) => row(t.states.map(mirrorBadge)) },
      numeric('Partitions', (t) => t.partitions),
      numeric('Lag', (t) => t.lag),
      numeric('Behind', (t) => t.lag_ms, duration),
    ])),
  ...m.notes.map((note) => notice('info', sentence(note))),
  m.failures.length > 0 && findings(`Failures of ${m.name}`,
    m.failures.map((f) => ({ tone: 'bad', problem: `${f.subject}: ${f.detail}`, advice: sentence(f.next_step) }))),
]
