// Samples the cluster for the live view.

import { api } from '../lib/api.js'
import { loadNodes } from '../ui/nodes.js'
import { advance } from './model.js'

/** @typedef {import('./model.js').Model & { nodes: import('../ui/nodes.js').Nodes }} Sample */

export const SAMPLE_MS = 700

/** Every so many samples the node looks for busy topics and their groups, which costs more. */
const DISCOVER_EVERY = 8

/**
 * Returns a function that takes the next sample.
 * @param {import('../lib/page.js').Page} page
 * @param {string[]} topics empty for the busiest ones
 * @param {string[]} [groups] by default those that read the topics
 */
export function feed(page, topics, groups) {
  /** @type {import('./model.js').Model | undefined} */
  let model
  let samples = 0
  /** @returns {Promise<Sample>} */
  return async () => {
    // The first sample only starts the brokers' counters, so the second discovers again.
    const discover = !groups && (!model?.frame.topics.length || samples++ % DISCOVER_EVERY === 0)
    const query = {
      discover,
      topic: discover || topics.length > 0 ? topics : model?.frame.topics.map((t) => t.name),
      group: groups ?? model?.frame.groups.map((g) => g.name),
    }
    const nodes = await loadNodes(page)
    const frame = await api('GET /console/live', { query }).catch((error) => outage(nodes) ?? Promise.reject(error))
    model = advance(model, frame)
    return { ...model, nodes }
  }
}

/**
 * If the controls took most nodes down, returns a frame that still has the buttons to restore them.
 * @param {import('../ui/nodes.js').Nodes} nodes
 * @returns {import('../types.js').Frame | undefined}
 */
function outage(nodes) {
  const down = [...nodes.values()].filter((n) => !n.running || n.isolated).length
  if (down === 0 || 2 * down < nodes.size) return undefined
  const brokers = [...nodes.keys()].map((id) => ({ id, state: 'unreachable', controller: false }))
  return { time_ms: Date.now(), brokers, topics: [], groups: [], flows: [], throttles: [] }
}
