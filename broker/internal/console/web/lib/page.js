// The lifetime of one page: its URL parameters, its polling and its rendering.

import { messageOf, queryString } from './api.js'
import { h, patch } from './dom.js'
import { card, emptyState, notice } from '../ui/widgets.js'

/** @import { Content } from './dom.js' */
/** @import { Settings } from '../types.js' */

/** A slower load stretches the interval in proportion, which bounds a page's cost on a large cluster. */
const CHEAP_LOAD_MS = 40
const MAX_STRETCH = 5

export class Page {
  /** @type {() => Content} */
  #render = () => []
  #wake = () => {}
  #stale = false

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
    document.addEventListener('visibilitychange', () => this.#wake(), { signal })
  }

  /** Changes URL parameters without leaving the page. @param {Record<string, string | undefined>} changes */
  set(changes) {
    if (this.signal.aborted) return
    Object.assign(this.params, changes)
    history.replaceState(null, '', `#${this.path}${queryString(this.params)}`)
    this.redraw()
  }

  redraw() {
    if (!this.signal.aborted) patch(this.root, this.#render())
  }

  /** Loads the data again without waiting for the interval. */
  reload() {
    this.#stale = true
    this.#wake()
  }

  /** @param {() => Content} render */
  render(render) {
    this.#render = render
    this.redraw()
  }

  /**
   * Renders data and refreshes it while the tab is visible. After an error the last data stays.
   * @template T
   * @param {object} view
   * @param {(data?: T) => Node} view.header
   * @param {() => Promise<T>} view.load
   * @param {(data: T) => Content} view.body
   * @param {(data: T) => void} [view.rendered]
   * @param {number} [view.intervalMs]
   */
  async show({ header, load, body, rendered, intervalMs = 2000 }) {
    /** @type {T | undefined} */
    let data
    let problem = ''
    const placeholder = () => problem ? card(emptyState('alert', 'Cannot show this page', problem)) : h('div.loading')
    this.render(() => [
      header(data),
      data !== undefined && problem !== '' && notice('bad', `Not up to date. ${problem}`),
      data === undefined ? placeholder() : h('div.stack', {}, body(data)),
    ])
    while (!this.signal.aborted) {
      const start = performance.now()
      this.#stale = false
      try {
        data = await load()
        problem = ''
      } catch (error) {
        problem = messageOf(error)
      }
      const stretch = Math.max(1, Math.min(MAX_STRETCH, (performance.now() - start) / CHEAP_LOAD_MS))
      this.redraw()
      if (data !== undefined && !problem && !this.signal.aborted) rendered?.(data)
      if (!this.#stale) await this.#pause(stretch * intervalMs)
    }
  }

  /** @param {number} ms */
  async #pause(ms) {
    do {
      await new Promise((resolve) => {
        this.#wake = () => resolve(undefined)
        if (!document.hidden) setTimeout(resolve, ms)
      })
    } while (document.hidden)
  }
}
