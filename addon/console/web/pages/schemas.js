// The subjects of the schema registry.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { ask } from '../ui/dialog.js'
import { list, numeric, pageQuery } from '../ui/table.js'
import { addButton, card, emptyState, href, link, pageHeader } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { SchemaVersion } from '../types.js' */

/** @type {Record<string, string>} */
export const TYPE_NAMES = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }

/** @param {Page} page */
export default function (page) {
  const { registry } = page.settings
  const header = () => pageHeader('Schemas', `The subjects of ${registry === 'external' ? 'an external' : 'the'} schema registry.`,
    mayRegister(page) && addButton('Register schema', () => register(page)))
  if (!registry) {
    return page.render(() => [header(), card(emptyState('schema', 'No schema registry', [
      'To read Avro and Protobuf records, start the node with ', h('code', {}, '--schema-registry localhost:8081'),
      ', or name another registry in ', h('code', {}, 'sluice.console.schema.registry.url'), '.',
    ]))])
  }
  return page.show({
    header,
    intervalMs: 10_000,
    load: () => api('GET /console/schemas/list', { query: pageQuery(page) }),
    body: ({ subjects, page: part }) => list(page, subjects, {
      part,
      noun: 'subjects',
      empty: emptyState('schema', 'No schemas yet', 'A serializer registers its schema when it first produces.'),
      columns: [
        { label: 'Subject', value: (s) => s.subject, cell: (s) => link('schema', s.subject), classes: 'fill' },
        { label: 'Type', value: (s) => s.version ? TYPE_NAMES[s.type] ?? s.type : '' },
        numeric('Latest version', (s) => s.version || -1),
        { label: 'ID', value: (s) => s.id || '', classes: 'number' },
      ],
    }),
  })
}

/** @param {Page} page */
export const mayRegister = (page) => page.writable && page.settings.registry === 'built-in'

/** @param {Page} page @param {SchemaVersion} [base] of a new version, with the text to edit */
export const register = (page, base) => ask(page, {
  title: base ? `New version of ${base.subject}` : 'Register a schema',
  text: 'The registry refuses a schema that breaks the subject’s compatibility level, and says why.',
  verb: 'Register',
  wide: true,
  fields: () => [
    !base && { name: 'subject', label: 'Subject', placeholder: 'TOPIC-value', required: true, half: true },
    !base && { name: 'type', label: 'Type', options: TYPE_NAMES, half: true },
    { name: 'text', label: 'Schema', rows: 16, value: base?.text, required: true },
  ],
  async submit({ subject = base?.subject, type = base?.type, text }) {
    const query = { subject }
    const { versions } = await api('GET /console/subject', { query }).catch(() => ({ versions: /** @type {number[]} */ ([]) }))
    const { id, version } = await api('POST /console/subject', { query, body: { type, text, references: base?.references } })
    if (versions.includes(version)) {
      throw new Error(`Nothing was registered, because version ${version} already has this schema. The latest version is still ${versions.at(-1)}.`)
    }
    location.assign(href('/schema', { name: subject }))
    return `Registered with ID ${id}.`
  },
})
