// Points the test helper at this package's binary, unless $SLUICE names another one.
const path = require('node:path')

/** @type {string} */
const binary = path.join(__dirname, process.platform === 'win32' ? 'sluice.exe' : 'sluice')
process.env.SLUICE ||= binary

// @ts-expect-error packaging/dist copies the helper from compat-tests/fixtures/node.
module.exports = require('./sluice.js')
