// The list of queues.

import { api } from '../lib/api.js'
import { duration } from '../lib/format.js'
import { ask, showWarning, warningOf } from '../ui/dialog.js'
import { DURATION_INPUT, optionalDuration, optionalNumber, parseLines, parsePairs } from '../ui/form.js'
import { list, numeric, pageQuery } from '../ui/table.js'
import { addButton, badge, concealed, emptyState, link, pageHeader, row, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Queues', 'Share groups with retries, delays and dead letters.',
    page.writable && addButton('Create queue', () => create(page))),
  load: () => api('GET /console/queues/list', { query: pageQuery(page) }),
  body: ({ queues, unreachable, advice, page: part }) => [unreachableNotice(unreachable), list(page, queues, {
    part,
    noun: 'queues',
    empty: concealed('queues', advice) ||
      emptyState('queue', 'No queues yet', 'A queue hands each record to one consumer, and retries it until it is acknowledged.'),
    columns: [
      { label: 'Name', value: (q) => q.name, cell: (q) => row(link('queue', q.name), q.problems.length > 0 && badge('warn', 'needs attention')) },
      { label: 'Topics', value: (q) => q.topics.join(' '), cell: (q) => row(q.topics.map((t) => link('topic', t))) },
      numeric('Consumers', (q) => q.consumers),
      numeric('Ready', (q) => q.ready),
      numeric('In flight', (q) => q.in_flight),
      numeric('Delayed', (q) => q.delayed),
      numeric('Dead', (q) => q.dead),
      numeric('Oldest', (q) => q.oldest_age_ms, (ms) => ms ? duration(ms) : '–'),
    ],
  })],
})

/** @type {Record<string, string>} */
const ORDERS = { '': 'Any', fifo: 'FIFO per key' }
/** @type {Record<string, string>} */
const STARTS = { '': 'Default: the end, for a new queue', beginning: 'The first record', end: 'The end' }
/** @type {Record<string, string>} */
const FAILURES = { '': 'Become dead letters', drop: 'Are dropped' }

/** @param {Page} page */
const create = (page) => ask(page, {
  title: 'Create a queue',
  text: 'This creates a share group and the topics that it lacks. Only the name is required.',
  verb: 'Create',
  wide: true,
  fields: ({ topic, dead }) => [
    { name: 'name', label: 'Name', required: true, half: true },
    { name: 'topic', label: 'Topic', placeholder: 'A new one of the same name', half: true },
    { name: 'partitions', label: 'Partitions', type: 'number', min: 1, placeholder: 'Broker default', half: true },
    { name: 'replicas', label: 'Replication factor', type: 'number', min: 1, placeholder: 'Broker default', half: true },
    { name: 'deleteOnAck', label: 'Delete records once they are finished', type: 'checkbox', half: true },
    Boolean(topic) && { name: 'start', label: 'Start at', options: STARTS, half: true },

    { heading: 'Delivery', name: 'order', label: 'Order', options: ORDERS, half: true },
    { name: 'lock', label: 'Time to acknowledge', ...DURATION_INPUT, placeholder: 'Broker default; 1s to 12h', half: true },
    { name: 'delay', label: 'Delay', ...DURATION_INPUT, placeholder: 'None; such as 90s', half: true },
    { name: 'ttl', label: 'Expire after', ...DURATION_INPUT, placeholder: 'Never; such as 4d', half: true },

    { heading: 'Failures', name: 'deliveries', label: 'Max deliveries', type: 'number', min: -1, placeholder: 'Broker default; -1 is unlimited', half: true },
    { name: 'dead', label: 'Failed records', options: FAILURES, half: true },
    { name: 'backoff', label: 'Back-off', ...DURATION_INPUT, placeholder: '1s; doubles with each retry', half: true },
    { name: 'maxBackoff', label: 'Max back-off', ...DURATION_INPUT, placeholder: '15m', half: true },
    !dead && { name: 'deadTopic', label: 'Dead-letter topic', placeholder: 'dlq.NAME' },

    { heading: 'Routing', name: 'bind', label: 'Key patterns, one per line', rows: 2, placeholder: 'order.*.eu', half: true },
    { name: 'headers', label: 'Header conditions, one per line', rows: 2, placeholder: 'region=eu', half: true },
    { name: 'matchAny', label: 'One header condition is enough', type: 'checkbox' },
    { name: 'configs', label: 'Other group configs, one per line', rows: 1, placeholder: 'key=value' },
  ],
  preview: async (values) => warningOf(await api('POST /console/queue/preview', { query: { queue: values.name }, body: specOf(values) })),
  submit: (values) => api('POST /console/queue', { query: { queue: values.name }, body: specOf(values) })
    .then(showWarning).then(() => `Created ${values.name}.`),
})

/** @param {import('../ui/form.js').Values} values */
const specOf = (values) => ({
  topic: values.topic,
  from_beginning: values.start ? values.start === 'beginning' : undefined,
  partitions: optionalNumber(values.partitions),
  replicas: optionalNumber(values.replicas),
  delete_on_ack: Boolean(values.deleteOnAck),
  fifo: values.order === 'fifo',
  lock_ms: optionalDuration(values.lock),
  delay_ms: optionalDuration(values.delay),
  ttl_ms: optionalDuration(values.ttl),
  max_deliveries: optionalNumber(values.deliveries),
  no_dead_letters: values.dead === 'drop',
  dead_letter_topic: values.deadTopic,
  backoff_ms: optionalDuration(values.backoff),
  max_backoff_ms: optionalDuration(values.maxBackoff),
  bind: parseLines(values.bind),
  bind_headers: parseLines(values.headers),
  match_any: Boolean(values.matchAny),
  configs: Object.fromEntries(parsePairs(values.configs)),
})
