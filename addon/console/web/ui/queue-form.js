// The one form of a queue. It creates a queue, shows the settings that apply, and edits them.

import { api } from '../lib/api.js'
import { h } from '../lib/dom.js'
import { sentence } from '../lib/format.js'
import { ask, showWarning, warningOf } from './dialog.js'
import { DURATION_INPUT, PARTITIONS_INPUT, REPLICAS_INPUT, durationText, optionalDuration, optionalNumber, parseLines, parsePairs } from './form.js'
import { table } from './table.js'
import { button, card, cardBar, muted, notice } from './widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { EffectiveSettings } from '../types.js' */
/** @import { Field, Values } from './form.js' */

const STARTS = { '': 'Default: the end, for a new queue', beginning: 'The first record', end: 'The end' }
const DEFAULT_BACKOFF_MS = 1000

/**
 * The fields of the settings. `unset` says what applies while one is empty.
 * @param {Values} values @param {EffectiveSettings} [now] of an existing queue
 * @returns {(Field & { unset?: string })[]}
 */
function settingFields(values, now) {
  /** @param {boolean} isUnset @param {string | number} inherited */
  const brokers = (isUnset, inherited) => now && isUnset ? `${inherited} (broker default)` : 'Broker default'
  /** @type {(Field & { unset?: string, hint?: string } | false)[]} */
  const fields = [
    (!now || now.delete_on_ack !== undefined) && { name: 'deleteOnAck', label: 'Delete records once they are finished', type: 'checkbox' },

    { heading: 'Delivery', name: 'order', label: 'Order', options: { '': 'Any', fifo: 'FIFO per key' }, half: true },
    { name: 'lock', label: 'Time to acknowledge', ...DURATION_INPUT, unset: brokers(!now?.lock_ms, durationText(now?.default_lock_ms)), hint: '1s to 12h', half: true },
    { name: 'delay', label: 'Delay', ...DURATION_INPUT, unset: 'None', hint: 'such as 90s', half: true },
    { name: 'ttl', label: 'Expire after', ...DURATION_INPUT, unset: 'Never', hint: 'such as 4d', half: true },

    {
      heading: 'Failures',
      name: 'deliveries',
      label: 'Max deliveries',
      type: 'number',
      min: -1,
      max: 2 ** 15 - 1,
      unset: brokers(!now?.max_deliveries, now?.default_max_deliveries ?? ''),
      hint: '-1 is unlimited',
      half: true,
    },
    { name: 'dead', label: 'Failed records', options: { '': 'Become dead letters', drop: 'Are dropped' }, half: true },
    { name: 'backoff', label: 'Back-off', ...DURATION_INPUT, unset: '1s', hint: 'doubles with each retry', half: true },
    { name: 'maxBackoff', label: 'Max back-off', ...DURATION_INPUT, unset: now ? `${durationText(now.default_max_backoff_ms)} (default)` : '15m', half: true },
    { name: 'deadTopic', label: 'Dead-letter topic', unset: 'dlq.NAME', hidden: Boolean(values.dead) },

    { heading: 'Routing', name: 'bind', label: 'Key patterns, one per line', rows: 2, unset: 'Any key', hint: 'such as order.*.eu', half: true },
    { name: 'headers', label: 'Header conditions, one per line', rows: 2, unset: 'Any headers', hint: 'such as region=eu', half: true },
    { name: 'matchAny', label: 'One header condition is enough', type: 'checkbox' },
    { name: 'configs', label: 'Other group configs, one per line', rows: 2, unset: 'None', hint: 'key=value' },
  ]
  return fields.filter((f) => f !== false).map(({ hint, ...f }) => ({ ...f, placeholder: hint ? `${f.unset}; ${hint}` : f.unset }))
}

/** What the fields of an existing queue hold. @param {EffectiveSettings} now @returns {Values} */
const valuesOfQueue = (now) => ({
  deleteOnAck: now.delete_on_ack ? 'on' : '',
  order: now.fifo ? 'fifo' : '',
  lock: durationText(now.lock_ms),
  delay: durationText(now.delay_ms),
  ttl: durationText(now.ttl_ms),
  deliveries: String(now.max_deliveries ?? ''),
  dead: now.no_dead_letters ? 'drop' : '',
  backoff: durationText(now.backoff_ms),
  maxBackoff: durationText(now.max_backoff_ms),
  deadTopic: now.dead_letter_topic ?? '',
  bind: now.bind?.join('\n') ?? '',
  headers: now.bind_headers?.join('\n') ?? '',
  matchAny: now.match_any ? 'on' : '',
  configs: Object.entries(now.configs ?? {}).map((pair) => pair.join('=')).join('\n'),
})

/** Every setting of a request. An empty field has the value that stands for its default. @param {Values} values */
const settingsOf = (values) => ({
  delete_on_ack: Boolean(values.deleteOnAck),
  fifo: values.order === 'fifo',
  lock_ms: optionalDuration(values.lock) ?? 0,
  delay_ms: optionalDuration(values.delay) ?? 0,
  ttl_ms: optionalDuration(values.ttl) ?? 0,
  max_deliveries: optionalNumber(values.deliveries),
  default_deliveries: !values.deliveries,
  no_dead_letters: values.dead === 'drop',
  dead_letter_topic: values.dead ? '' : values.deadTopic ?? '',
  backoff_ms: optionalDuration(values.backoff) ?? Math.min(DEFAULT_BACKOFF_MS, optionalDuration(values.maxBackoff) || Infinity),
  max_backoff_ms: optionalDuration(values.maxBackoff) ?? 0,
  bind: parseLines(values.bind),
  bind_headers: parseLines(values.headers),
  match_any: Boolean(values.matchAny),
  configs: Object.fromEntries(parsePairs(values.configs ?? '')),
})

/** @template {object} T @param {T} before @param {T} after @returns {Partial<T>} */
const differences = (before, after) => /** @type {Partial<T>} */ (Object.fromEntries(Object.entries(after)
  .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(before[/** @type {keyof T} */ (key)]))))

/** @param {Page} page */
export function createQueue(page) {
  /** @param {Values} values */
  const request = (values) => ({
    query: { queue: values.name },
    body: {
      ...differences(settingsOf({}), settingsOf(values)),
      default_deliveries: undefined,
      topic: values.topic,
      from_beginning: values.start ? values.start === 'beginning' : undefined,
      partitions: optionalNumber(values.partitions),
      replicas: optionalNumber(values.replicas),
    },
  })
  ask(page, {
    title: 'Create a queue',
    text: 'This creates a share group and the topics that it lacks. Only the name is required.',
    verb: 'Create',
    wide: true,
    fields: (values) => [
      { name: 'name', label: 'Name', required: true, half: true },
      { name: 'topic', label: 'Topic', placeholder: 'A new one of the same name', half: true },
      { name: 'partitions', ...PARTITIONS_INPUT, half: true },
      { name: 'replicas', ...REPLICAS_INPUT, half: true },
      Boolean(values.topic) && { name: 'start', label: 'Start at', options: STARTS },
      ...inputs(settingFields(values), {}),
    ],
    preview: async (values) => warningOf(await api('POST /console/queue/preview', request(values))),
    submit: (values) => api('POST /console/queue', request(values)).then(showWarning).then(() => `Created ${values.name}.`),
  })
}

/** @param {ReturnType<typeof settingFields>} fields @param {Values} initial */
const inputs = (fields, initial) => fields.map((f) =>
  ({ ...f, unset: undefined, ...f.type === 'checkbox' ? { checked: Boolean(initial[f.name]) } : { value: initial[f.name] } }))

/** @param {Page} page @param {string} queue @param {EffectiveSettings} now */
function editQueue(page, queue, now) {
  const initial = valuesOfQueue(now)
  /** Sends only what has changed, and so undoes nobody else's edit. @param {Values} values */
  function request(values) {
    const [before, after] = [settingsOf(initial), settingsOf(values)]
    if (!after.no_dead_letters) after.dead_letter_topic ||= `dlq.${queue}`
    const removed = Object.fromEntries(Object.keys(before.configs).map((key) => [key, '']))
    return { query: { queue }, body: { ...differences(before, after), configs: differences(before.configs, { ...removed, ...after.configs }) } }
  }
  ask(page, {
    title: `Edit ${queue}`,
    text: 'A change also applies to the jobs that wait.',
    verb: 'Save',
    wide: true,
    fields: (values) => inputs(settingFields({ ...initial, ...values }, now), initial),
    async preview(values) {
      const { warnings, new_topics } = await api('POST /console/queue/settings/preview', request(values))
      return [warnings.map((text) => notice('warn', sentence(text))), new_topics.map((name) => notice('info', `This creates the topic ${name} for dead letters.`))]
    },
    submit: (values) => api('PUT /console/queue/settings', request(values)).then(() => `Saved ${queue}.`),
  })
}

/** The settings that apply, under the labels of the form. @param {Page} page @param {string} queue @param {EffectiveSettings} now */
export function settingsCard(page, queue, now) {
  const values = valuesOfQueue(now)
  /** @param {ReturnType<typeof settingFields>[0]} field */
  function shown({ name, type, options, unset = '' }) {
    const value = values[name]
    if (type === 'checkbox') return value ? 'Yes' : 'No'
    if (options && !Array.isArray(options)) return options[value]
    return value ? value.split('\n').map((line) => h('div', {}, line === '-1' ? 'Unlimited' : line)) : muted(unset)
  }
  return card(
    page.writable && cardBar(h('div.push', {}, button('Edit', () => editQueue(page, queue, now)))),
    table('Settings', settingFields(values, now).filter((f) => !f.hidden), [
      { label: 'Setting', value: (f) => f.label.replace(', one per line', '') },
      { label: 'Value', cell: shown, classes: 'wrap' },
    ]))
}
