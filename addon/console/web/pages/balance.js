// The plan for balancing: what would move, why, and how the brokers end up.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { bytes, integer, plural } from '../lib/format.js'
import { numeric, table } from '../ui/table.js'
import { backLink, badge, card, cardBar, emptyState, link, muted, notice, pageHeader, row, stateBadge, stats } from '../ui/widgets.js'

/** @import { BalancePlan, BrokerShare, PlannedLoad } from '../types.js' */

/** A plan reads the size of every replica. */
const INTERVAL_MS = 10_000

/** @type {Record<string, string>} */
const REASONS = {
  gone: 'Its broker is gone',
  rack: 'Two replicas share a rack',
  disk: 'Its disk is filling up',
  load: 'Its broker holds more than another',
  leader: 'Its leader leads more than another',
}

/** @param {import('../lib/page.js').Page} page */
export default (page) => page.show({
  load: () => api('GET /console/balance'),
  intervalMs: INTERVAL_MS,
  header: () => pageHeader('Balancing', backLink('/brokers', 'Brokers')),
  body: (plan) => [
    stats({
      'Automatic balancing': plan.automatic ? 'On' : 'Off',
      Moving: plural(plan.moving, 'partition'),
      'To move': plural(plan.partitions, 'partition'),
      'To copy': bytes(plan.bytes),
    }),
    plan.waiting !== '' && notice('warn', `Waiting: ${plan.waiting}.`),
    plan.obstacles.map((obstacle) => notice('warn', `Cannot move ${obstacle}.`)),
    plan.warnings.map((warning) => notice('warn', `${warning}.`)),
    !plan.automatic && plan.partitions > 0 &&
      notice('neutral', 'To carry out this plan, run sluice cluster balance, or set sluice.balance.enable=true.'),
    card(cardBar(h('h2', {}, 'Brokers'), muted('before and after the plan')), table('Brokers', plan.brokers, [
      { label: 'Broker', value: (b) => b.id },
      { label: 'State', cell: (b) => row(stateBadge(b.state), b.cordoned && badge('warn', 'cordoned')) },
      { label: 'Rack', value: (b) => b.rack },
      change('Replicas', (share) => integer(share.replicas)),
      change('Preferred leaders', (share) => integer(share.leaders)),
      change('Size', (share) => bytes(share.bytes)),
      change('Fullest disk', (share) => share.disk < 0 ? '–' : `${share.disk}%`),
    ])),
    movesCard(plan),
  ],
})

/** A column of values that the plan may change. @param {string} label @param {(share: BrokerShare) => string} text */
const change = (label, text) => ({
  label,
  /** @param {PlannedLoad} broker */
  cell: ({ before, after }) => text(before) === text(after) ? text(before) : `${text(before)} → ${text(after)}`,
})

/** @param {BalancePlan} plan */
const movesCard = ({ moves, partitions, waiting, obstacles }) => moves.length === 0
  ? waiting === '' && obstacles.length === 0 && card(emptyState('broker', 'Nothing to move', 'The brokers are within the tolerance.'))
  : card(
    cardBar(h('h2', {}, 'Moves'), partitions > moves.length && muted(`the first ${moves.length} of ${integer(partitions)}`)),
    table('Moves', moves, [
      { label: 'Topic', cell: (m) => link('topic', m.topic) },
      { label: 'Partition', value: (m) => m.partition },
      { label: 'From', value: ({ transfer, before }) => transfer ? `${transfer.broker}:${transfer.from}` : before.join(', ') },
      { label: 'To', value: ({ transfer, after }) => transfer ? `${transfer.broker}:${transfer.to}` : after.join(', ') },
      numeric('Copies', (m) => m.bytes, bytes),
      { label: 'Why', value: (m) => REASONS[m.reason] ?? m.reason },
    ]))
