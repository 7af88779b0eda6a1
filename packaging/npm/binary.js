// Exports a function that returns the path of this package's binary for the current platform.
const fs = require('node:fs')
const path = require('node:path')

const binaries = path.join(__dirname, 'bin')
const platform = `${process.platform}-${process.arch}`

/** @returns {string} */
module.exports = function binary() {
  if (!fs.existsSync(binaries)) {
    throw new Error('sluice-kafka is not built: install the file from `npm pack --ignore-scripts=false ./packaging/npm`')
  }
  const platforms = fs.readdirSync(binaries)
  if (!platforms.includes(platform)) {
    throw new Error(`sluice-kafka has no binary for ${platform}, only for ${platforms.join(', ')}`)
  }
  return path.join(binaries, platform, process.platform === 'win32' ? 'sluice.exe' : 'sluice')
}
