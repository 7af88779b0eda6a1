// Calls the admin port. URLs are relative, so the console also works behind a path prefix.

/** @import { Routes } from '../types.js' */
/** @typedef {Record<string, string | number | boolean | string[] | undefined>} Query */
/** @typedef {{ query?: Query, path?: Record<string, string | number>, body?: object, signal?: AbortSignal, keepalive?: boolean }} Options */

/** The node gives up a request after 20 s, so one that takes longer than this has got lost. */
const TIMEOUT_MS = 30_000
/** The pause before something that has failed in an outage is tried again. */
const RETRY_MS = 2000

/** A failure that is not a refusal: it may pass, and the request may have taken effect. */
export class Outage extends Error {}

export const retryPause = () => new Promise((resolve) => setTimeout(resolve, RETRY_MS))

/** Encodes the parameters that are not empty, with a leading "?". @param {Query} query */
export function queryString(query) {
  const pairs = Object.entries(query)
    .flatMap(([name, value]) => [value ?? ''].flat().filter((v) => v !== '').map((v) => [name, String(v)]))
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : ''
}

/** The topic whose page is open. @type {{ name: string, id: string } | undefined} */
let shownTopic

/**
 * Makes every request about a topic name it by its ID, until the signal. The node then refuses to act
 * on another topic that has got the name, whichever dialog asks.
 * @param {{ name: string, id: string }} topic @param {AbortSignal} signal
 */
export function pinTopic({ name, id }, signal) {
  if (signal.aborted) return
  shownTopic = { name, id }
  signal.addEventListener('abort', () => { shownTopic = undefined })
}

/** @param {string} path @param {Query} [query] */
export function apiURL(path, query = {}) {
  const topic = query.kind === 'topic' ? query.name : query.topic
  return `api/v1${path}${queryString({ ...query, topic_id: topic === shownTopic?.name ? shownTopic?.id : undefined })}`
}

/**
 * @template {keyof Routes} R
 * @param {R} route
 * @param {Options} [options]
 * @returns {Promise<Routes[R]>}
 */
export function api(route, options = {}) {
  const [method, pattern] = route.split(' ')
  const path = pattern.replace(/{(\w+)}/g, (_, name) => encodeURIComponent(options.path?.[name] ?? ''))
  return request(method, apiURL(path, options.query), options)
}

/** @param {string} method @param {string} url @param {Options} [options] @returns {Promise<any>} */
export async function request(method, url, options) {
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...options?.signal ? [options.signal] : []])
  const text = await (await send(method, url, { ...options, signal })).text().catch(unreachable)
  return text ? JSON.parse(text) : undefined
}

/** @param {unknown} cause @returns {never} */
export function unreachable(cause) {
  throw new Outage('Cannot reach the node. Check that Sluice is running.', { cause })
}

/**
 * Returns a successful response, or throws the reason for the failure.
 * @param {string} method @param {string} url @param {Options} [options]
 */
export async function send(method, url, { body, signal, keepalive } = {}) {
  const headers = { 'Content-Type': 'application/json' }
  const response = await fetch(url, { method, headers, signal, keepalive, body: body && JSON.stringify(body) }).catch(unreachable)
  if (response.ok) return response
  if (response.status === 401) dispatchEvent(new Event('unauthenticated'))
  if (response.status === 414 || response.status === 431) throw new Error('The request is too long for the node or its proxy. For an export, choose one partition.')
  const reason = await reasonOf(response).catch(unreachable) || `The request has failed with HTTP status ${response.status}.`
  throw response.status >= 500 ? new Outage(reason) : new Error(reason)
}

/** Returns nothing for a proxy's error page. @param {Response} response @returns {Promise<string>} */
async function reasonOf(response) {
  const type = response.headers.get('Content-Type') ?? ''
  if (type.includes('json')) return (await response.json()).error
  return type.includes('html') ? '' : (await response.text()).trim()
}

/** @param {unknown} error */
export const messageOf = (error) => error instanceof Error ? error.message : String(error)
