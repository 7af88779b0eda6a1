// Draws the end of each replica's log as a strip of blocks, with the high watermark and the groups'
// offsets. A block is one record or, when that would not fit the lag, a power of two of them.

/** @typedef {Record<'accent' | 'good' | 'warn' | 'violet' | 'text' | 'border' | 'border-strong', string>} Palette */
/**
 * A partition's offsets as currently drawn, which are fractional during a transition.
 * @typedef {object} Strip
 * @property {number} start
 * @property {number} watermark
 * @property {number} recent records appended in the last sample
 * @property {number[]} readers
 * @property {{ box: DOMRect, end: number, leader: boolean }[]} replicas
 */

const BLOCK_PX = 8

/** @param {DOMRect} box @param {number} records in the log @returns {import('./geometry.js').Point} */
export const newestBlock = (box, records) => [Math.min(box.x + records * BLOCK_PX, box.right - 2 * BLOCK_PX), box.y + box.height / 2]

/** @param {CanvasRenderingContext2D} pen @param {Palette} palette @param {Strip} strip */
export function drawLogs(pen, palette, { start, watermark, recent, readers, replicas }) {
  const newest = Math.max(...replicas.map((r) => r.end))
  const oldest = Math.max(start, Math.min(watermark, newest - recent, ...readers, ...replicas.map((r) => r.end)))
  for (const { box, end, leader } of replicas) {
    const blocks = Math.max(2, Math.floor(box.width / BLOCK_PX))
    const perBlock = 2 ** Math.ceil(Math.log2(Math.max(1, (newest - oldest) / (blocks - 1))))
    const first = Math.max(start, newest - (blocks - 1) * perBlock)
    const x = (/** @type {number} */ offset) => box.x + Math.max(0, Math.min(box.width, (offset - first) / perBlock * BLOCK_PX))
    /** @param {string} colour @param {number} from @param {number} to */
    const fill = (colour, from, to) => {
      pen.fillStyle = colour
      for (let i = 0; i <= blocks + 1; i++) {
        const offset = (Math.floor(first / perBlock) + i) * perBlock
        const [left, right] = [x(Math.max(offset, from)), x(Math.min(offset + 0.75 * perBlock, to))]
        if (left < right) pen.fillRect(left, box.y, right - left, box.height)
      }
    }
    fill(palette.border, end, Infinity)
    pen.globalAlpha = leader ? 0.9 : 0.5
    fill(leader ? palette.accent : palette.good, first, Math.min(end, watermark))
    pen.globalAlpha = 1
    fill(palette.warn, watermark, end)
    if (!leader) continue
    pen.fillStyle = palette.text
    pen.fillRect(x(watermark) - 2, box.y - 2, 2, box.height + 4)
    pen.fillStyle = palette.violet
    for (const offset of readers) pen.fill(new Path2D(`M${x(offset) - 1} ${box.bottom + 1}l4.5 6h-9z`))
  }
}
