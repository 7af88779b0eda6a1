// Injected faults.

import { api } from '../lib/api.js'
import { duration } from '../lib/format.js'
import { ask, attempt } from '../ui/dialog.js'
import { actions, list, numeric } from '../ui/table.js'
import { addButton, badge, button, emptyState, pageHeader, row } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @typedef {import('../types.js').Routes['POST /faults']} Fault */

const MATCHERS = /** @type {const} */ (['topic', 'partition', 'group', 'client_id', 'node'])
const NUMBERS = ['partition', 'node', 'delay_ms', 'throttle_ms', 'count']

/** @type {Record<string, import('../ui/form.js').Field>} */
const EFFECTS = {
  'Return an error': { name: 'error', label: 'Error code', value: 'NOT_ENOUGH_REPLICAS' },
  Delay: { name: 'delay_ms', label: 'Delay in ms', type: 'number', value: '1000' },
  Throttle: { name: 'throttle_ms', label: 'Throttle time in ms', type: 'number', value: '1000' },
  'Drop the connection': { name: 'drop', label: 'When', options: { before: 'Before it takes effect', after: 'After it takes effect' } },
}

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Faults', 'Make requests fail on purpose, and see how your clients cope.',
    addButton('Add fault', () => add(page))),
  load: () => api('GET /faults'),
  body: ({ faults }) => list(page, faults, {
    noun: 'faults',
    empty: emptyState('fault', 'No faults', 'Add one to return errors, delay responses or drop connections.'),
    columns: [
      { label: 'ID', value: (f) => f.id ?? '' },
      { label: 'API', value: (f) => f.api || 'Any' },
      { label: 'Matches', value: (f) => MATCHERS.filter((m) => f[m] !== undefined).map((m) => `${m} ${f[m]}`).join(', ') },
      { label: 'Effect', cell: (f) => row(effectsOf(f).map((text) => badge('bad', text))) },
      { label: 'Probability', classes: 'number', cell: (f) => `${Number((100 * (f.probability ?? 1)).toPrecision(4))} %` },
      numeric('Hits', (f) => f.hits ?? 0),
      numeric('Limit', (f) => f.count || -1),
      actions((f) => button('Remove', () => attempt(page, () => api('DELETE /faults/{id}', { path: { id: f.id ?? '' } })))),
    ],
  }),
})

/** @param {Fault} f */
const effectsOf = (f) => [
  f.error,
  f.delay_ms && `delay ${duration(f.delay_ms)}`,
  f.throttle_ms && `throttle ${duration(f.throttle_ms)}`,
  f.drop && `drop ${f.drop}`,
].filter(Boolean).map(String)

/** @param {Page} page */
const add = (page) => ask(page, {
  title: 'Add a fault',
  text: 'It applies to requests that match every field you fill in. The console’s own requests are exempt.',
  verb: 'Add',
  fields: ({ effect = 'Return an error' }) => /** @type {import('../ui/form.js').Field[]} */ ([
    { name: 'api', label: 'API', value: 'Produce' },
    { name: 'client_id', label: 'Client ID' },
    { name: 'topic', label: 'Topic' },
    { name: 'partition', label: 'Partition', type: 'number' },
    { name: 'group', label: 'Group' },
    { name: 'node', label: 'Node', type: 'number' },
    { name: 'effect', label: 'Effect', options: Object.keys(EFFECTS) },
    { ...EFFECTS[effect], required: true },
    { name: 'count', label: 'Times', type: 'number', min: 1, placeholder: 'Until removed' },
    { name: 'percent', label: 'Probability in %', type: 'number', min: 0, max: 100, step: 'any', placeholder: '100' },
  ]).map((f) => ({ ...f, half: true })),
  async submit({ percent, ...values }) {
    if (percent && Number(percent) <= 0) throw new Error('The probability must be above 0.')
    const given = Object.entries(values).filter(([name, value]) => value && name !== 'effect')
    const fault = Object.fromEntries(given.map(([name, value]) => [name, NUMBERS.includes(name) ? Number(value) : value]))
    await api('POST /faults', { body: { ...fault, probability: percent ? Number(percent) / 100 : undefined } })
    return 'Added the fault.'
  },
})
