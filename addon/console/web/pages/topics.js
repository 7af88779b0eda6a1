// The list of topics.

import { api } from '../lib/api.js'
import { bytes, integer } from '../lib/format.js'
import { ask } from '../ui/dialog.js'
import { PARTITIONS_INPUT, REPLICAS_INPUT, optionalNumber, parsePairs } from '../ui/form.js'
import { list, numeric, pageQuery, paramToggle } from '../ui/table.js'
import { addButton, badge, concealed, emptyState, link, pageHeader, row, stats, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default function (page) {
  /** The topics on the page of a large list. @type {string[]} */
  let onPage = []
  const lags = page.poll({ load: () => api('GET /console/topics/lags', { query: { topic: onPage } }) })
  return page.show({
    header: () => pageHeader('Topics', 'Partitioned, replicated logs of records.',
      page.writable && addButton('Create topic', () => create(page))),
    load: () => api('GET /console/topics', { query: { ...pageQuery(page), hide_internal: !page.params.internal } }),
    rendered: ({ topics, page: part }) => { onPage = part ? topics.map((t) => t.name) : [] },
    body({ topics, totals, unreachable, advice, page: part }) {
      const maxLags = new Map(lags.problem ? [] : lags.data?.map((t) => [t.topic, t.lag]))
      return [
        unreachableNotice(unreachable),
        totals && stats({
          Topics: integer(totals.topics),
          Partitions: integer(totals.partitions),
          'Retained offsets': integer(totals.records),
          Size: bytes(totals.bytes),
        }),
        list(page, topics, {
          part,
          noun: 'topics',
          tools: paramToggle(page, 'internal', 'Show internal'),
          empty: concealed('topics', advice) || emptyState('topic', 'No topics yet', 'Create one here or with any Kafka client.'),
          columns: [
            { label: 'Name', value: (t) => t.name, cell: (t) => t.mirrored ? row(link('topic', t.name), badge('neutral', 'mirrored')) : link('topic', t.name), classes: 'fill' },
            { label: 'Health', value: (t) => t.offline + t.under_replicated, cell: health },
            numeric('Partitions', (t) => t.partition_count),
            numeric('Replicas', (t) => t.replication_factor),
            numeric('Retained offsets', (t) => t.records),
            numeric('Max lag', (t) => maxLags.get(t.name) ?? -1),
            numeric('Size', (t) => t.bytes, bytes),
          ],
        }),
      ]
    },
  })
}

/** @param {import('../types.js').TopicSummary} topic */
export function health({ offline, under_replicated }) {
  if (offline > 0) return badge('bad', `${integer(offline)} offline`)
  return under_replicated > 0 ? badge('warn', `${integer(under_replicated)} under-replicated`) : badge('good', 'healthy')
}

/** @param {Page} page */
const create = (page) => ask(page, {
  title: 'Create a topic',
  verb: 'Create',
  fields: () => [
    { name: 'name', label: 'Name', required: true },
    { name: 'partitions', ...PARTITIONS_INPUT, half: true },
    { name: 'replicas', ...REPLICAS_INPUT, half: true },
    { name: 'configs', label: 'Configs, one per line', rows: 3, placeholder: 'cleanup.policy=compact\nretention.ms=1d' },
  ],
  async submit({ name, partitions, replicas, configs }) {
    const body = {
      partitions: optionalNumber(partitions),
      replication_factor: optionalNumber(replicas),
      configs: Object.fromEntries(parsePairs(configs)),
    }
    await api('POST /console/topic', { query: { topic: name }, body })
    return `Created ${name}.`
  },
})
