// The login form. The node keeps the session in a cookie that scripts cannot read.

import { messageOf, request } from '../lib/api.js'
import { h, patch } from '../lib/dom.js'
import { field, onSubmit } from './form.js'
import { button, notice } from './widgets.js'

/** @typedef {{ user: string, login_required: boolean, methods: string[] }} Session */

/** @type {Record<string, import('./form.js').Field[]>} */
const FIELDS = {
  password: [
    { name: 'user', label: 'User', required: true, autocomplete: 'username' },
    { name: 'password', label: 'Password', required: true, type: 'password', autocomplete: 'current-password' },
  ],
  token: [{ name: 'token', label: 'OAuth token', required: true, type: 'password' }],
}

export const logo = () => h('img', { src: 'console/logo.svg', alt: '', width: 28, height: 28 })

/** @param {Session} session */
export function loginPage({ methods }) {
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
