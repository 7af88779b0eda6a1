// The elements of the live view: producers, a grid of replicas, and groups. All text is here.
// The painter draws on top, and finds its positions by the data-anchor attributes.

import { h } from '../lib/dom.js'
import { decimal, integer, plural, timestamp, totalLag } from '../lib/format.js'
import { brokerState, nodeButtons } from '../ui/nodes.js'
import { badge, card, cardBar, emptyState, link, muted, row, stateBadge } from '../ui/widgets.js'
import { partitionName, rate } from './model.js'

/** @import { Page } from '../lib/page.js' */
/** @import { BrokerStatus, Group, Partition, Topic } from '../types.js' */
/** @import { Sample } from './feed.js' */

const MAX_ROWS = 32
const MAX_PRODUCERS = 8
/** Topics in which a group has this lag are drawn first. Every busy group has some. */
const NOTABLE_LAG = 100n
/** How long the latest event stays below the picture. */
const NEWS_MS = 8000

/** @param {Page} page @param {Sample} sample @param {boolean} [isFresh] */
export function stage(page, sample, isFresh = true) {
  const { brokers, groups, flows } = sample.frame
  /** @param {Topic} topic */
  const lags = ({ name }) => Number(groups.some((g) => totalLag(g.offsets.filter((o) => o.topic === name)) >= NOTABLE_LAG))
  const topics = sample.frame.topics.toSorted((a, b) => lags(b) - lags(a) || b.partition_count - a.partition_count)
  /** Ordering clients as their topics keeps wires from crossing. @param {string | undefined} topic */
  const position = (topic) => topics.findIndex((t) => t.name === topic)
  const ordered = flows.toSorted((a, b) => position(a.topic) - position(b.topic) || a.client_id.localeCompare(b.client_id))
  const producers = [...new Set(ordered.map((f) => f.client_id))]
  const readers = groups.toSorted((a, b) => position(a.offsets[0]?.topic) - position(b.offsets[0]?.topic))
  const latest = sample.events.find((e) => sample.frame.time_ms - e.timeMs < NEWS_MS)
  return card(
    h('div.stage-frame', {}, h('div.stage', {},
      side('Producers', 'No recent writes', producers.slice(0, MAX_PRODUCERS).map((id) => producerCard(sample, id)),
        producers.length - MAX_PRODUCERS),
      h('div.grid', {},
        h('div.lane', {}, h('span'), brokers.map((b) => brokerCard(page, sample, b, isFresh))),
        topics.map((t) => topicLanes(t, brokers, Math.floor(MAX_ROWS / topics.length))),
        topics.length === 0 && brokers.some((b) => b.state === 'up') && emptyState('topic', 'No topics to show',
          ['Produce a record and watch it arrive, or run ', h('code', {}, 'sluice demo'), ' for sample traffic.'])),
      side('Consumers', 'No groups', readers.map((g) => groupCard(sample, g))),
      h('canvas', { 'aria-hidden': 'true' }))),
    cardBar(Object.entries({
      info: 'Leader’s log', good: 'Follower’s copy', warn: 'Not committed', watermark: 'High watermark', 'violet.pointer': 'Group offset',
    }).map(([classes, label]) => h(`span.legend.${classes}`, {}, label)),
    h('div.push.latest', { role: 'status' }, latest && badge(latest.tone, latest.text))))
}

/** @param {string} title @param {string} none @param {HTMLElement[]} cards @param {number} [omitted] */
const side = (title, none, cards, omitted = 0) => h('section.side', {}, h('h2', {}, title),
  h('div', {}, cards.length > 0 ? cards : h('div.actor.absent', {}, none), omitted > 0 && muted(`and ${omitted} more`)))

/** @param {Sample} sample @param {string[]} clients */
const throttleBadge = ({ frame }, clients) => frame.throttles.some((t) => clients.includes(t.client_id)) && badge('warn', 'throttled')

/** @param {Sample} sample @param {string} id */
const producerCard = (sample, id) => h('div.actor', { 'data-anchor': `producer ${id}` },
  h('strong', { title: id }, id || 'No client ID'),
  muted(`${decimal(rate(sample, 'produce', id))} records/s`),
  throttleBadge(sample, [id]))

/** @param {Sample} sample @param {Group} group */
const groupCard = (sample, { name, type, state, members, lag }) => h('div.actor', { 'data-anchor': `group ${name}` },
  h('strong', {}, link('group', name)),
  muted(`${type} · ${plural(members.length, 'member')}`),
  row(badge('violet', `lag ${integer(lag)}`), state !== 'Stable' && stateBadge(state)),
  throttleBadge(sample, members.map((m) => m.client_id)))

/** @param {Page} page @param {Sample} sample @param {BrokerStatus} broker @param {boolean} isFresh */
const brokerCard = (page, { nodes }, broker, isFresh) => h('div.broker', { role: 'group', 'aria-label': `Broker ${broker.id}` },
  row(h('strong', {}, `Broker ${broker.id}`), stateBadge(isFresh ? brokerState(broker, nodes) : 'unknown'), broker.controller && h('small.muted', {}, 'controller')),
  nodes.size > 0 && row(nodeButtons(page, nodes.get(broker.id))))

/** @param {Topic} topic @param {BrokerStatus[]} brokers @param {number} limit */
const topicLanes = ({ name, partitions }, brokers, limit) => h('div.topic', {},
  row(link('topic', name), partitions.length > limit && muted(`first ${limit} of ${partitions.length} partitions`)),
  partitions.slice(0, limit).map((p) => {
    const id = partitionName({ topic: name, partition: p.index })
    return h('div.lane', { 'data-anchor': `lane ${id}` },
      h('span.index', { title: `Partition ${p.index}` }, p.index), brokers.map((b) => replicaCell(id, p, b.id)))
  }))

/** @param {string} id @param {Partition} partition @param {number} broker */
function replicaCell(id, { leader, replicas }, broker) {
  const replica = replicas.find((r) => r.broker === broker)
  if (!replica) return h('div')
  let role = replica.in_sync ? 'follower' : 'out of sync'
  if (broker === leader) role = 'leader'
  if (replica.end === '-1') role = 'offline'
  return h('div.replica', { 'data-role': role, 'data-key': role, role: 'group', 'aria-label': `${id} on broker ${broker}` },
    h('span', {}, role), h('span.number', { title: 'Log end offset' }, integer(replica.end)),
    h('div.log', { 'data-anchor': `log ${id} ${broker}` }))
}

/** @param {Sample} sample */
export const eventLog = ({ events }) => card(
  cardBar(h('h2', {}, 'Events')),
  h('div.events', { role: 'group', 'aria-label': 'Events', tabindex: 0 },
    events.map((e) => h(`p.${e.tone}`, {}, h('code.muted', {}, timestamp(e.timeMs, { date: false, milliseconds: false })), e.text)),
    events.length === 0 && muted('Elections, ISR changes, rebalances and throttling appear here as they happen.')))
