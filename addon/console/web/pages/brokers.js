// The brokers, the partitions that move between them, and the metadata quorum.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { bytes, integer, plural, sum } from '../lib/format.js'
import { brokerState, loadNodes, nodeButtons } from '../ui/nodes.js'
import { actions, numeric, table } from '../ui/table.js'
import { badge, card, cardBar, href, link, muted, notice, pageHeader, row, stateBadge, stats } from '../ui/widgets.js'

/** @param {import('../lib/page.js').Page} page */
export default (page) => page.show({
  load: () => Promise.all([api('GET /console/cluster'), loadNodes(page)]),
  header: (loaded) => pageHeader('Brokers', `Cluster ${loaded?.[0].id ?? ''}`, h('a', { href: href('/balance') }, 'Balancing →')),
  body: ([{ brokers, quorum, quorum_pending, reassignments }, nodes]) => [
    stats({
      'Brokers up': `${brokers.filter((b) => b.state === 'up').length} of ${brokers.length}`,
      Replicas: integer(sum(brokers, (b) => b.replicas)),
      'Total size': bytes(Number(sum(brokers, (b) => b.bytes))),
    }),
    card(table('Brokers', brokers, [
      { label: 'Broker', cell: (b) => h('a', { href: href('/broker', { name: b.id }) }, `Broker ${b.id}`) },
      { label: 'State', cell: (b) => row(stateBadge(brokerState(b, nodes)), b.controller && badge('info', 'controller')) },
      { label: 'Listeners', classes: 'mono', cell: (b) => b.listeners.map((l) => h('div', {}, l)) },
      { label: 'Rack', value: (b) => b.rack },
      numeric('Leaders', (b) => b.leaders),
      numeric('Replicas', (b) => b.replicas),
      numeric('Size', (b) => b.bytes, bytes),
      actions((b) => nodeButtons(page, nodes.get(b.id))),
    ])),
    reassignments.length > 0 && reassignmentCard(reassignments),
    quorum && quorumCard(quorum),
    !quorum && (quorum_pending
      ? notice('neutral', 'Waiting for the active controller…')
      : notice('bad', 'No active controller responds. A majority of the controllers must be running.')),
  ],
})

const MAX_REASSIGNMENTS = 50

/** @param {import('../types.js').Reassignment[]} moves */
const reassignmentCard = (moves) => card(
  cardBar(h('h2', {}, 'Reassignments'),
    muted(`${plural(moves.length, 'partition')} · ${bytes(Number(sum(moves, (m) => m.bytes - m.copied_bytes)))} left to copy`)),
  table('Reassignments', moves.slice(0, MAX_REASSIGNMENTS), [
    { label: 'Topic', cell: (m) => link('topic', m.topic) },
    { label: 'Partition', value: (m) => m.partition },
    {
      label: 'Replicas',
      cell: ({ replicas, adding, removing }) => row(replicas.map((id) => {
        if (adding.includes(id)) return badge('info', `${id} adding`)
        return removing.includes(id) ? badge('warn', `${id} removing`) : badge('neutral', id)
      })),
    },
    {
      label: 'Copied',
      cell: (m) => row(h('progress', { max: m.bytes || 1, value: m.copied_bytes, 'aria-label': 'Copied' }), `${bytes(m.copied_bytes)} of ${bytes(m.bytes)}`),
    },
  ]))

/** @param {import('../types.js').Quorum} quorum */
const quorumCard = ({ epoch, high_watermark, members }) => card(
  cardBar(h('h2', {}, 'Metadata quorum'), muted(`epoch ${epoch} · high watermark ${integer(high_watermark)}`)),
  table('Quorum', members, [
    { label: 'Node', value: (m) => m.id },
    { label: 'Role', cell: (m) => badge(m.role === 'leader' ? 'info' : 'neutral', m.role) },
    numeric('Log end offset', (m) => m.end),
    numeric('Lag', (m) => m.lag),
  ]))
