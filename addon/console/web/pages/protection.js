// What would survive the next loss: the findings of `sluice doctor`, the backups and their history,
// and the plan of `sluice recover`.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { duration, integer, plural, sentence, timestamp } from '../lib/format.js'
import { numeric, table } from '../ui/table.js'
import { badge, card, cardBar, currentTab, emptyState, findings, muted, notice, pageHeader, row, stats, tabs, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { BackupStatus, ProtectedNode, Protection, RecoveryPlan, StoredState } from '../types.js' */

const TABS = { findings: 'Findings', states: 'Stored states', recovery: 'Recovery' }

/** Each load makes every broker connect to the controllers. */
const FINDINGS_INTERVAL_MS = 10_000
/** Each load reads the newest state and lists the bucket. */
const PLAN_INTERVAL_MS = 30_000
/** Each load reads every state. */
const STATES_INTERVAL_MS = 300_000

/** @param {Page} page */
export default function protection(page) {
  const header = () => h('div', {},
    pageHeader('Protection', 'What would survive the next loss or restart. This page changes nothing.'), tabs(page, TABS))
  const tab = currentTab(page, TABS)
  if (tab === 'recovery') {
    page.show({ header, load: () => api('GET /console/protection/recovery'), intervalMs: PLAN_INTERVAL_MS, body: recovery })
  } else if (tab === 'states') {
    page.show({ header, load: () => api('GET /console/protection/states'), intervalMs: STATES_INTERVAL_MS, body: statesCard })
  } else {
    page.show({ header, load: () => api('GET /console/protection'), intervalMs: FINDINGS_INTERVAL_MS, body: summary })
  }
}

/** @param {Protection} p */
const summary = (p) => [
  unreachableNotice(p.unreachable),
  findings('Findings', p.findings.length === 0 && p.unreachable.length === 0
    ? [{ tone: 'good', problem: 'No findings.', advice: 'These are the checks of sluice doctor. They do not read the stored records.' }]
    : p.findings.map((f) => ({ tone: f.severity === 'error' ? 'bad' : 'warn', problem: sentence(f.problem), advice: sentence(f.change) }))),
  p.backup ? backupStats(p.backup) : notice('neutral', 'The cluster makes no backups, because no broker writes to tiered storage.'),
  nodesCard(p.nodes),
]

/** @param {BackupStatus} b */
const backupStats = (b) => [
  stats({
    'Newest complete backup': b.age_ms < 0 ? 'None' : `${duration(b.age_ms)} old`,
    'Oldest tiered record without a backup': b.pending_partition === '' ? 'None' : `${duration(b.pending_age_ms)} old`,
    'Topics without a backup': integer(b.uncovered_topics),
  }),
  muted(`Backups go to ${b.store}.${b.pending_partition && ` The oldest record that waits is in ${b.pending_partition}.`}`),
]

/** Smaller differences are within the error of the measurement. */
const MIN_SKEW_MS = 2000

/** @param {number} aheadMs */
const clock = (aheadMs) => Math.abs(aheadMs) < MIN_SKEW_MS ? 'In step' : `${duration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`

/** @param {number} ms */
const toSeconds = (ms) => timestamp(ms, { milliseconds: false })

/** @param {ProtectedNode[]} nodes */
const nodesCard = (nodes) => card(cardBar(h('h2', {}, 'Nodes')), table('Nodes', nodes, [
  { label: 'Node', value: (n) => n.id },
  {
    label: 'Roles',
    cell: (n) => row(n.broker && badge('neutral', 'broker'), n.controller && (n.voter ? badge('info', 'voter') : badge('warn', 'controller without a vote'))),
  },
  { label: 'Rack', value: (n) => n.rack || '–' },
  { label: 'Clock', value: (n) => clock(n.clock_ahead_ms) },
  { label: 'First certificate expires', value: (n) => toSeconds(n.expiry_ms) },
]))

/** @type {Record<string, string>} */
const MARKS = {
  damaged: 'cannot be read',
  unfinished: 'from an unfinished restore',
  misdated: 'time is estimated',
  lost: 'keeps what the cluster had lost',
}

/** @param {StoredState[]} states */
const statesCard = (states) => states.length === 0
  ? card(emptyState('backup', 'No stored states', 'A broker stores the first one once a topic is tiered or asks for a backup.'))
  : card(
    cardBar(h('h2', {}, 'Stored states'), muted(`${plural(states.length, 'state')}, the newest first`)),
    table('Stored states', states, [
      { label: 'Taken', cell: (s) => h('span', { title: s.key }, toSeconds(s.taken_ms)) },
      { label: 'Cluster', classes: 'mono', value: (s) => s.cluster_id },
      numeric('Topics', (s) => s.topics),
      numeric('Groups', (s) => s.groups),
      numeric('Offsets', (s) => s.offsets),
      { label: 'Notes', cell: (s) => row(s.marks.map((mark) => badge(mark === 'damaged' ? 'bad' : 'warn', MARKS[mark] ?? mark))) },
    ]))

/** @param {RecoveryPlan} plan */
const recovery = (plan) => [
  plan.steps.length === 0 && card(emptyState('check', 'Nothing needs recovery', 'For a deleted topic or a stopped node\'s disks, see sluice recover --help.')),
  clauses('What has happened', plan.happened),
  plan.best_copies.length > 0 && card(cardBar(h('h2', {}, 'Best copies')), table('Best copies', plan.best_copies, [
    { label: 'Of', value: (c) => c.of, classes: 'wrap' },
    { label: 'Where', value: (c) => c.where, classes: 'wrap' },
  ])),
  clauses('What would be lost', plan.losses),
  plan.steps.length > 0 && card(
    cardBar(h('h2', {}, 'Plan'), muted('Run sluice recover to carry it out.')),
    table('Plan', plan.steps.map((step, i) => ({ ...step, number: i + 1 })), [
      { label: 'Step', value: (s) => s.number },
      { label: 'By', cell: (s) => s.by_operator ? badge('warn', 'you') : badge('info', '--apply') },
      { label: 'Action', classes: 'wrap', cell: (s) => [h('div', {}, sentence(s.text)), s.command !== '' && h('code', {}, s.command)] },
    ])),
  clauses('Notes', plan.notes),
]

/** A clause keeps its case, because it may begin with a topic's name. @param {string} title @param {string[]} all */
const clauses = (title, all) => all.length > 0 &&
  card(cardBar(h('h2', {}, title)), h('ul.clauses', {}, all.map((clause) => h('li', {}, clause))))
