// Parses JSON into a tree that points into its text, so that numbers keep every digit and members
// their order. It does not touch the DOM.

/**
 * @typedef {object} JSONNode
 * @property {string | number} [key] a member's name, or an element's index
 * @property {JSONNode} [parent]
 * @property {JSONNode[]} [children] of an object or an array
 * @property {number} start
 * @property {number} end exclusive
 */

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s{}[\],:]+/g

/** Returns undefined unless the text is JSON. @param {string} text */
export function parseJSON(text) {
  try {
    JSON.parse(text)
  } catch {
    return undefined
  }
  /** @type {JSONNode | undefined} */
  let root
  /** The innermost object or array that has not ended. @type {JSONNode | undefined} */
  let open
  /** The name that precedes the next value. @type {string | undefined} */
  let name
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (open && (token === '}' || token === ']')) {
      open.end = index + 1
      open = open.parent
    } else if (open && text[open.start] === '{' && name === undefined) {
      name = JSON.parse(token)
    } else {
      /** @type {JSONNode} */
      const node = { key: name ?? open?.children?.length, parent: open, start: index, end: index + token.length }
      name = undefined
      root ??= node
      open?.children?.push(node)
      if (token === '{' || token === '[') {
        node.children = []
        open = node
      }
    }
  }
  return root
}

/** Rewrites the strings of JSON text without needless escapes. @param {string} json */
export const unescaped = (json) => json.replace(TOKEN, (token) =>
  token[0] === '"' && token.includes('\\') ? JSON.stringify(JSON.parse(token)) : token)

/** Returns jq's suffix for a member or an element. @param {string | number | undefined} key */
export const stepTo = (key) => typeof key === 'string' && /^[A-Za-z_]\w*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`

/** Returns jq's path of a node. @param {string} root such as ".value" @param {JSONNode} node */
export function pathOf(root, node) {
  let path = ''
  for (let at = node; at.parent; at = at.parent) path = stepTo(at.key) + path
  return root + path
}

/**
 * Returns the members that would make good columns, outermost first. It leaves out arrays' elements
 * and the schema of Connect's envelope.
 * @param {JSONNode} root @param {number} limit
 */
export function fieldsOf(root, limit) {
  const [fields, objects] = [/** @type {JSONNode[]} */ ([]), [root]]
  for (const object of objects) {
    for (const node of object.children ?? []) {
      if (fields.length === limit) return fields
      if (typeof node.key !== 'string' || isEnvelopeSchema(node)) continue
      if (typeof node.children?.[0]?.key === 'string') objects.push(node)
      else fields.push(node)
    }
  }
  return fields
}

/** @param {JSONNode} node */
export const isEnvelopeSchema = ({ key, parent }) =>
  key === 'schema' && parent?.children?.length === 2 && parent.children.some((n) => n.key === 'payload')
