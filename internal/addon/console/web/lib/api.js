// Calls the admin port. URLs are relative, so the console also works behind a path prefix.

/** @import { Routes } from '../types.js' */
/** @typedef {Record<string, string | number | boolean | string[] | undefined>} Query */
/** @typedef {{ query?: Query, path?: Record<string, string | number>, body?: object, signal?: AbortSignal }} Options */

/** Encodes the parameters that are not empty, with a leading "?". @param {Query} query */
export function queryString(query) {
  const pairs = Object.entries(query)
    .flatMap(([name, value]) => [value ?? ''].flat().filter((v) => v !== '').map((v) => [name, String(v)]))
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : ''
}

/** @param {string} path @param {Query} [query] */
export const apiURL = (path, query = {}) => `api/v1${path}${queryString(query)}`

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
  const text = await (await send(method, url, options)).text()
  return text ? JSON.parse(text) : undefined
}

/**
 * Returns a successful response, or throws the reason for the failure.
 * @param {string} method @param {string} url @param {Options} [options]
 */
export async function send(method, url, { body, signal } = {}) {
  const headers = { 'Content-Type': 'application/json' }
  const response = await fetch(url, { method, headers, signal, body: body && JSON.stringify(body) })
    .catch((cause) => { throw new Error('Cannot reach the node. Check that Sluice is running.', { cause }) })
  if (response.ok) return response
  if (response.status === 401) dispatchEvent(new Event('unauthenticated'))
  const isJSON = response.headers.get('Content-Type')?.includes('json')
  throw new Error(isJSON ? (await response.json()).error : (await response.text()).trim())
}

/** @param {unknown} error */
export const messageOf = (error) => error instanceof Error ? error.message : String(error)
