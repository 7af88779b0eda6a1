// Modal dialogs and toasts.

import { messageOf } from '../lib/api.js'
import { find, h, patch } from '../lib/dom.js'
import { field, onSubmit, valuesOf } from './form.js'
import { icon } from './icons.js'
import { button, notice, row } from './widgets.js'

/** @import { Content } from '../lib/dom.js' */
/** @import { Page } from '../lib/page.js' */
/** @import { Field, Values } from './form.js' */

const TOAST_MS = 5000

/** @param {import('./widgets.js').Tone} tone @param {string} text */
export function toast(tone, text) {
  const element = find('#toasts').appendChild(notice(tone, text))
  setTimeout(() => element.remove(), TOAST_MS)
}

/** Shows the warning of a response, if it has one. @param {{ warning?: string }} response */
export function showWarning({ warning }) {
  if (warning) toast('warn', `Warning: ${warning}.`)
}

/** The warning of a preview, if it has one. @param {{ warning?: string }} response */
export const warningOf = ({ warning }) => warning && notice('warn', `Warning: ${warning}.`)

/** Runs an action that needs no confirmation. @param {Page} page @param {() => Promise<unknown>} action */
export async function attempt(page, action) {
  await action().catch((error) => toast('bad', messageOf(error)))
  page.reload()
}

/** @param {Page} page @param {string} selector @param {string} title @param {Content} content */
function open(page, selector, title, content) {
  const dialog = /** @type {HTMLDialogElement} */ (h(selector, { 'aria-label': title }, content))
  const remove = () => {
    dialog.remove()
    page.signal.removeEventListener('abort', remove)
  }
  dialog.addEventListener('close', remove)
  page.signal.addEventListener('abort', remove)
  if (!page.signal.aborted) document.body.appendChild(dialog).showModal()
  return dialog
}

/** Shows details at the side. @param {Page} page @param {string} title @param {Content[]} content */
export function drawer(page, title, ...content) {
  const close = h('button.push', { 'aria-label': 'Close' }, icon('close'))
  const dialog = open(page, 'dialog.drawer', title, h('div.stack', {}, row(h('h2', {}, title), close), ...content))
  dialog.setAttribute('closedby', 'any')
  close.onclick = () => dialog.close()
  return dialog
}

/**
 * Asks for input or confirmation. If submit fails, the dialog stays open and shows why.
 * @param {Page} page
 * @param {object} options
 * @param {string} options.title
 * @param {string} [options.text]
 * @param {Content} [options.details] below the text
 * @param {(values: Values) => (Field | false)[]} [options.fields] called again after each change
 * @param {(values: Values) => Promise<Content>} [options.preview] of the effect; called again after each change
 * @param {string} [options.typed] a name that the user must type to confirm
 * @param {boolean} [options.wide]
 * @param {string} options.verb the label of the submit button
 * @param {boolean} [options.danger]
 * @param {(values: Values) => Promise<unknown>} options.submit a string result is shown as a toast
 */
export function ask(page, { title, text, details, fields = () => [], preview, typed, wide, verb, danger, submit }) {
  const [inputs, effect, problem] = [h('div.fields'), h('div.slot'), h('div.slot')]
  const confirm = h(danger ? 'button.primary.danger' : 'button.primary', { disabled: typed !== undefined }, verb)
  const confirmation = typed !== undefined && { name: 'typed', label: `Type ${typed} to confirm` }
  /** @param {Values} values */
  const drawFields = (values) => patch(inputs, [...fields(values), confirmation].map((f) => f && field(f, 'dialog')))
  let previews = 0
  async function drawPreview() {
    previews++
    const own = previews
    const content = form.checkValidity() && await preview?.(valuesOf(form)).catch((error) => notice('warn', messageOf(error)))
    if (own === previews) patch(effect, content) // an earlier response may arrive later
  }
  const onsubmit = onSubmit(async (values) => {
    confirm.toggleAttribute('disabled', true)
    try {
      const result = await submit(values)
      dialog.close()
      if (typeof result === 'string') toast('good', result)
      page.reload()
    } catch (error) {
      if (!dialog.open) toast('bad', messageOf(error))
      patch(problem, notice('bad', messageOf(error)))
      problem.scrollIntoView({ block: 'center' }) // a long form hides it
    }
    confirm.toggleAttribute('disabled', false)
  })
  function onchange() {
    drawFields(valuesOf(form))
    if (preview) drawPreview()
  }
  function oninput() {
    if (typed !== undefined) confirm.toggleAttribute('disabled', valuesOf(form).typed !== typed)
    if (preview) drawPreview()
  }
  drawFields({})
  const form = /** @type {HTMLFormElement} */ (h('form.stack', { onsubmit, onchange, oninput },
    h('h2', {}, title), text && h('p.muted', {}, text), details, inputs, effect, problem,
    h('div.row.buttons', {}, button('Cancel', () => dialog.close(), 'push'), confirm)))
  /** @type {HTMLDialogElement} */
  const dialog = open(page, wide ? 'dialog.wide' : 'dialog', title, form)
  if (preview) drawPreview()
  return dialog
}

/**
 * A button for a destructive action, which asks first. It is absent on a read-only console.
 * @param {Page} page @param {string} verb @param {string} title @param {string} text
 * @param {() => Promise<unknown>} submit
 * @param {{ typed?: string, preview?: () => Promise<Content> }} [options] as for ask
 */
export const dangerButton = (page, verb, title, text, submit, options) =>
  page.writable && button(verb, () => ask(page, { title, text, verb, danger: true, submit, ...options }), 'danger')
