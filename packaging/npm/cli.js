#!/usr/bin/env node
// The sluice command: runs this platform's binary, and passes on signals and the exit status.
const { spawn } = require('node:child_process')
const { constants } = require('node:os')
const { isatty } = require('node:tty')

const child = spawn(require('./binary.js')(), process.argv.slice(2), { stdio: 'inherit' })

// Ctrl-C reaches the binary directly, and a second interrupt would cut its shutdown short.
process.on('SIGINT', () => isatty(0) || child.kill('SIGINT'))
process.on('SIGTERM', () => child.kill('SIGTERM'))
if (process.platform !== 'win32') { // where kill throws for most of these
  for (const signal of /** @type {const} */ (['SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'])) process.on(signal, () => child.kill(signal))
}
child.on('exit', (code, signal) => {
  process.exitCode = signal ? 128 + constants.signals[signal] : (code ?? 1)
})
