// Compares texts line by line.

/** @typedef {{ kind: 'same' | 'removed' | 'added', text: string }} DiffLine */

/** Beyond this many pairs of lines, the part that differs counts as replaced whole. */
const MAX_PAIRS = 4_000_000

/** Keeps the longest common subsequence. @param {string[]} before @param {string[]} after @returns {DiffLine[]} */
export function diff(before, after) {
  const shorter = Math.min(before.length, after.length)
  let [head, tail] = [0, 0]
  while (head < shorter && before[head] === after[head]) head++
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++
  return [
    ...marked('same', before.slice(0, head)),
    ...differing(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...marked('same', before.slice(before.length - tail)),
  ]
}

/** @param {DiffLine['kind']} kind @param {string[]} lines */
const marked = (kind, lines) => lines.map((text) => ({ kind, text }))

/** @param {string[]} a @param {string[]} b @returns {DiffLine[]} */
function differing(a, b) {
  if (a.length * b.length > MAX_PAIRS) return [...marked('removed', a), ...marked('added', b)]
  // common[i][j] is the number of lines that a from i and b from j have in common.
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1))
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1])
    }
  }
  /** @type {DiffLine[]} */
  const lines = []
  let [i, j] = [0, 0]
  while (i < a.length && j < b.length) {
    const kind = a[i] === b[j] ? 'same' : common[i + 1][j] >= common[i][j + 1] ? 'removed' : 'added'
    lines.push({ kind, text: kind === 'added' ? b[j] : a[i] })
    if (kind !== 'added') i++
    if (kind !== 'removed') j++
  }
  return [...lines, ...marked('removed', a.slice(i)), ...marked('added', b.slice(j))]
}
