// Usage: node pack.js add|remove
//
// Adds the test helper and this platform's binary to this directory for `npm pack`, or removes them.
const { spawnSync } = require('node:child_process')
const fs = require('node:fs')
const path = require('node:path')

const repository = path.join(__dirname, '..', '..')
const binaries = path.join(__dirname, 'bin')
const helper = path.join(__dirname, 'sluice.js')

/** @returns {void} */
function add() {
  const platform = `${process.platform}-${process.arch}`
  const goPlatform = platform.replace('win32', 'windows').replace('x64', 'amd64')
  const build = ['run', './packaging/stage', 'build', path.join(binaries, platform), goPlatform]
  const { error, status } = spawnSync('go', build, { cwd: repository, stdio: 'inherit' })
  if (error) console.error(`building sluice-kafka needs Go 1.21 or newer on the PATH: ${error.message}`)
  if (status !== 0) process.exit(1)
  fs.copyFileSync(path.join(repository, 'compat-tests/fixtures/node/sluice.js'), helper)
}

// An interrupted run may have left another platform's binary, so `add` also starts with this.
for (const added of [binaries, helper]) fs.rmSync(added, { recursive: true, force: true })
if (process.argv[2] === 'add') add()
