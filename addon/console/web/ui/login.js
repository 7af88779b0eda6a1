// The login form. The node keeps the session in a cookie that scripts cannot read, unless a proxy
// logs the user in and adds a token to each request.

import { messageOf, request } from '../lib/api.js'
import { h, patch } from '../lib/dom.js'
import { field, onSubmit } from './form.js'
import { button, notice } from './widgets.js'

/** @typedef {{ user: string, login_required: boolean, methods: string[], proxy?: { logout_url: string } }} Session */

/** @type {Record<string, import('./form.js').Field[]>} */
const FIELDS = {
  password: [
    { name: 'user', label: 'User', required: true, autocomplete: 'username' },
    { name: 'password', label: 'Password', required: true, type: 'password', autocomplete: 'current-password' },
  ],
  token: [{ name: 'token', label: 'OAuth token', required: true, type: 'password' }],
}

export const logo = () => h('img', { src: 'console/logo.svg', alt: '', width: 28, height: 28 })

/** Returns nothing if only a proxy could end the login, and its address for that is unknown. @param {Session} session */
export function logoutButton({ proxy }) {
  if (proxy) return proxy.logout_url && button('Log out', () => location.assign(proxy.logout_url), 'small')
  return button('Log out', () => request('DELETE', 'session').finally(() => location.reload()), 'small')
}

/** Only the load of a page lets a proxy send the browser to the identity provider. */
const proxyLoginPage = () => h('main.login', {}, h('div.card.stack', {},
  h('div.row', {}, logo(), h('h1', {}, 'Your session has ended')),
  button('Log in again', () => location.reload(), 'primary')))

/** @param {Session} session */
export function loginPage({ methods, proxy }) {
  if (proxy) return proxyLoginPage()
  const main = h('main.login')
  /** @param {string} method @param {string} [problem] */
  function draw(method, problem) {
    const onsubmit = onSubmit((body) => request('POST', 'session', { body })
      .then(() => location.reload(), (error) => draw(method, messageOf(error))))
    patch(main, h('form.card.stack', { onsubmit },
      h('div.row', {}, logo(), h('h1', {}, 'Log in to Sluice')),
      h('p.muted', {}, method ? 'Use your Kafka credentials. Your ACLs apply here too.' : 'This node needs a client certificate.'),
      FIELDS[method]?.map((f) => field(f)),
      problem && notice('bad', problem),
      method && h('button.primary', {}, 'Log in'),
      methods.filter((m) => m !== method).map((m) => button(`Use a ${m} instead`, () => draw(m)))))
  }
  draw(methods[0])
  return main
}
