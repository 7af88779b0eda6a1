// Buttons that copy text to the clipboard.

import { h } from '../lib/dom.js'
import { icon } from './icons.js'

const CONFIRMATION_MS = 1500

/** @param {string} label such as "Copy value" @param {() => string} text */
export const copyButton = (label, text) => iconButton('copy', label, async ({ currentTarget: button }) => {
  await copy(text(), button)
  button.replaceChildren(icon('check'))
  setTimeout(() => button.replaceChildren(icon('copy')), CONFIRMATION_MS)
})

/**
 * @param {import('./icons.js').IconName} symbol @param {string} label
 * @param {(event: { currentTarget: HTMLElement }) => unknown} onclick
 */
export const iconButton = (symbol, label, onclick) =>
  h('button.plain', { type: 'button', title: label, 'aria-label': label, onclick }, icon(symbol))

/**
 * Over plain HTTP from another host, browsers offer only the old command.
 * @param {string} text @param {HTMLElement} button
 */
async function copy(text, button) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  // Beside the button, because a modal dialog keeps the rest of the page from being selected.
  const source = /** @type {HTMLTextAreaElement} */ (h('textarea.visually-hidden', {}, text))
  button.after(source)
  source.select()
  document.execCommand('copy')
  source.remove()
  button.focus()
}
