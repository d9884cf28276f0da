// A server without users listens only on loopback addresses.
import { expect, test } from 'vitest'
import { exposureFault } from '../../../../server/core/auth/exposure.ts'

test.each([
  ['127.0.0.1', false],
  ['127.1.2.3', false],
  ['::1', false],
  ['localhost', false],
  ['::ffff:127.0.0.1', false],
  ['0.0.0.0', true],
  ['::', true],
  ['10.0.0.1', true],
  ['example.org', true],
  ['127.example.org', true]
])('without users, listening on %s is refused: %s', (host, isRefused) => {
  expect(exposureFault({ host, isOpen: true, isInsecure: false }) !== undefined).toBe(isRefused)
  expect(exposureFault({ host, isOpen: true, isInsecure: true })).toBeUndefined()
  expect(exposureFault({ host, isOpen: false, isInsecure: false })).toBeUndefined()
})
