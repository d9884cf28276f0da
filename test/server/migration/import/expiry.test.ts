// Tests which numbers `varve import` takes for a time of expiry.
import { expect, test } from 'vitest'
import type { ReadOptions } from '../../../../server/migration/import/read.ts'
import { nowMs, read } from './support.ts'

/** The time and the report, or the error. CSV, JSON lines and YAML have to agree; the entry is in line 2 of each. */
async function expiryOf(fields: Record<string, number>, options: Partial<ReadOptions> = {}) {
  const record = { key: 'a', value: 'b', ...fields }
  const found = [
    await read('csv', `${Object.keys(record)}\n${Object.values(record)}\n`, options),
    await read('jsonl', `\n${JSON.stringify(record)}\n`, options),
    await read('yaml', `\n- ${JSON.stringify(record)}\n`, options)
  ].map(({ entries, fault, report }) => fault ?? [entries[0]?.expiresAt, ...report])
  expect(found).toEqual([found[0], found[0], found[0]])
  return found[0]
}

const refusal = /^file:2: .* --time-unit .* ttl/

test.each([20301231, 86_400_000, 1_209_600_000, 31_536_000_000, 203012311200, 253402300799])(
  '%d may be a duration, a date or a time in another unit, and is refused',
  async (number) => {
    expect(await expiryOf({ expires: number })).toMatch(refusal)
    expect(await expiryOf({ expiresAt: number })).toMatch(refusal)
  }
)

test.each([20301231120000, 1_800_000_000_000_000, Number.MAX_SAFE_INTEGER])(
  '%d is milliseconds only under the name that an export writes',
  async (number) => {
    expect(await expiryOf({ expires: number })).toMatch(refusal)
    expect(await expiryOf({ expiresAt: number })).toEqual([number, expect.stringMatching(/2286.*--time-unit/)])
  }
)

test('--time-unit settles the unit', async () => {
  expect(await expiryOf({ expires: 253402300799 }, { timeUnit: 'seconds' })).toEqual([253402300799000])
  expect(await expiryOf({ expiresAt: 1 }, { timeUnit: 'milliseconds' })).toEqual([1])
  expect(await expiryOf({ expiresAt: nowMs * 1000 }, { timeUnit: 'microseconds' })).toEqual([nowMs])
})

test('a time that cannot be stored is refused', async () => {
  expect(await expiryOf({ expires: 1e15 }, { timeUnit: 'seconds' })).toMatch(/^file:2: .* after the year 287396/)
  expect(await expiryOf({ ttl_seconds: 1e15 })).toMatch(/^file:2: .* after the year 287396/)
})

test('of several times the earliest counts, whatever their order', async () => {
  const earliest = [nowMs + 5, 'An entry with several times of expiry gets the earliest.']
  expect(await expiryOf({ pttl: 5, expiresAt: nowMs + 9 })).toEqual(earliest)
  expect(await expiryOf({ expiresAt: nowMs + 9, pttl: 5 })).toEqual(earliest)
  expect(await expiryOf({ expiresAt: nowMs + 9, pttl: -1 })).toEqual([nowMs + 9])
})

test('a small number is a time only in the field expiresAt of JSON lines', async () => {
  expect(await expiryOf({ expires: 3600 })).toMatch(refusal)
  expect((await read('csv', 'key,value,expiresAt\na,b,3600\n')).fault).toMatch(refusal)
  expect(await read('jsonl', '{"key":"a","value":"b","expiresAt":1000}')).toMatchObject({
    entries: [{ expiresAt: 1000 }],
    report: [expect.stringContaining('remove their keys')]
  })
})
