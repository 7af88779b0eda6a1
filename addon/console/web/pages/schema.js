// One subject's versions and their differences, or one schema by its ID.

import { api } from '../lib/api.js'
import { diff } from '../lib/diff.js'
import { h } from '../lib/dom.js'
import { plural } from '../lib/format.js'
import { indentJSON } from '../records/codec.js'
import { copyButton } from '../ui/copy.js'
import { field } from '../ui/form.js'
import { table } from '../ui/table.js'
import { addButton, backLink, badge, button, card, cardBar, href, pageHeader, stats } from '../ui/widgets.js'
import { deleteVersions, editCompatibility } from './schema-changes.js'
import { TYPE_NAMES, mayRegister, register } from './schemas.js'

/** @import { Page } from '../lib/page.js' */
/** @import { SchemaVersion, Subject } from '../types.js' */

const INTERVAL_MS = 10_000

/** @param {Page} page */
export default function (page) {
  const { name, id } = page.params
  if (name === undefined) {
    return page.show({
      intervalMs: INTERVAL_MS,
      load: () => api('GET /console/schema', { query: { id, subject: page.params.subject, topic: page.params.topic } }),
      header: () => pageHeader(`Schema ${id}`, backLink('/schemas', 'Schemas')),
      body: (schema) => card(
        cardBar(h('h2', {}, TYPE_NAMES[schema.type]), h('div.push', {}, copyButton('Copy schema', () => textOf(schema)))),
        listing(schema, null), references(schema)),
    })
  }
  return page.show({
    intervalMs: INTERVAL_MS,
    load: () => api('GET /console/subject', { query: { subject: name, version: page.params.version, against: Number(page.params.against) || '' } }),
    header: (subject) => pageHeader(name, backLink('/schemas', 'Schemas'),
      subject && mayRegister(page) && button('Edit compatibility', () => editCompatibility(page, name, subject)),
      subject && mayRegister(page) && button('Delete', () => deleteVersions(page, name, subject), 'danger'),
      subject && mayRegister(page) && addButton('New version', () => register(page, { ...subject.shown, text: textOf(subject.shown) }))),
    body: (subject) => [
      stats({
        Type: TYPE_NAMES[subject.shown.type],
        Version: `${subject.shown.version} of ${subject.versions.at(-1)}`,
        ID: subject.shown.id,
        Compatibility: `${subject.compatibility || '–'}${subject.inherited ? ' (default)' : ''}`,
      }),
      versionCard(page, subject),
    ],
  })
}

/** @param {SchemaVersion} schema */
const textOf = ({ type, text }) => type === 'PROTOBUF' ? text.trimEnd() : indentJSON(text)

/** @param {Page} page @param {Subject} subject */
function versionCard(page, { versions, shown, against }) {
  const compared = page.params.against === 'none' ? null : against
  /** @param {number[]} numbers */
  const labelled = (numbers) => Object.fromEntries(numbers.map((n) => [n, `Version ${n}`]))
  /** @param {{ target: HTMLSelectElement }} event */
  function onchange({ target }) {
    page.set({ against: '', [target.name]: target.value })
    page.reload()
  }
  // The keys recreate the selects, since one that the user has changed ignores its attributes.
  return card(
    h('form.card-bar.row.filters', { onchange, 'data-key': `${shown.version} ${compared?.version}` },
      field({ name: 'version', label: 'Show', options: labelled(versions), value: String(shown.version) }),
      field({
        name: 'against', label: 'Changes since', value: String(compared?.version ?? 'none'),
        options: { ...labelled(versions.filter((n) => n !== shown.version)), none: 'Nothing' },
      }),
      h('div.push', {}, copyButton('Copy schema', () => textOf(shown)))),
    listing(shown, compared),
    references(shown))
}

/** @param {SchemaVersion} schema @param {SchemaVersion | null} against */
function listing(schema, against) {
  // A comma that only follows from an added line is not a change.
  const linesOf = (/** @type {SchemaVersion} */ s) => textOf(s).split('\n')
  const [before, after] = [linesOf(against ?? schema), linesOf(schema)]
  const bare = (/** @type {string[]} */ lines) => lines.map((line) => line.replace(/,$/, ''))
  const lines = diff(bare(before), bare(after))
  const count = (/** @type {string} */ kind) => lines.filter((line) => line.kind === kind).length
  let [old, fresh] = [0, 0]
  const drawn = lines.map(({ kind }) => {
    const text = kind === 'removed' ? before[old] : after[fresh]
    if (kind !== 'added') old++
    if (kind !== 'removed') fresh++
    return h({ same: 'span', added: 'ins.good', removed: 'del.bad' }[kind], {}, `${text}\n`)
  })
  return [
    h('pre.listing', { tabindex: 0 }, drawn),
    against && cardBar(badge('good', `${plural(count('added'), 'line')} added`), badge('bad', `${plural(count('removed'), 'line')} removed`)),
  ]
}

/** @param {SchemaVersion} schema */
const references = (schema) => schema.references.length > 0 && table('References', schema.references, [
  { label: 'Reference', value: (r) => r.name, classes: 'mono' },
  { label: 'Subject', cell: (r) => h('a', { href: href('/schema', { name: r.subject, version: r.version }) }, `${r.subject}, version ${r.version}`) },
])
