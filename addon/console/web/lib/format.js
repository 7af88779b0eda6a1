// Formats values for display. 64-bit integers arrive as strings and never become a Number here.

const integers = new Intl.NumberFormat('en')
const tenths = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })
const fractions = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 })

/** A negative value is unknown. @param {string | number | bigint} n */
export const integer = (n) => BigInt(n) < 0n ? '–' : integers.format(BigInt(n))

/** A measurement, with two digits or all of its whole part. @param {number} n */
export const decimal = (n) => n < 10 ? fractions.format(n) : integers.format(Math.round(n))

/** @param {string | number | bigint} n @param {string} noun */
export const plural = (n, noun) => `${integer(n)} ${noun}${BigInt(n) === 1n ? '' : 's'}`

/** Makes a sentence of a clause. One that starts with a config's name keeps its case. @param {string} clause */
export const sentence = (clause) => `${/^\S*\./.test(clause) ? clause : clause.charAt(0).toUpperCase() + clause.slice(1)}.`

/** @template T @param {T[]} items @param {(item: T) => string | number | bigint} value */
export const sum = (items, value) => items.reduce((total, item) => total + BigInt(value(item)), 0n)

/** Leaves out unknown lags. @param {{ lag: string }[]} groups */
export const totalLag = (groups) => sum(groups.filter((g) => BigInt(g.lag) > 0n), (g) => g.lag)

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, n)) / 10))
  return `${power === 0 ? decimal(n) : tenths.format(n / 1024 ** power)} ${units[power]}`
}

/** @param {number} ms */
export function duration(ms) {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000 })
  const [unit, size] = units.find(([, size]) => ms >= size) ?? ['ms', 1]
  return `${size === 1 ? decimal(Math.max(0, ms)) : tenths.format(ms / size)} ${unit}`
}

/** Local time for an input, as 2026-01-31T14:05:09.123, or '' if it is no date. @param {string | number} ms */
export function localTime(ms) {
  const local = new Date(Number(ms) - new Date(Number(ms)).getTimezoneOffset() * 60_000)
  return Number.isNaN(local.getTime()) ? '' : local.toISOString().slice(0, -1)
}

/** The local zone at a time, as UTC or +05:30. It changes with daylight saving. @param {string | number} ms */
function zone(ms) {
  const ahead = -Math.round(new Date(Number(ms)).getTimezoneOffset())
  const digits = (/** @type {number} */ n) => String(Math.floor(n)).padStart(2, '0')
  return ahead === 0 ? 'UTC' : `${ahead < 0 ? '-' : '+'}${digits(Math.abs(ahead) / 60)}:${digits(Math.abs(ahead) % 60)}`
}

/**
 * Local time with its zone, as 2026-01-31 14:05:09.123 +01:00.
 * @param {string | number} ms @param {{ date?: boolean, milliseconds?: boolean }} [shown]
 */
export function timestamp(ms, { date = true, milliseconds = true } = {}) {
  if (Number(ms) < 0) return '–'
  const [day, time] = localTime(ms).split('T')
  if (!time) return String(ms)
  return [date && day, milliseconds ? time : time.split('.')[0], zone(ms)].filter(Boolean).join(' ')
}

/**
 * As "orders 0, 1 · payments 2".
 * @param {{ topic: string, partition: number }[]} list @param {number} [more] how many the list leaves out
 */
export const partitions = (list, more) => [...Map.groupBy(list, (p) => p.topic)]
  .map(([topic, group]) => `${topic} ${group.map((p) => p.partition).join(', ')}`)
  .concat(more ? [`${integer(more)} more`] : []).join(' · ') || '–'
