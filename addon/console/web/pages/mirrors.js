// The mirrors, with their lags, failures and audits.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, plural, sentence } from '../lib/format.js'
import { ask, attempt, drawer } from '../ui/dialog.js'
import { numeric, table } from '../ui/table.js'
import { badge, button, card, cardBar, emptyState, findings, link, muted, notice, pageHeader, row, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { MirrorAudit, MirrorSummary } from '../types.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Mirrors', 'A mirror copies the topics of another cluster with their offsets. They are read-only until it stops.'),
  load: () => api('GET /console/mirrors'),
  body: ({ mirrors, unreachable }) => [
    unreachableNotice(unreachable),
    mirrors.length === 0 && card(emptyState('copy', 'No mirrors', 'Create one with sluice mirror create.')),
    ...mirrors.flatMap((m) => mirror(page, m)),
  ],
})

const AT_REST = new Set(['starting', 'paused', 'stopping', 'stopped'])

/** @param {string} state */
const mirrorBadge = (state) => badge(state === 'running' ? 'good' : AT_REST.has(state) ? 'neutral' : 'bad', state)

/** @param {Page} page @param {MirrorSummary} m */
const mirror = (page, m) => [
  card(cardBar(h('h2', {}, m.name), mirrorBadge(m.state), muted(`From ${m.source.join(', ')}, with the offsets of ${plural(m.groups, 'group')}`),
    button('Verify', () => attempt(page, async () => drawer(page, `Audit of ${m.name}`, ...auditView(await verify(m)))), 'push'),
    ...page.writable ? mirrorActions(page, m) : []),
    table(`Topics of ${m.name}`, m.topics, [
      { label: 'Topic', cell: (t) => link('topic', t.name) },
      { label: 'State', cell: (t) => row(t.states.map(mirrorBadge)) },
      numeric('Partitions', (t) => t.partitions),
      numeric('Lag', (t) => t.lag),
      numeric('Behind', (t) => t.lag_ms, duration),
    ])),
  ...m.notes.map((note) => notice('info', sentence(note))),
  m.failures.length > 0 && findings(`Failures of ${m.name}`,
    m.failures.map((f) => ({ tone: 'bad', problem: `${f.subject}: ${f.detail}`, advice: sentence(f.next_step) }))),
  m.audit && auditFindings(`Audit of the stop of ${m.name}`, m.audit),
]

/** @param {MirrorSummary} m */
const shown = (m) => ({ name: m.name, identity: m.identity })

/** @param {MirrorSummary} m */
const verify = (m) => api('GET /console/mirror/audit', { query: shown(m) })

/** @type {Record<string, [import('../ui/widgets.js').Tone, string]>} */
const KINDS = {
  missing: ['bad', 'Missing: a switch-over loses it.'],
  pending: ['warn', 'Pending: a planned stop waits for this.'],
  hidden: ['warn', 'Hidden from the mirror’s login.'],
  different: ['info', 'Different: applications may behave otherwise here.'],
  'left-out': ['info', 'Left out.'],
}

/** @param {string} label @param {MirrorAudit} audit */
const auditFindings = (label, audit) => audit.findings.length > 0 && findings(label, audit.findings.map((f) => {
  const [tone, advice] = KINDS[f.kind] ?? ['info', f.kind]
  return { tone, problem: f.text, advice: f.accepted ? 'Its loss is accepted.' : advice }
}))

/** @param {MirrorAudit} audit */
const auditView = (audit) => [
  notice(audit.loses ? 'warn' : 'good', `Compared ${plural(audit.topics, 'topic')} and ${plural(audit.groups, 'group')}. ` +
    (audit.loses ? 'A switch-over now would lose what is missing.' : 'Nothing is missing.')),
  auditFindings('Findings', audit),
  audit.omitted > 0 && muted(`And ${audit.omitted} more, none more serious.`),
]

/** @param {Page} page @param {MirrorSummary} m */
function mirrorActions(page, m) {
  const query = shown(m)
  const losses = m.failures.filter((f) => f.loss)
  const hasStopped = m.switched || m.topics.some((t) => t.states.includes('stopped'))
  return [
    !m.switched && (m.paused
      ? button('Resume', () => attempt(page, () => api('POST /console/mirror/resume', { query, body: {} })))
      : button('Pause', () => attempt(page, () => api('POST /console/mirror/pause', { query })))),
    !m.switched && losses.length > 0 && button('Accept loss', () => ask(page, {
      title: `Go on with ${m.name}, and lose these records?`, verb: 'Accept loss', danger: true, typed: m.name,
      details: findings('Losses', losses.map((f) => ({ tone: 'bad', problem: f.subject, advice: sentence(f.detail) }))),
      submit: () => api('POST /console/mirror/resume', { query, body: { accept: losses.map((f) => f.loss) } })
        .then(() => `Resumed ${m.name}.`),
    }), 'danger'),
    hasStopped && button('Rejoin', () => ask(page, {
      title: `Copy into ${m.name} again?`, verb: 'Rejoin', danger: true, typed: m.name, fields: () => [TOPICS],
      text: 'The topics become read-only. One that has taken records here waits until you accept their loss.',
      submit: (values) => api('POST /console/mirror/rejoin', { query, body: { topics: patterns(values) } })
        .then(() => `Rejoined ${m.name}.`),
    })),
    !m.switched && button('Switch over', () => attempt(page, async () => switchOver(page, m, await verify(m))), 'primary'),
    !m.switched && button('Force stop', () => ask(page, {
      title: `Stop ${m.name} by force?`, verb: 'Force stop', danger: true, typed: m.name, fields: () => [TOPICS],
      text: 'The topics become writable now, without the records that are not copied yet.',
      submit: (values) => api('POST /console/mirror/stop', { query, body: { topics: patterns(values), force: true } })
        .then(() => 'Stopped the copying.'),
    }), 'danger'),
  ]
}

const TOPICS = { name: 'topics', label: 'Only the topics that match', placeholder: 'The whole mirror' }

/** @param {import('../ui/form.js').Values} values */
const patterns = ({ topics }) => topics ? [topics] : []

/** @param {Page} page @param {MirrorSummary} m @param {MirrorAudit} audit */
function switchOver(page, m, audit) {
  const losses = audit.findings.map((f) => f.loss).filter(Boolean)
  const hasFences = audit.findings.some((f) => f.fence)
  ask(page, {
    title: `Switch ${m.name} over?`, verb: 'Switch over', wide: true, typed: m.name, details: h('div.stack', {}, ...auditView(audit)),
    text: 'Stop the clients on the source first. The topics become writable once the source is quiet and nothing is missing.',
    fields: () => [
      TOPICS,
      losses.length > 0 && { name: 'accept', label: 'Accept the loss of what will not arrive', type: 'checkbox' },
      hasFences && { name: 'lift', label: 'Lift the DENYs that look like fences', type: 'checkbox' },
    ],
    submit: (values) => api('POST /console/mirror/stop', {
      query: shown(m), body: { topics: patterns(values), accept: values.accept ? losses : [], liftFences: Boolean(values.lift) },
    }).then(() => 'Asked for the switch-over.'),
  })
}
