// The lifetime of one page: its URL parameters, its polling and its rendering.

import { messageOf, queryString } from './api.js'
import { h, patch } from './dom.js'
import { card, emptyState, loading, notice } from '../ui/widgets.js'

/** @import { Content } from './dom.js' */
/** @import { Settings } from '../types.js' */
/**
 * What a poll has loaded. After an error the last data stays.
 * @template T
 * @typedef {{ data?: T, problem: string, waitingSince?: number }} Polled
 */
/**
 * @template T
 * @typedef {object} Source
 * @property {() => Promise<T>} load
 * @property {(data: T) => void} [rendered]
 * @property {number} [intervalMs]
 * @property {boolean} [steady] keeps the interval however long a load takes
 */

/** The pause after a slow load is a multiple of its time, which bounds a page's cost on a large cluster. */
const PAUSE_PER_LOAD = 8
const MAX_STRETCH = 5
/** A load that takes longer shows its progress. */
const SLOW_LOAD_MS = 1000
/** After a wait of this length, the data on screen counts as out of date. */
const STALE_MS = 5000

export class Page {
  /** @type {() => Content} */
  #render = () => []
  /** Each ends the pause of a poll. @type {Set<() => void>} */
  #sleepers = new Set()
  #reloads = 0

  /** @param {HTMLElement} root @param {Settings} settings @param {AbortSignal} signal ends with the page */
  constructor(root, settings, signal) {
    const url = new URL(location.hash.replace(/^#\/*/, '/'), location.origin)
    this.root = root
    this.settings = settings
    this.signal = signal
    this.path = url.pathname
    /** @type {Record<string, string | undefined>} */
    this.params = Object.fromEntries(url.searchParams)
    this.writable = settings.access === 'write'
    document.addEventListener('visibilitychange', () => this.reload(), { signal })
  }

  /** Changes URL parameters without leaving the page. @param {Record<string, string | undefined>} changes */
  set(changes) {
    if (this.signal.aborted) return
    Object.assign(this.params, changes)
    history.replaceState(null, '', `#${this.path}${queryString(this.params)}`)
    this.redraw()
  }

  /** Shows an exception instead of throwing it, so that polling goes on and later data can be shown. */
  redraw() {
    if (this.signal.aborted) return
    try {
      patch(this.root, this.#render())
    } catch (error) {
      console.error(error)
      patch(this.root, card(emptyState('alert', 'Cannot show this page', messageOf(error))))
    }
  }

  /** Loads the data again without waiting for the interval. */
  reload() {
    this.#reloads++
    for (const wake of this.#sleepers) wake()
    this.#sleepers.clear()
  }

  /** @param {() => Content} render */
  render(render) {
    this.#render = render
    this.redraw()
  }

  /**
   * Renders the page's main data, and refreshes it while the tab is visible.
   * @template T
   * @param {Source<T> & { header: (data?: T) => Node, body: (data: T, isFresh: boolean) => Content }} view
   */
  show({ header, body, ...source }) {
    const polled = this.poll(source)
    this.render(() => {
      const { data, problem, waitingSince } = polled
      const placeholder = () => problem ? card(emptyState('alert', 'Cannot show this page', problem)) : loading(waitingSince)
      return [
        header(data),
        data !== undefined && waitingSince !== undefined && h('progress.refreshing', { 'aria-label': 'Refreshing' }),
        data !== undefined && problem !== '' && notice('bad', `Not up to date. ${problem}`),
        data === undefined ? placeholder() : h('div.stack', {}, body(data, problem === '')),
      ]
    })
  }

  /**
   * Keeps data fresh and redraws the page with it. Each poll runs by itself, so a slow part of a page
   * does not hold up the others.
   * @template T @param {Source<T>} source @returns {Polled<T>}
   */
  poll(source) {
    /** @type {Polled<T>} */
    const polled = { problem: '' }
    this.#repeat(source, polled)
    return polled
  }

  /** @template T @param {Source<T>} source @param {Polled<T>} polled */
  async #repeat({ load, rendered, intervalMs = 2000, steady }, polled) {
    while (!this.signal.aborted) {
      const [start, reloads] = [performance.now(), this.#reloads]
      const progress = setInterval(() => {
        polled.waitingSince = start
        const isStale = polled.data !== undefined && performance.now() - start >= STALE_MS
        if (isStale) polled.problem ||= 'The node is not responding.'
        this.redraw()
      }, SLOW_LOAD_MS)
      try {
        polled.data = await load()
        polled.problem = ''
      } catch (error) {
        polled.problem = messageOf(error)
      }
      clearInterval(progress)
      polled.waitingSince = undefined
      const stretched = Math.min(MAX_STRETCH * intervalMs, PAUSE_PER_LOAD * (performance.now() - start))
      this.redraw()
      try {
        if (polled.data !== undefined && !polled.problem && !this.signal.aborted) rendered?.(polled.data)
      } catch (error) {
        polled.problem = messageOf(error)
        this.redraw()
      }
      if (reloads === this.#reloads) await this.#pause(steady ? intervalMs : Math.max(intervalMs, stretched))
    }
  }

  /** @param {number} ms */
  async #pause(ms) {
    do {
      await new Promise((resolve) => {
        const wake = () => resolve(this.#sleepers.delete(wake))
        this.#sleepers.add(wake)
        if (!document.hidden) setTimeout(wake, ms)
      })
    } while (document.hidden)
  }
}
