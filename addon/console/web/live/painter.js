// Animates the stage between samples. It stops drawing when nothing moves.

import { h } from '../lib/dom.js'
import { SAMPLE_MS } from './feed.js'
import { along, hop, measure, mix, wire } from './geometry.js'
import { drawLogs, newestBlock } from './logs.js'
import { partitionName, partitionsOf } from './model.js'

/** @import { Anchors, Point } from './geometry.js' */
/** @import { Palette } from './logs.js' */
/** @import { Model, Move } from './model.js' */

/** A transition lasts as long as the gap between the last two samples, up to this. */
const MAX_SPAN_MS = 3000
const FLIGHT_MS = 800
const MAX_DOTS_PER_MOVE = 4
/** The colour of each kind of move, and its delay, which shows cause before effect. */
const FLIGHTS = /** @type {const} */ ({ produce: ['accent', 0], copy: ['good', 600], consume: ['violet', 900] })
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

export class Painter {
  /** @type {{ path: Point[], colour: keyof Palette, startMs: number }[]} */
  #dots = []
  /** The offsets drawn last, from which the next transition starts. @type {Map<string, number>} */
  #drawn = new Map()
  #request = 0

  /** @param {import('../lib/page.js').Page} page */
  constructor(page) {
    this.root = page.root
    page.signal.addEventListener('abort', () => cancelAnimationFrame(this.#request))
  }

  /** Starts the transition to a sample whose stage has been rendered. @param {Model} model */
  paint(model) {
    const pen = this.root.querySelector('canvas')?.getContext('2d')
    const stage = pen?.canvas.parentElement
    if (!pen || !stage) return
    const [anchors, palette, startMs, from] = [measure(stage), paletteOf(stage), performance.now(), this.#drawn]
    const wires = wiresOf(model, anchors)
    const strips = stripsOf(model, anchors)
    const { clientWidth: width, clientHeight: height } = stage
    Object.assign(pen.canvas, { width: width * devicePixelRatio, height: height * devicePixelRatio })
    pen.scale(devicePixelRatio, devicePixelRatio)
    const animated = !reducedMotion.matches && model.moves.length > 0
    const spanMs = Math.max(SAMPLE_MS, Math.min(MAX_SPAN_MS, 1000 * (model.history.at(-1)?.seconds ?? 0)))
    if (animated) this.#launch(model, anchors, startMs, spanMs)
    this.#drawn = new Map()

    const draw = () => {
      const now = performance.now()
      const progress = animated ? Math.min(1, (now - startMs) / spanMs) : 1
      /** @type {Tween} */
      const tween = (key, target) => {
        const value = mix(from.get(key) ?? Number(target), Number(target), progress)
        this.#drawn.set(key, value)
        return value
      }
      pen.clearRect(0, 0, width, height)
      pen.strokeStyle = palette['border-strong']
      pen.stroke(wires)
      for (const strip of strips) drawLogs(pen, palette, strip(tween))
      this.#drawDots(pen, palette, now)
      if (progress < 1 || this.#dots.length > 0) this.#request = requestAnimationFrame(draw)
    }
    cancelAnimationFrame(this.#request)
    draw()
  }

  /** @param {Model} model @param {Anchors} anchors @param {number} now @param {number} spanMs */
  #launch({ frame, moves }, anchors, now, spanMs) {
    const partitions = partitionsOf(frame)
    for (const move of moves) {
      if (move.kind === 'append') continue
      const path = pathOf(move, anchors, partitions.get(move.partition))
      const [colour, delayMs] = FLIGHTS[move.kind]
      const count = path.length > 0 ? Math.min(MAX_DOTS_PER_MOVE, Math.ceil(Math.log2(1 + move.records))) : 0
      for (let i = 0; i < count; i++) {
        this.#dots.push({ path, colour, startMs: now + delayMs + spanMs * (i + Math.random() / 2) / count })
      }
    }
  }

  /** @param {CanvasRenderingContext2D} pen @param {Palette} palette @param {number} now */
  #drawDots(pen, palette, now) {
    this.#dots = this.#dots.filter((dot) => now < dot.startMs + FLIGHT_MS)
    for (const { path, colour, startMs } of this.#dots.filter((dot) => dot.startMs <= now)) {
      pen.fillStyle = palette[colour]
      for (const [radius, alpha] of [[6, 0.18], [3, 1]]) {
        pen.globalAlpha = alpha
        pen.beginPath()
        pen.arc(...along(path, (now - startMs) / FLIGHT_MS), radius, 0, 2 * Math.PI)
        pen.fill()
      }
    }
  }
}

/** @typedef {(key: string, target: string) => number} Tween */

/** Returns a function for each visible partition that gives its offsets now. @param {Model} model @param {Anchors} anchors */
function stripsOf({ frame, moves }, anchors) {
  const offsets = frame.groups.flatMap((g) => g.offsets.map((o) => ({ ...o, group: g.name })))
  const readers = Map.groupBy(offsets.filter((o) => o.committed !== '-1'), partitionName)
  return [...partitionsOf(frame)].filter(([id]) => anchors.has(`lane ${id}`)).map(([id, p]) => (/** @type {Tween} */ tween) => ({
    start: Number(p.start),
    watermark: tween(id, p.high_watermark),
    recent: moves.find((m) => m.kind === 'append' && m.partition === id)?.records ?? 0,
    readers: (readers.get(id) ?? []).map((o) => tween(`${id} group ${o.group}`, o.committed)),
    replicas: p.replicas.flatMap(({ broker, end }) => {
      const box = anchors.get(`log ${id} ${broker}`)
      return box && end !== '-1' ? [{ box, end: tween(`${id} ${broker}`, end), leader: broker === p.leader }] : []
    }),
  }))
}

/** @param {Model} model @param {Anchors} anchors */
function wiresOf({ frame }, anchors) {
  const paths = [
    ...frame.flows.map((f) => wire(anchors.get(`producer ${f.client_id}`), anchors.get(`lane ${partitionName(f)}`))),
    ...frame.groups.flatMap((g) => g.offsets.map((o) => wire(anchors.get(`lane ${partitionName(o)}`), anchors.get(`group ${g.name}`)))),
  ]
  return new Path2D(paths.filter((path) => path.length > 0).map((path) => `M${path.join(' ')}`).join(''))
}

/** @param {Move} move @param {Anchors} anchors @param {import('../types.js').Partition | undefined} state @returns {Point[]} */
function pathOf({ kind, actor, partition }, anchors, state) {
  const [lane, log] = [anchors.get(`lane ${partition}`), anchors.get(`log ${partition} ${state?.leader}`)]
  if (!log || !state) return []
  const head = (/** @type {DOMRect} */ box) => newestBlock(box, Number(state.high_watermark) - Number(state.start))
  if (kind === 'copy') {
    const follower = anchors.get(`log ${partition} ${actor}`)
    return follower ? hop(head(log), head(follower)) : []
  }
  const outer = kind === 'produce' ? wire(anchors.get(`producer ${actor}`), lane) : wire(lane, anchors.get(`group ${actor}`))
  if (outer.length === 0) return []
  return kind === 'produce' ? [...outer, ...hop(along(outer, 1), head(log))] : [...hop(head(log), outer[0]), ...outer]
}

/** Resolves the theme's colours, because a canvas does not understand CSS variables. @param {Element} parent */
function paletteOf(parent) {
  const probe = parent.appendChild(h('span', { hidden: true }))
  const colours = ['accent', 'good', 'warn', 'violet', 'text', 'border', 'border-strong'].map((name) => {
    probe.style.color = `var(--${name})`
    return [name, getComputedStyle(probe).color]
  })
  probe.remove()
  return /** @type {Palette} */ (Object.fromEntries(colours))
}
