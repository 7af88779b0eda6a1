// The front page: the cluster's totals and problems, an animated picture of it, and its history.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { bytes, decimal, integer, plural, sentence } from '../lib/format.js'
import { SAMPLE_MS, feed } from '../live/feed.js'
import { Painter } from '../live/painter.js'
import { eventLog, stage } from '../live/stage.js'
import { history } from '../ui/charts.js'
import { onSubmit, parseNames } from '../ui/form.js'
import { icon } from '../ui/icons.js'
import { numeric, table } from '../ui/table.js'
import { card, cardBar, findings, href, link, muted, notice, pageHeader, stateBadge, stats } from '../ui/widgets.js'

/** @import { Finding, GroupSummary } from '../types.js' */

/** @param {import('../lib/page.js').Page} page */
export default function (page) {
  const watched = parseNames(page.params.topics)
  const painter = new Painter(page)
  const overview = page.poll({ load: () => api('GET /console/overview') })
  const past = history(page, 'cluster')
  /** @param {string} series @param {(n: number) => string} format */
  const perSecond = (series, format) => past.latest(series) < 0 ? '–' : `${format(past.latest(series))}/s`
  return page.show({
    intervalMs: SAMPLE_MS,
    load: feed(page, watched),
    rendered: (sample) => painter.paint(sample),
    header: () => pageHeader('Overview', `The whole cluster, and a live view of the ${watched.length > 0 ? 'chosen' : 'lagging and busiest'} topics.`,
      h('form', { onsubmit: onSubmit((values) => location.assign(href('/', values))) }, h('input', {
        type: 'search', name: 'topics', value: watched.join(', '), 'aria-label': 'Topics to watch', placeholder: 'Watch topics: a, b',
      })),
      page.settings.tour && h('a.button.primary', { href: href('/tour') }, icon('play'), 'Take the tour')),
    body(sample, isFresh) {
      const { brokers, topics } = sample.frame
      const missing = watched.filter((name) => !topics.some((t) => t.name === name))
      const totals = overview.problem || !isFresh ? undefined : overview.data
      return [
        missing.length > 0 && brokers.some((b) => b.state === 'up') && notice('warn', `Topic not found: ${missing.join(', ')}`),
        isFresh && overview.problem && notice('bad', `The totals and problems are not up to date. ${overview.problem}`),
        totals?.advice && notice('warn', `There is no topic that you may see. ${totals.advice}`),
        stats({
          'Brokers up': isFresh ? `${brokers.filter((b) => b.state === 'up').length} of ${brokers.length}` : '–',
          Produced: perSecond('records_in', decimal),
          'Bytes in': perSecond('bytes_in', bytes),
          'Bytes out': perSecond('bytes_out', bytes),
          Lag: totals?.unreachable.length ? `≥ ${integer(totals.lag)}` : integer(totals?.lag ?? -1),
          'Under-replicated': integer(totals?.under_replicated ?? -1),
          Offline: integer(totals?.offline ?? -1),
          Problems: integer(totals?.problems.length ?? -1),
        }),
        totals && totals.problems.length > 0 && findings('Problems', totals.problems.map(describe)),
        stage(page, sample, isFresh),
        past.render('records', 'bytes', 'latency'),
        h('div.pair', {}, behind(totals?.behind, totals?.unreachable), eventLog(sample)),
      ]
    },
  })
}

/** @param {Finding} finding @returns {import('../ui/widgets.js').Finding} */
function describe({ severity, code, problem, change }) {
  return {
    tone: severity === 'error' ? 'bad' : 'warn',
    problem: sentence(problem),
    advice: sentence(change),
    link: nextPage(code),
  }
}

/** The label and address of the page with a finding's details. @param {string} code @returns {[string, string] | undefined} */
function nextPage(code) {
  if (code.endsWith('-refused')) return undefined // no page says more than the finding
  if (code === 'no-leader' || code === 'out-of-sync') return ['Topics', href('/topics', { sort: 'Health', desc: 1, internal: 1 })]
  if (code.startsWith('group-')) return ['Groups', href('/groups')]
  if (/^(backup|certificate|clock|records|restart|store|topics|voters?)-/.test(code)) return ['Protection', href('/protection')]
  return code === 'queue-failing' ? ['Queues', href('/queues')] : ['Brokers', href('/brokers')]
}

/** @param {GroupSummary[] | undefined} groups @param {number[]} [unreachable] */
const behind = (groups, unreachable = []) => card(cardBar(h('h2', {}, 'Groups with the most lag')), groups?.length
  ? table('Groups with the most lag', groups, [
    { label: 'Group', cell: (g) => link('group', g.name), classes: 'fill' },
    { label: 'State', cell: (g) => stateBadge(g.state) },
    { label: 'Members', value: (g) => plural(g.members, 'member') },
    numeric('Lag', (g) => g.lag),
  ])
  : h('div.events', {}, muted(groups ? noneBehind(unreachable) : 'Not known yet.')))

/** @param {number[]} unreachable */
const noneBehind = (unreachable) => unreachable.length > 0
  ? `Unknown: broker ${unreachable.join(', ')} did not describe its groups in time.`
  : 'No group is behind.'
