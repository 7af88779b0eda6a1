// What the suites in this folder share: where the broker is, names that nobody else has, and waiting for a condition.
import { randomBytes } from 'node:crypto'
import assert from 'node:assert/strict'

export const bootstrap = process.env.BOOTSTRAP
export const auditing = process.env.SERVER === 'none'
export const limit = { timeout: 1000 * (process.env.AUDIT_TIMEOUT ?? 90) }

export const unique = what => `${what}-${randomBytes(6).toString('hex')}`

export async function until(what, condition, seconds = 60) {
  const deadline = Date.now() + seconds * 1000
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `gave up after ${seconds} s: ${what}`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}
