// The guided tour of `sluice demo`.

import { api, messageOf } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { SAMPLE_MS, feed } from '../live/feed.js'
import { LESSONS, restoreNodes, unstall } from '../live/lessons.js'
import { Painter } from '../live/painter.js'
import { eventLog, stage } from '../live/stage.js'
import { attempt } from '../ui/dialog.js'
import { table } from '../ui/table.js'
import { badge, card, cardBar, href, loading, muted, pageHeader, row } from '../ui/widgets.js'

/** @import { Delivery, Topic } from '../types.js' */

/** @param {import('../lib/page.js').Page} page */
export default async function (page) {
  const lesson = LESSONS.find((l) => l.id === page.params.step) ?? LESSONS[0]
  const path = { step: lesson.id }
  const painter = new Painter(page)
  let outcome = { tone: 'neutral', text: 'Press a button and watch the picture.' }
  let busy = 0

  /** A send may be waiting for just what Restore undoes. @param {string} label */
  const isUsable = (label) => busy === 0 || lesson.actions[label] === restoreNodes

  /** @param {string} label @param {Topic} topic */
  async function run(label, topic) {
    if (!isUsable(label)) return
    busy++
    outcome = { tone: 'neutral', text: 'Waiting for the cluster…' }
    page.redraw()
    outcome = await lesson.actions[label](topic)
      .then((text) => ({ tone: 'info', text }), (error) => ({ tone: 'bad', text: messageOf(error) }))
    busy--
    page.redraw()
    page.reload()
  }

  const next = LESSONS[LESSONS.indexOf(lesson) + 1]
  const header = () => h('div.stack', {},
    pageHeader('Guided tour', 'How Kafka works, shown on this running cluster.',
      h('a.button', { href: next ? href('/tour', { step: next.id }) : href('/') }, next ? 'Next step →' : 'Finish')),
    h('nav.tabs.steps', { 'aria-label': 'Steps' }, LESSONS.map((l, i) =>
      h('a', { href: href('/tour', { step: l.id }), 'aria-current': l === lesson && 'step' }, `${i + 1}. ${l.label}`))))

  page.render(() => [header(), loading()])
  await attempt(page, restoreNodes)
  const { topic, groups } = await api('PUT /demo/steps/{step}', { path })
  const sample = feed(page, [topic], groups)
  // Nothing outside the tour explains a stalled follower. Another step restores the nodes itself.
  page.signal.addEventListener('abort', () => location.hash.startsWith(href('/tour')) || attempt(page, restoreNodes))
  /** @type {number[]} */
  let nodes = []
  addEventListener('pagehide', () => nodes.forEach((id) => unstall(id).catch(() => {})), { signal: page.signal })
  return page.show({
    header,
    intervalMs: SAMPLE_MS,
    steady: true, // the steps show states that last only seconds
    load: () => Promise.all([sample(), api('GET /demo/steps/{step}', { path })]),
    rendered([live]) {
      nodes = [...live.nodes.keys()]
      painter.paint(live)
    },
    body: ([live, { deliveries }]) => [
      h('div.card.pair.lesson', {},
        h('div.stack', {}, h('h2', {}, lesson.title), h('p', {}, lesson.text)),
        h('div.stack', {},
          row(live.frame.topics.flatMap((t) => Object.keys(lesson.actions).map((label) =>
            h('button.primary', { 'aria-disabled': String(!isUsable(label)), onclick: () => run(label, t) }, label)))),
          h(`div.notice.${outcome.tone}`, { role: 'status' }, outcome.text))),
      stage(page, live),
      h('div.pair', {}, received(deliveries), eventLog(live)),
    ],
  })
}

/** @param {Delivery[]} deliveries oldest first */
function received(deliveries) {
  const consumers = [...Map.groupBy(deliveries, (d) => d.consumer)].sort(([a], [b]) => a.localeCompare(b))
  /** @param {Delivery} d @param {number} i @param {Delivery[]} all */
  const chip = (d, i, all) => all[i - 1]?.value === d.value ? badge('bad', `${d.value} again`) : badge('violet', d.value)
  return card(cardBar(h('h2', {}, 'Received')), consumers.length === 0
    ? h('div.events', {}, muted('The consumers have received nothing yet.'))
    : table('Received', consumers, [
      { label: 'Consumer', value: ([name]) => name },
      { label: 'Records, in order', classes: 'wrap.chips', cell: ([, own]) => own.map(chip) },
    ]))
}
