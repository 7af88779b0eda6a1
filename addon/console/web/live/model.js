// Derives rates, movements and events from successive frames. It does not touch the DOM.

import { duration, plural } from '../lib/format.js'

/** @import { Frame, Group, Partition } from '../types.js' */
/** @typedef {{ timeMs: number, tone: import('../ui/widgets.js').Tone, text: string }} ClusterEvent */
/**
 * Records that moved between two frames. The actor is a client ID, a follower or a group.
 * @typedef {{ kind: 'produce' | 'append' | 'copy' | 'consume', actor: string, partition: string, records: number }} Move
 */
/**
 * @typedef {object} Model
 * @property {Frame} frame
 * @property {Move[]} moves since the previous frame
 * @property {{ seconds: number, moves: Move[] }[]} history of the last frames, for rates
 * @property {ClusterEvent[]} events newest first
 */

const MAX_EVENTS = 40
const RATE_FRAMES = 6

/** @param {{ topic: string, partition: number }} p */
export const partitionName = ({ topic, partition }) => `${topic}-${partition}`

/** @param {Frame} frame */
export const partitionsOf = (frame) => new Map(frame.topics.flatMap((t) =>
  t.partitions.map((p) => [partitionName({ topic: t.name, partition: p.index }), p])))

/** @param {Model | undefined} model @param {Frame} frame @returns {Model} */
export function advance(model, frame) {
  if (!model) return { frame, moves: [], history: [], events: [] }
  const moves = [...movesBetween(model.frame, frame)].filter((m) => m.records > 0)
  const events = [...eventsBetween(model.frame, frame)].map(([tone, text]) => ({ timeMs: frame.time_ms, tone, text }))
  return {
    frame,
    moves,
    history: [...model.history, { seconds: (frame.time_ms - model.frame.time_ms) / 1000, moves }].slice(-RATE_FRAMES),
    events: [...events, ...model.events].slice(0, MAX_EVENTS),
  }
}

/** Records per second. @param {Model} model @param {Move['kind']} kind @param {string} [actor] */
export function rate({ history }, kind, actor) {
  const moves = history.flatMap((h) => h.moves).filter((m) => m.kind === kind && m.actor === (actor ?? m.actor))
  const seconds = history.reduce((total, h) => total + h.seconds, 0)
  return seconds > 0 ? moves.reduce((total, m) => total + m.records, 0) / seconds : 0
}

/** How far an offset advanced; 0 if it was unknown. @param {string | undefined} from @param {string} to */
const gain = (from, to) => from === undefined || from === '-1' ? 0 : Number(BigInt(to) - BigInt(from))

/** @param {Frame} before @param {Frame} now @returns {Generator<Move>} */
function* movesBetween(before, now) {
  const partitions = partitionsOf(before)
  const flowKey = (/** @type {Frame['flows'][number]} */ f) => `${f.broker} ${partitionName(f)} ${f.client_id}`
  const counts = new Map(before.flows.map((f) => [flowKey(f), f.records]))
  for (const f of now.flows.filter((f) => partitions.has(partitionName(f)))) {
    yield { kind: 'produce', actor: f.client_id, partition: partitionName(f), records: f.records - (counts.get(flowKey(f)) ?? 0) }
  }
  for (const [partition, p] of partitionsOf(now)) {
    for (const { broker, end } of p.replicas) {
      const records = gain(partitions.get(partition)?.replicas.find((r) => r.broker === broker)?.end, end)
      yield { kind: broker === p.leader ? 'append' : 'copy', actor: String(broker), partition, records }
    }
  }
  for (const g of now.groups) {
    const offsets = new Map(before.groups.find((old) => old.name === g.name)?.offsets.map((o) => [partitionName(o), o.committed]))
    for (const o of g.offsets) {
      yield { kind: 'consume', actor: g.name, partition: partitionName(o), records: gain(offsets.get(partitionName(o)), o.committed) }
    }
  }
}

/** @typedef {Generator<[ClusterEvent['tone'], string]>} Events */

/** @param {Frame} before @param {Frame} now @returns {Events} */
function* eventsBetween(before, now) {
  for (const b of now.brokers) {
    const old = before.brokers.find(({ id }) => id === b.id)
    if (b.state !== old?.state) yield [b.state === 'up' ? 'good' : 'bad', `Broker ${b.id} is ${b.state}`]
    if (b.controller && !old?.controller) yield ['info', `Node ${b.id} is now the active controller`]
  }
  const partitions = partitionsOf(before)
  for (const [name, p] of partitionsOf(now)) yield* partitionEvents(name, partitions.get(name) ?? p, p)
  for (const g of now.groups) yield* groupEvents(before.groups.find((old) => old.name === g.name) ?? g, g)
  for (const [client, ms] of new Map(now.throttles.map((t) => [t.client_id, t.ms]))) {
    if (!before.throttles.some((t) => t.client_id === client)) yield ['warn', `${client} is throttled for ${duration(ms)}`]
  }
}

/** @param {string} name @param {Partition} before @param {Partition} now @returns {Events} */
function* partitionEvents(name, before, now) {
  if (now.leader !== before.leader) {
    yield now.leader < 0 ? ['bad', `${name} has no leader`] : ['info', `${name} elected broker ${now.leader} as leader`]
  }
  for (const { broker, in_sync } of now.replicas) {
    if (in_sync === before.replicas.some((r) => r.broker === broker && r.in_sync)) continue
    yield in_sync ? ['good', `Broker ${broker} joined the ISR of ${name}`] : ['warn', `Broker ${broker} left the ISR of ${name}`]
  }
}

/** @param {Group} before @param {Group} now @returns {Events} */
function* groupEvents(before, now) {
  const settled = (/** @type {Group} */ g) => g.state === 'Stable' || g.state === 'Empty'
  if (!settled(now)) {
    if (settled(before)) yield ['warn', `${now.name} is rebalancing`]
  } else if (!settled(before) || JSON.stringify(now.members) !== JSON.stringify(before.members)) {
    yield ['violet', `${now.name} rebalanced to ${plural(now.members.length, 'member')}`]
  }
}
