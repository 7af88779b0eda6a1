// Positions on the stage, and the paths that records take between them.

/** @typedef {[x: number, y: number]} Point */
/** @typedef {Map<string, DOMRect>} Anchors */

const CURVE_POINTS = 20

/** Returns the box of each anchor, relative to the stage. @param {Element} stage @returns {Anchors} */
export function measure(stage) {
  const origin = stage.getBoundingClientRect()
  return new Map([...stage.querySelectorAll('[data-anchor]')].map((element) => {
    const { x, y, width, height } = element.getBoundingClientRect()
    return [element.getAttribute('data-anchor') ?? '', new DOMRect(x - origin.x, y - origin.y, width, height)]
  }))
}

/** @param {number} from @param {number} to @param {number} t */
export const mix = (from, to, t) => from + (to - from) * t

/** @param {(t: number) => Point} at */
const curve = (at) => Array.from({ length: CURVE_POINTS + 1 }, (_, i) => at(i / CURVE_POINTS))

/** @param {DOMRect} box */
const middle = (box) => box.y + box.height / 2

/**
 * An S-curve from one box to another on its right. It is empty in the stacked, narrow layout.
 * @param {DOMRect | undefined} from @param {DOMRect | undefined} to
 */
export const wire = (from, to) => from && to && from.right < to.left
  ? curve((t) => [mix(from.right, to.left, t * (1.5 - 1.5 * t + t * t)), mix(middle(from), middle(to), t * t * (3 - 2 * t))])
  : []

/** An arc between two points. @param {Point} from @param {Point} to */
export const hop = (from, to) => curve((t) => [mix(from[0], to[0], t), mix(from[1], to[1], t) + 52 * t * (1 - t)])

/** The point at fraction t of a path, by index. @param {Point[]} path @param {number} t @returns {Point} */
export function along(path, t) {
  const position = t * (path.length - 1)
  const [a, b] = [path[Math.floor(position)], path[Math.ceil(position)]]
  return [mix(a[0], b[0], position % 1), mix(a[1], b[1], position % 1)]
}
