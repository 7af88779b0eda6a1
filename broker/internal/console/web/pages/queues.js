// The list of queues.

import { api } from '../lib/api.js'
import { duration } from '../lib/format.js'
import { ask } from '../ui/dialog.js'
import { optionalNumber } from '../ui/form.js'
import { list, numeric } from '../ui/table.js'
import { addButton, badge, emptyState, link, pageHeader, row } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Queues', 'Share groups with retries, delays and dead letters.',
    page.writable && addButton('Create queue', () => create(page))),
  load: () => api('GET /console/queues'),
  body: (queues) => list(page, queues, {
    noun: 'queues',
    empty: emptyState('queue', 'No queues yet', 'A queue hands each record to one consumer, and retries it until it is acknowledged.'),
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
  }),
})

/** @param {Page} page */
const create = (page) => ask(page, {
  title: 'Create a queue',
  text: 'This creates a share group and its dead-letter topic.',
  verb: 'Create',
  fields: () => [
    { name: 'name', label: 'Name', required: true },
    { name: 'topic', label: 'Topic', placeholder: 'A new one of the same name' },
    { name: 'order', label: 'Order', options: { '': 'Any', fifo: 'FIFO per key' } },
    { name: 'deliveries', label: 'Max deliveries', type: 'number', min: -1, placeholder: 'Default; -1 is unlimited' },
    { name: 'delay', label: 'Delay in ms', type: 'number', min: 0, placeholder: 'None' },
    { name: 'backoff', label: 'Retry back-off in ms', type: 'number', min: 0, placeholder: 'Default' },
  ].map((f) => ({ ...f, half: true })),
  submit: ({ name, topic, order, deliveries, delay, backoff }) => api('POST /console/queue', {
    query: { queue: name },
    body: {
      topic,
      fifo: order === 'fifo',
      max_deliveries: optionalNumber(deliveries),
      delay_ms: optionalNumber(delay),
      backoff_ms: optionalNumber(backoff),
    },
  }),
})
