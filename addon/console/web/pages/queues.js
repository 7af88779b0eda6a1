// The list of queues.

import { api } from '../lib/api.js'
import { duration } from '../lib/format.js'
import { createQueue } from '../ui/queue-form.js'
import { list, numeric, pageQuery } from '../ui/table.js'
import { addButton, badge, concealed, emptyState, link, pageHeader, row, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Queues', 'Share groups with retries, delays and dead letters.',
    page.writable && addButton('Create queue', () => createQueue(page))),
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
