// Confirmations that say what a deletion affects.

import { api, messageOf } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { bytes, integer, plural } from '../lib/format.js'
import { ask, toast } from './dialog.js'
import { button, notice, unreachableNotice } from './widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Dependents, Topic } from '../types.js' */

/** From either size on, the user must type the name of what is deleted. */
const LARGE_RECORDS = 10_000n
const LARGE_BYTES = 100 << 20
const MAX_LISTED = 8

/** @param {string | bigint} records */
export const isLarge = (records) => BigInt(records) >= LARGE_RECORDS

/**
 * A button that deletes a topic or its records, after showing what depends on them.
 * @param {Page} page @param {string} name
 * @param {object} deletion
 * @param {string} deletion.verb @param {string} deletion.title @param {string} deletion.text
 * @param {() => Promise<void>} [deletion.check] fails if the deletion would
 * @param {(shown: Topic) => Promise<string>} deletion.submit
 */
export const topicDeletion = (page, name, { text, check, submit, ...deletion }) => button(deletion.verb, async () => {
  const query = { topic: name }
  const loaded = await Promise.all([api('GET /console/topic', { query }), api('GET /console/topic/dependents', { query }), check?.()])
    .catch((error) => toast('bad', messageOf(error)))
  if (!loaded) return
  const [topic, dependents] = loaded
  // A broker that does not respond may hold more than the page knows of.
  const large = isLarge(topic.records) || topic.bytes >= LARGE_BYTES || topic.partitions.some((p) => p.high_watermark === '-1')
  ask(page, {
    ...deletion,
    text: `The topic with the ID ${topic.id} holds at most ${plural(topic.records, 'record')} (${bytes(topic.bytes)}). ${text}`,
    details: [dependentList(dependents), unreachableNotice(dependents.unreachable)],
    danger: true,
    submit: () => submit(topic),
    typed: large ? topic.name : undefined,
  })
}, 'danger')

/** @param {Dependents} dependents */
function dependentList({ groups, queues, dead_letters }) {
  const lines = [
    ...queues.map((name) => ['The queue ', h('strong', {}, name), ' takes its records from it.']),
    ...dead_letters.map((name) => ['The queue ', h('strong', {}, name), ' keeps its dead letters in it.']),
    ...groups.map(({ name, members, lag }) => ['The group ', h('strong', {}, name), ` reads it: ${plural(members, 'member')}, lag ${integer(lag)}.`]),
  ]
  if (lines.length === 0) return notice('neutral', 'No group or queue that you may see uses this topic.')
  return h('ul.notice.warn', {}, lines.slice(0, MAX_LISTED).map((line) => h('li', {}, line)),
    lines.length > MAX_LISTED && h('li', {}, `And ${integer(lines.length - MAX_LISTED)} more.`))
}
