// Points the test helper at this package's binary, unless $SLUICE names another one.
process.env.SLUICE ||= require('./binary.js')()

// @ts-expect-error The build copies the helper from compat-tests/fixtures/node.
module.exports = require('./sluice.js')
