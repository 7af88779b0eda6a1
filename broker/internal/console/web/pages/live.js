// The front page: an animated picture of the cluster.

import { h } from '../lib/dom.js'
import { compact, integer, sum, totalLag } from '../lib/format.js'
import { SAMPLE_MS, feed } from '../live/feed.js'
import { rate } from '../live/model.js'
import { Painter } from '../live/painter.js'
import { eventLog, stage } from '../live/stage.js'
import { onSubmit, parseNames } from '../ui/form.js'
import { icon } from '../ui/icons.js'
import { href, notice, pageHeader, stats } from '../ui/widgets.js'

/** @param {import('../lib/page.js').Page} page */
export default function (page) {
  const watched = parseNames(page.params.topics)
  const painter = new Painter(page)
  return page.show({
    intervalMs: SAMPLE_MS,
    load: feed(page, watched),
    rendered: (sample) => painter.paint(sample),
    header: () => pageHeader('Live view', `Records moving through the ${watched.length > 0 ? 'chosen' : 'busiest'} topics.`,
      h('form', { onsubmit: onSubmit((values) => location.assign(href('/', values))) }, h('input', {
        type: 'search', name: 'topics', value: watched.join(', '), 'aria-label': 'Topics to watch', placeholder: 'Watch topics: a, b',
      })),
      page.settings.tour && h('a.button.primary', { href: href('/tour') }, icon('play'), 'Take the tour')),
    body(sample) {
      const { brokers, groups, topics } = sample.frame
      const missing = watched.filter((name) => !topics.some((t) => t.name === name))
      return [
        missing.length > 0 && brokers.some((b) => b.state === 'up') && notice('warn', `Topic not found: ${missing.join(', ')}`),
        stats({
          'Brokers up': `${brokers.filter((b) => b.state === 'up').length} of ${brokers.length}`,
          Produced: `${compact(rate(sample, 'append'))}/s`,
          Consumed: `${compact(rate(sample, 'consume'))}/s`,
          Lag: integer(totalLag(groups)),
          'Under-replicated': integer(sum(topics, (t) => t.under_replicated)),
          Offline: integer(sum(topics, (t) => t.offline)),
        }),
        stage(page, sample),
        eventLog(sample),
      ]
    },
  })
}
