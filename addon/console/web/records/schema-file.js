// The dialog that attaches a schema file to a topic, for records that name no registered schema.

import { api } from '../lib/api.js'
import { ask } from '../ui/dialog.js'
import { toBase64 } from './codec.js'

/** @import { Page } from '../lib/page.js' */

/** Reads the files of one of the dialog's inputs. @param {string} name */
function chosenFiles(name) {
  const input = /** @type {HTMLInputElement | null} */ (document.getElementById(`dialog-${name}`))
  return Promise.all([...input?.files ?? []].map(async (file) =>
    ({ name: file.name, base64: toBase64(new Uint8Array(await file.arrayBuffer())) })))
}

/** @param {Page} page @param {string} topic @param {() => void} changed */
export function attachSchemaFile(page, topic, changed) {
  ask(page, {
    title: 'Schema file',
    text: 'The topic keeps the schema, so the console and sluice consume --decode read its records without a registry.',
    verb: 'Save',
    fields: ({ remove }) => [
      { name: 'part', label: 'Schema of', options: { value: 'Values', key: 'Keys' } },
      !remove && { name: 'file', label: '.proto, descriptor set, .avsc or JSON Schema', type: 'file', required: true },
      !remove && { name: 'imports', label: 'Files that it imports', type: 'file', multiple: true },
      !remove && { name: 'message', label: 'Protobuf message', placeholder: 'If the file has several' },
      { name: 'remove', label: 'Remove the schema', type: 'checkbox' },
    ],
    async submit({ part, message, remove }) {
      const [[file = null], imports] = await Promise.all([chosenFiles('file'), chosenFiles('imports')])
      await api('PUT /console/topic/schemas', { query: { topic }, body: { key: part === 'key', file, imports, message } })
      changed()
      return remove ? 'Removed the schema.' : 'Attached the schema.'
    },
  })
}
