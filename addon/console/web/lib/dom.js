// Builds and updates elements. Strings always become text nodes, never markup.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | Leaf[] | (Leaf | Leaf[])[]} Content */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: any) => unknown)>} Attributes */

const HANDLERS = /** @type {const} */ (['onclick', 'oninput', 'onchange', 'onsubmit', 'onpointermove', 'onpointerleave'])

/**
 * @param {string} selector a tag name with optional classes, such as "div.card"
 * @param {Attributes} [attributes] functions are event handlers; false and undefined are omitted
 * @param {Content[]} children
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.')
  const element = document.createElement(tag)
  element.classList.add(...classes.filter(Boolean))
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') Object.assign(element, { [name]: value })
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : String(value))
  }
  for (const node of toNodes(children)) element.append(node)
  return element
}

/** @param {string} tag @param {Record<string, string>} attributes @param {Element[]} children */
export function svg(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag)
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value)
  element.append(...children)
  return element
}

/**
 * Absent content becomes an empty text node, so that its siblings keep their positions in patch.
 * @param {Content[]} content
 */
const toNodes = (content) => content.flat(2)
  .map((leaf) => leaf instanceof Node ? leaf : new Text(leaf === false ? '' : String(leaf ?? '')))

/**
 * Makes parent's children equal to content. It reuses elements, so a refresh keeps the focus, the
 * selection and typed text. Elements whose data-key differs are not reused.
 * @param {Element} parent
 * @param {Content[]} content
 */
export function patch(parent, ...content) {
  const old = [...parent.childNodes]
  const fresh = toNodes(content)
  fresh.forEach((node, i) => old[i] ? update(old[i], node) : parent.append(node))
  for (const node of old.slice(fresh.length)) node.remove()
}

/** @param {ChildNode} old @param {Node} fresh */
function update(old, fresh) {
  if (old instanceof Text && fresh instanceof Text) {
    if (old.data !== fresh.data) old.data = fresh.data
  } else if (old instanceof HTMLElement && fresh instanceof HTMLElement &&
      old.tagName === fresh.tagName && old.dataset.key === fresh.dataset.key) {
    if (old instanceof HTMLCanvasElement) return // setting its size would clear it
    // What the user has typed stays, unless the page itself has changed the value.
    if (old instanceof HTMLInputElement && fresh instanceof HTMLInputElement && old.defaultValue !== fresh.defaultValue) old.value = fresh.value
    for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name)
    for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value)
    for (const name of HANDLERS) Object.assign(old, { [name]: fresh[name] })
    patch(old, [...fresh.childNodes])
  } else if (!old.isEqualNode(fresh)) {
    old.replaceWith(fresh)
  }
}

/** @param {string} selector @param {ParentNode} [root] */
export function find(selector, root = document) {
  const element = root.querySelector(selector)
  if (!(element instanceof HTMLElement)) throw new Error(`missing element ${selector}`)
  return element
}
