// Client quotas.

import { api } from '../lib/api.js'
import { bytes } from '../lib/format.js'
import { ask, dangerButton } from '../ui/dialog.js'
import { actions, list, pageQuery } from '../ui/table.js'
import { addButton, button, emptyState, pageHeader } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Quota } from '../types.js' */

const IP_KEY = 'connection_creation_rate'
/** @type {Record<string, string>} */
const UNITS = {
  producer_byte_rate: 'bytes/s',
  consumer_byte_rate: 'bytes/s',
  request_percentage: '% of a thread',
  controller_mutation_rate: 'partitions/s',
  [IP_KEY]: 'connections/s',
}
const KEYS = Object.keys(UNITS)
const ENTITY_LABELS = { user: 'User', 'client-id': 'Client ID', ip: 'IP address' }
const DEFAULT_ENTITY = '<default>'

/** @param {Pick<Quota, 'entity'>} quota */
const entityOf = ({ entity }) => entity.map((e) => `${e.type} ${e.name ?? DEFAULT_ENTITY}`).join(', ')

/** @param {Quota} quota */
function limitOf({ key, value }) {
  if (key.endsWith('byte_rate')) return `${bytes(value ?? 0)}/s`
  return key.endsWith('percentage') ? `${value} %` : `${value}/s`
}

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Quotas', 'Limits per broker. A client that exceeds one is throttled.',
    page.writable && addButton('Set quota', () => edit(page))),
  load: () => api('GET /console/quotas/list', { query: pageQuery(page) }),
  body: ({ quotas, page: part }) => list(page, quotas, {
    part,
    noun: 'quotas',
    empty: emptyState('quota', 'No quotas', 'Set one to keep a user, client ID or address from crowding out the others.'),
    columns: [
      { label: 'Applies to', value: entityOf },
      { label: 'Quota', value: (q) => q.key, classes: 'mono' },
      { label: 'Limit', value: (q) => q.value ?? 0, cell: limitOf, classes: 'number' },
      actions((q) => page.writable && [
        button('Edit', () => edit(page, q)),
        dangerButton(page, 'Delete', 'Delete this quota?', `${q.key} of ${entityOf(q)}.`,
          () => api('PUT /console/quota', { body: { ...q, value: null } }).then(() => 'Deleted the quota.')),
      ]),
    ],
  }),
})

/** @param {Page} page @param {Quota} [existing] */
const edit = (page, existing) => ask(page, {
  title: existing ? `${existing.key} of ${entityOf(existing)}` : 'Set a quota',
  verb: 'Save',
  fields: ({ key = existing?.key ?? KEYS[0] }) => [
    !existing && { name: 'key', label: 'Quota', options: KEYS, half: true },
    { name: 'value', key: 'limit', label: `Limit (${UNITS[key]})`, value: String(existing?.value ?? ''), required: true, half: true },
    ...Object.entries(ENTITY_LABELS).map(([name, label]) => !existing && (name === 'ip') === (key === IP_KEY) &&
      { name, label, placeholder: `A name, or ${DEFAULT_ENTITY}`, half: true }),
  ],
  async submit({ key, value, ...names }) {
    const entity = Object.entries(names).filter(([, name]) => name)
      .map(([type, name]) => ({ type, name: name === DEFAULT_ENTITY ? null : name }))
    if (!existing && entity.length === 0) throw new Error(`Say whom the quota applies to. ${DEFAULT_ENTITY} stands for everybody.`)
    const others = existing ? [] : await api('GET /console/quotas')
    const same = others.find((q) => q.key === key && entityOf(q) === entityOf({ entity }))
    if (same) throw new Error(`This quota already exists, with the limit ${limitOf(same)}. Edit it in the list.`)
    await api('PUT /console/quota', { body: { entity, key, ...existing, text: value } })
    return 'Saved the quota.'
  },
})
