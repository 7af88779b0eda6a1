// A folding view of JSON. It creates elements only for what is unfolded, so size does not slow it.

import { h } from '../lib/dom.js'
import { integer, plural } from '../lib/format.js'
import { copyButton } from '../ui/copy.js'
import { button } from '../ui/widgets.js'
import { isEnvelopeSchema, unescaped } from './json.js'

/** @import { Content } from '../lib/dom.js' */
/** @import { JSONNode } from './json.js' */
/** @typedef {(node: JSONNode, json: string) => Content} Actions further buttons of a value, given its text */

/** The lines that are unfolded at first, and the children that one click adds. */
const FIRST_LINES = 120
const MORE_CHILDREN = 100
const MAX_STRING_LENGTH = 600

/** @param {string} text @param {JSONNode} root parsed from text @param {Actions} [actions] */
export function jsonTree(text, root, actions = () => []) {
  const unfolded = firstUnfolded(root)
  /** @param {JSONNode} node */
  const source = (node) => unescaped(text.slice(node.start, node.end))

  /** @param {JSONNode} node @returns {HTMLElement} */
  function draw(node) {
    const name = typeof node.key === 'string' && [h('span.json-key', {}, JSON.stringify(node.key.slice(0, MAX_STRING_LENGTH))), ': ']
    const copied = () => text[node.start] === '"' ? JSON.parse(source(node)) : source(node)
    const tools = node.parent && h('span.tools', {}, copyButton('Copy', copied), !node.children && actions(node, source(node)))
    if (!node.children) return h('div.line', {}, h('span', {}, name, scalar(source(node))), tools)

    const [opening, closing] = [text[node.start], text[node.end - 1]]
    if (node.children.length === 0) return h('div.line', {}, h('span', {}, name, opening + closing))
    const isOpen = unfolded.has(node)
    const count = h('span.muted', {}, ` ${plural(node.children.length, opening === '{' ? 'field' : 'item')} `)
    const element = h('div', {},
      h('div.line', {}, h('button.fold', { type: 'button', 'aria-expanded': String(isOpen), onclick }, name, opening, !isOpen && [count, closing]), tools),
      isOpen && [h('div.children', {}, children(node.children, 0)), h('div.line', {}, closing)])
    function onclick() {
      if (!unfolded.delete(node)) unfolded.add(node)
      const fresh = draw(node)
      element.replaceWith(fresh)
      fresh.querySelector('button')?.focus()
    }
    return element
  }

  /** @param {JSONNode[]} nodes @param {number} first @returns {HTMLElement[]} */
  function children(nodes, first) {
    const next = first + MORE_CHILDREN
    const drawn = nodes.slice(first, next).map(draw)
    if (next >= nodes.length) return drawn
    const more = h('div.line', {}, button(`Show more (${integer(nodes.length - next)} left)`, () => more.replaceWith(...children(nodes, next)), 'small'))
    return [...drawn, more]
  }

  return h('div.tree', { tabindex: 0, role: 'group', 'aria-label': 'JSON' }, draw(root))
}

/** Unfolds the root, and then level by level whatever still fits. @param {JSONNode} root */
function firstUnfolded(root) {
  const unfolded = new Set([root])
  let lines = root.children?.length ?? 0
  for (const parent of unfolded) {
    for (const node of parent.children?.slice(0, MORE_CHILDREN) ?? []) {
      if (!node.children || isEnvelopeSchema(node) || lines + node.children.length >= FIRST_LINES) continue
      unfolded.add(node)
      lines += node.children.length + 1
    }
  }
  return unfolded
}

/** @param {string} json */
function scalar(json) {
  const element = h(json[0] === '"' ? 'span.json-string' : 'span.json-literal', {}, json.slice(0, MAX_STRING_LENGTH))
  if (json.length > MAX_STRING_LENGTH) {
    element.append('… ', button(`Show all ${integer(json.length)} characters`, () => element.replaceChildren(json), 'small'))
  }
  return element
}
