// The test controls of nodes that share one process.

import { api } from '../lib/api.js'
import { ask, attempt } from './dialog.js'
import { button, toggle } from './widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { BrokerStatus, Routes } from '../types.js' */
/** @typedef {Routes['GET /nodes']['nodes'][number]} NodeState */
/** @typedef {Map<number, NodeState>} Nodes */

export const SLOW_FOLLOWER_MS = 2000

/** Returns the nodes that can be controlled, by ID. @param {Page} page @returns {Promise<Nodes>} */
export async function loadNodes(page) {
  const nodes = page.settings.controls ? (await api('GET /nodes')).nodes : []
  return new Map(nodes.length > 1 ? nodes.map((n) => [n.id, n]) : [])
}

/** @param {BrokerStatus} broker @param {Nodes} nodes */
export function brokerState({ id, state }, nodes) {
  const node = nodes.get(id)
  if (node && !node.running) return node.starting ? 'starting' : 'stopped'
  if (node?.isolated) return 'isolated'
  return node?.follower_delay_ms && state === 'up' ? 'slow' : state
}

/** @param {Page} page @param {NodeState | undefined} node */
export function nodeButtons(page, node) {
  if (!node) return []
  const path = { id: node.id }
  if (!node.running && !node.starting) return [button('Start', () => attempt(page, () => api('POST /nodes/{id}/start', { path })), 'small.primary')]
  if (node.isolated) return [button('Reconnect', () => attempt(page, () => api('POST /nodes/{id}/heal', { path })), 'small.primary')]
  const slow = Boolean(node.follower_delay_ms)
  const body = { delay_ms: slow ? 0 : SLOW_FOLLOWER_MS }
  /** @param {string} verb @param {string} state @param {string} text @param {keyof Routes} route */
  const disrupt = (verb, state, text, route) => button(verb, () => ask(page, {
    title: `${verb} broker ${node.id}?`, text, verb, danger: true,
    submit: () => api(route, { path }).then(() => `Broker ${node.id} is ${state}.`),
  }), 'small')
  return [
    toggle('Slow', slow, () => attempt(page, () => api('POST /nodes/{id}/slow', { path, body })), 'small'),
    disrupt('Isolate', 'isolated', 'It loses contact with the other nodes until you reconnect it.', 'POST /nodes/{id}/isolate'),
    disrupt('Stop', 'stopped', 'Its partitions elect new leaders. It keeps its data, and you can start it again.', 'POST /nodes/{id}/stop'),
  ]
}
