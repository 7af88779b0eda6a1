// Line charts of the history that the brokers keep.

import { api } from '../lib/api.js'
import { h, svg } from '../lib/dom.js'
import { bytes, decimal, duration, timestamp } from '../lib/format.js'
import { card, cardBar, muted, toggle } from './widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Charts } from '../types.js' */
/** @import { Tone } from './widgets.js' */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {(value: number) => string} format
 * @property {(peak: number) => number} [ceiling] of the axis; by default a round decimal number
 * @property {[series: string, label: string, tone: Tone][]} lines
 */

const SAMPLE_MS = 5000
const SPANS = [{ minutes: 5, label: '5 min' }, { minutes: 15, label: '15 min' }, { minutes: 60, label: '1 h' }]
/** The plot's coordinates. The browser stretches them to its size. */
const [WIDTH, HEIGHT] = [1000, 100]

/** The next of 1, 2, 4, 6, 8, 10, 20 and so on, whose halves are round too. @param {number} n */
function roundUp(n) {
  const power = 10 ** Math.floor(Math.log10(n))
  return power * ([1, 2, 4, 6, 8].find((m) => m * power >= n) ?? 10)
}

/** Rounds up within the largest of the units that n reaches. @param {number[]} units descending */
const roundUpIn = (units) => (/** @type {number} */ n) => {
  const unit = units.find((u) => n >= u) ?? 1
  return unit * roundUp(n / unit)
}

/** @satisfies {Record<string, Chart>} */
const CHARTS = {
  records: { title: 'Records', format: (n) => `${decimal(n)}/s`, lines: [['records_in', 'Produced', 'info']] },
  bytes: {
    title: 'Bytes',
    format: (n) => `${bytes(n)}/s`,
    ceiling: roundUpIn([2 ** 30, 2 ** 20, 2 ** 10]),
    lines: [['bytes_in', 'In', 'info'], ['bytes_out', 'Out', 'violet']],
  },
  latency: { title: 'Request latency, p99', format: duration, lines: [['produce_p99_ms', 'Produce', 'info'], ['commit_p99_ms', 'Offset commit', 'violet']] },
  lag: { title: 'Lag', format: decimal, lines: [['lag', 'Records', 'violet']] },
  depth: { title: 'Depth', format: decimal, lines: [['queue_depth', 'Unfinished', 'info']] },
  age: { title: 'Age', format: duration, ceiling: roundUpIn([86_400_000, 3_600_000, 60_000]), lines: [['queue_age_ms', 'Oldest record', 'warn']] },
}

/**
 * Polls the history of a resource. Unless the URL chooses a span, it shows the shortest that holds all
 * of the history.
 * @param {Page} page @param {'cluster' | 'broker' | 'topic' | 'group' | 'queue'} kind @param {string} [name]
 */
export function history(page, kind, name) {
  let minutes = SPANS[0].minutes
  /** The point under the pointer, in every chart. @type {number | undefined} */
  let hovered

  async function load() {
    const read = () => api('GET /console/charts', { query: { kind, name, minutes } })
    const chosen = SPANS.find((s) => String(s.minutes) === page.params.minutes)
    minutes = chosen?.minutes ?? minutes
    const data = await read()
    const fitting = SPANS.find((s) => s.minutes * 60_000 >= data.end_ms - data.since_ms) ?? SPANS[SPANS.length - 1]
    if (chosen || fitting.minutes <= minutes) return data
    minutes = fitting.minutes
    return read()
  }
  const polled = page.poll({ load, intervalMs: SAMPLE_MS })

  /** @param {number | undefined} index */
  function hover(index) {
    if (index === hovered) return
    hovered = index
    page.redraw()
  }
  /** @param {number} span in minutes */
  function choose(span) {
    page.set({ minutes: String(span) })
    page.reload()
  }
  return {
    /** The newest value of a series, or -1. @param {string} series */
    latest: (series) => polled.problem ? -1 : latest(polled.data?.series[series] ?? []),
    /** @param {(keyof typeof CHARTS)[]} names */
    render(...names) {
      const { data, problem } = polled
      const offered = names.map((n) => /** @type {Chart} */ (CHARTS[n])).filter((c) => !data || c.lines[0][0] in data.series)
      const remark = problem || (data?.incomplete ? 'Incomplete: the cluster has more series than the brokers keep.' : '')
      return card(
        cardBar(h('h2', {}, 'History'), muted(remark || (data && hovered !== undefined ? timeOf(data, hovered) : '')),
          h('div.row.push', {}, SPANS.map((s) => toggle(s.label, s.minutes === minutes, () => choose(s.minutes), 'small')))),
        h('div.charts', {}, offered.map((chart) => figure(chart, data, hovered, hover))))
    },
  }
}

/** A broker may lack only its very last sample. @param {number[]} values */
const latest = (values) => values.slice(-2).findLast((v) => v >= 0) ?? -1

/** @param {Charts} data */
const pointsOf = (data) => Object.values(data.series)[0]?.length ?? 0

/** @param {Charts} data @param {number} index */
const timeOf = (data, index) => timestamp(data.end_ms - (pointsOf(data) - 1 - index) * data.step_ms, { date: false, milliseconds: false })

/**
 * @param {Chart} chart @param {Charts | undefined} data @param {number | undefined} hovered
 * @param {(index: number | undefined) => void} hover
 */
function figure({ title, format, ceiling = roundUp, lines }, data, hovered, hover) {
  const series = lines.map(([name, label, tone]) => ({ label, tone, values: data?.series[name] ?? [] }))
  const peak = Math.max(-1, ...series.flatMap((s) => s.values))
  const [top, last] = [ceiling(peak > 0 ? peak : 2), data ? pointsOf(data) - 1 : 0]
  /** @param {number} value */
  const text = (value) => value >= 0 ? format(value) : '–'
  /** @param {PointerEvent & { currentTarget: HTMLElement }} event */
  function onpointermove({ clientX, currentTarget }) {
    const { left, width } = currentTarget.getBoundingClientRect()
    hover(Math.max(0, Math.min(last, Math.round(last * (clientX - left) / width))))
  }
  return h('figure.chart', {},
    h('figcaption.row', {}, h('h3', {}, title), series.map(({ label, tone, values }) =>
      h(`span.legend.${tone}`, {}, `${label} `, h('strong', {}, text(hovered === undefined ? latest(values) : values[hovered]))))),
    h('div.axis.values', { 'aria-hidden': 'true' }, [top, top / 2, 0].map((v) => h('span', {}, v ? format(v) : '0'))),
    h('div.plot', { role: 'img', 'aria-label': `${title}, with a peak of ${text(peak)}`, onpointermove, onpointerleave: () => hover(undefined) },
      svg('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none' },
        svg('path', { class: 'rules', d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join('') }),
        ...series.flatMap(({ tone, values }) => paths(values, top, tone)),
        svg('path', { class: 'cursor', d: hovered === undefined ? '' : `M${WIDTH * hovered / Math.max(1, last)} 0V${HEIGHT}` })),
      data && peak < 0 && muted('No data yet')),
    h('div.axis.times', { 'aria-hidden': 'true' }, data && [0, Math.round(last / 2), last].map((i) => h('span', {}, timeOf(data, i)))))
}

/** Returns a line and the area below it, with gaps for unknown values. @param {number[]} values @param {number} top @param {Tone} tone */
function paths(values, top, tone) {
  /** @type {[x: string, y: string][][]} */
  const runs = []
  values.forEach((value, i) => {
    if (value < 0) return
    if (!(values[i - 1] >= 0)) runs.push([])
    runs[runs.length - 1].push([(WIDTH * i / (values.length - 1)).toFixed(1), (HEIGHT * (1 - value / top)).toFixed(1)])
  })
  /** The final step of no length makes a single point visible. @param {[string, string][]} run */
  const line = (run) => `M${run.map((point) => point.join(' ')).join('L')}h0`
  return [
    svg('path', { class: `area ${tone}`, d: runs.map((run) => `${line(run)}V${HEIGHT}H${run[0][0]}Z`).join('') }),
    svg('path', { class: `line ${tone}`, d: runs.map(line).join('') }),
  ]
}
