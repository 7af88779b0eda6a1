// One search through a topic. The node returns a short page at a time, which gives progress and
// makes cancelling immediate.

import { Outage, api, messageOf, retryPause } from '../lib/api.js'
import { sum } from '../lib/format.js'

/** @import { KafkaRecord, Range } from '../types.js' */

const PAGE_RECORDS = 50
const MAX_RECORDS = 500
const TAIL_INTERVAL_MS = 700

/** @param {Range[]} ranges */
export const size = (ranges) => Number(sum(ranges, (r) => BigInt(r.end) - BigInt(r.start)))

export class Search {
  /** @type {KafkaRecord[]} */
  records = []
  running = false
  problem = ''
  /** Why the filter has passed over records, if it has. */
  skips = ''
  /** Offsets that the tail passed over because records arrived faster than it shows them. */
  skipped = 0
  /** Matches that have left the list to make room for later ones. */
  dropped = 0
  /** @type {Range[] | undefined} */
  #covered
  /** @type {Range[] | undefined} */
  #left
  #abort = new AbortController()
  #started = Promise.withResolvers()

  /** @param {import('../lib/api.js').Query} query @param {() => void} changed */
  constructor(query, changed) {
    this.query = query
    this.changed = changed
  }

  get covered() { return this.#covered }
  /** Resolves when the first request has ended, in whatever way. */
  get started() { return this.#started.promise }
  get total() { return size(this.#covered ?? []) }
  get remaining() { return size(this.#left ?? []) }
  get partitions() { return this.#covered?.map((r) => r.partition) ?? [] }

  cancel() { this.#abort.abort() }

  /** Reads on until there is another page of matches, or nothing is left. */
  async more() {
    const { signal } = this.#abort = new AbortController()
    this.running = true
    this.problem = ''
    try {
      for (let found = 0; found < PAGE_RECORDS && (!this.#left || this.remaining > 0);) {
        this.changed()
        const page = await this.#readThroughOutage(signal)
        this.#left = page.left
        this.dropped += Math.max(0, this.records.length + page.records.length - MAX_RECORDS)
        this.records = [...this.records, ...page.records].slice(-MAX_RECORDS)
        found += page.records.length
      }
    } catch (error) {
      if (!signal.aborted) this.problem = messageOf(error)
    }
    this.running = false
    this.changed()
  }

  /** @param {AbortSignal} signal */
  async #readThroughOutage(signal) {
    for (;;) {
      try {
        const page = await this.#read({ within: this.#left }, signal)
        this.problem = ''
        return page
      } catch (error) {
        if (signal.aborted || !(error instanceof Outage)) throw error
        this.problem = error.message
        this.changed()
        await retryPause()
      }
    }
  }

  /** Puts new records in front until cancelled. It keeps trying through errors such as an election. */
  async tail() {
    const { signal } = this.#abort = new AbortController()
    while (!signal.aborted) {
      if (!document.hidden) {
        this.problem = await this.#readNewer(signal).then(() => '', messageOf)
        if (!signal.aborted) this.changed()
      }
      await new Promise((resolve) => setTimeout(resolve, TAIL_INTERVAL_MS))
    }
  }

  /** @param {AbortSignal} signal */
  async #readNewer(signal) {
    const after = this.#covered
    const page = await this.#read({ after }, signal)
    if (after) this.skipped += size(page.left)
    this.#covered = page.covered
    this.records = [...page.records, ...this.records].slice(0, 2 * PAGE_RECORDS)
  }

  /** @param {{ within?: Range[], after?: Range[] }} body @param {AbortSignal} signal */
  async #read(body, signal) {
    try {
      const page = await api('POST /console/records/search', { query: this.query, body, signal })
      this.skips ||= page.problem ?? ''
      this.#covered ??= page.covered
      return page
    } finally {
      this.#started.resolve(undefined)
    }
  }
}
