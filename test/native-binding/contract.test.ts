// Checks that the addon exports exactly the functions that native/index.d.cts declares.
// asan: yes
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import native from '#native'
import { contract } from './support/frames.ts'
import { failure } from './support/jobs.ts'

test('exports exactly the functions of index.d.cts', () => {
  const contract = ['index', 'encryption', 'mirrors', 'ports', 'segments']
    .map((name) => readFileSync(new URL(`../../native/${name}.d.cts`, import.meta.url), 'utf8'))
    .join('')
  const declared = [...contract.matchAll(/^ {2}function (\w+)/gm)].map((match) => match[1])
  expect(Object.keys(native).sort()).toEqual(declared.sort())
  for (const value of Object.values(native)) expect(value).toBeTypeOf('function')
})

test('about() returns the checksum implementation and the room in frames', () => {
  const about = native.about(contract)
  expect(['sse4.2', 'armv8', 'software']).toContain(about.crc32c)
  expect(about).toMatchObject({ contract, frameStartBytes: expect.any(Number), frameEndBytes: 8, hasTimers: true })
})

test('about() rejects JavaScript of another version', () => {
  const calls = native as unknown as { about(...args: unknown[]): unknown }
  // JavaScript of version 1 passes no number.
  for (const args of [[], [contract - 1], [contract + 1]]) {
    const { code, message } = failure(() => calls.about(...args))
    expect(code).toBe('UNSUPPORTED')
    expect(message).toContain(`(contracts ${args[0] ?? 1} and ${contract}): install varve again`)
  }
})

test('crc32c returns the standard check value, and continues from a start value', () => {
  const bytes = Buffer.from('123456789')
  expect(native.crc32c(bytes)).toBe(0xe3069283)
  expect(native.crc32c(bytes.subarray(4), native.crc32c(bytes.subarray(0, 4)))).toBe(0xe3069283)
})

test('freeBuffer detaches a buffer', () => {
  const bytes = new Uint8Array(new ArrayBuffer(100_000)).fill(7)
  native.freeBuffer(bytes.buffer)
  expect(bytes.length).toBe(0)
  native.freeBuffer(bytes.buffer)
  expect(failure(() => native.freeBuffer({} as ArrayBuffer)).code).toBe('INVALID_ARGUMENT')
})

test('fillRandom() fills exactly its view, or reports that it has filled nothing', () => {
  const [whole, other, long] = [Buffer.alloc(96), Buffer.alloc(32), Buffer.alloc(257)]
  expect(native.fillRandom(whole.subarray(32, 64))).toBe(true)
  native.fillRandom(other)
  expect(other.equals(whole.subarray(32, 64))).toBe(false)
  expect(native.fillRandom(long)).toBe(false)
  expect(Buffer.concat([whole.subarray(0, 32), whole.subarray(64), long]).every((byte) => byte === 0)).toBe(true)
})
