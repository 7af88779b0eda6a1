// The config editor of topics, brokers and groups.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { bytes, duration } from '../lib/format.js'
import { ask, dangerButton } from './dialog.js'
import { actions, list, paramToggle } from './table.js'
import { badge, button, emptyState, muted, notice } from './widgets.js'

/** @import { Config } from '../types.js' */
/** @typedef {{ kind: 'topic' | 'broker' | 'group', name: string }} Resource */

/** @param {import('../lib/page.js').Page} page @param {Resource} resource @param {Config[]} configs */
export function configList(page, resource, configs) {
  /** @param {string} key @param {string | null} value */
  async function alter(key, value) {
    const save = () => api('PUT /console/configs', { query: resource, body: { key, value } })
      .then(() => value === null ? `Reset ${key}.` : `Saved ${key}.`)
    const losses = await api('POST /console/configs/losses', { query: resource, body: { key, value } })
    if (losses.length === 0) return save()
    const dialog = ask(page, {
      title: 'Delete records?',
      details: losses.map((loss) => notice('warn', loss)),
      verb: 'Accept the loss',
      danger: true,
      submit: save,
    })
    await new Promise((resolve) => dialog.addEventListener('close', resolve))
    return '' // that dialog has reported
  }
  /** @param {Config} c */
  const edit = (c) => ask(page, {
    title: c.key,
    text: `${c.doc} ${unitHint(c.key)}`.trim(),
    verb: 'Save',
    fields: () => [{ name: 'value', label: 'Value', value: c.value ?? '', type: c.sensitive ? 'password' : 'text' }],
    submit: ({ value }) => alter(c.key, value),
  })
  const add = () => ask(page, {
    title: 'Set a config',
    verb: 'Save',
    fields: () => [{ name: 'key', label: 'Key', required: true }, { name: 'value', label: 'Value' }],
    submit: ({ key, value }) => alter(key.trim(), value),
  })
  return list(page, configs.filter((c) => !page.params.changed || !c.default), {
    noun: 'configs',
    tools: [paramToggle(page, 'changed', 'Hide defaults'), page.writable && button('Set config', add)],
    empty: emptyState('search', 'Only defaults', 'No config differs from its default.'),
    columns: [
      { label: 'Key', value: (c) => c.key, cell: (c) => h('code', { title: c.doc }, c.key) },
      { label: 'Value', value: (c) => c.value ?? '', cell: valueCell, classes: 'wrap' },
      { label: 'Source', value: source, cell: (c) => c.overridden ? badge('info', source(c)) : muted(source(c)) },
      actions((c) => page.writable && !c.read_only && [
        c.overridden && dangerButton(page, 'Reset', `Reset ${c.key}?`, 'The inherited value applies at once.', () => alter(c.key, null)),
        button('Edit', () => edit(c)),
      ]),
    ],
  })
}

/** @param {string} key */
function unitHint(key) {
  if (key.endsWith('.ms')) return 'You can type a unit, as in 90s or 1d.'
  return key.endsWith('.bytes') ? 'You can type a unit, as in 512MiB.' : ''
}

/** @param {Config} c */
function source(c) {
  if (c.overridden) return 'override'
  return c.default ? 'default' : 'broker setting'
}

/** @param {Config} config */
function valueCell({ key, value, sensitive }) {
  if (!value) return muted(sensitive ? 'hidden' : '–')
  const n = Number(value)
  const format = (key.endsWith('.ms') && duration) || (key.endsWith('.bytes') && bytes)
  return [h('code', {}, value), format && n >= 1000 && Number.isSafeInteger(n) && muted(` · ${format(n)}`)]
}
