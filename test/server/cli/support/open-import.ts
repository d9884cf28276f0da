// Leaves an open import in a server, as a stopped `varve import --follow` does.

import { type ImportPhase, shiftedTime } from '../../../../server/core/store/import-record.ts'
import type { Wire } from '../../../../server/tooling/connection/wire.ts'

/** The true times. `past` has passed, and `never` is too late to be shifted. */
export const times = { past: 1_500_000_000_000, key: 4e12, field: 4.1e12, never: 9e12 } as const

export const wideFields: readonly string[] = Array.from({ length: 600 }, (_, i) => `f${i}`)

/**
 * All keys have the hash tag `tag`. In the phase `ending`, the field `released` of each hash has its true time already,
 * which is later than that of the others.
 */
export async function leaveImportOpen(wire: Wire, phase: ImportPhase = 'following', tag = ''): Promise<void> {
  const [key, field] = [shiftedTime(times.key, 'key'), shiftedTime(times.field, 'field')]
  const released = phase === 'ending' ? times.field + 1 : field + 1
  const lines = [
    `SET ${tag}session ann PXAT ${key}`,
    `SET ${tag}past 1 PXAT ${shiftedTime(times.past, 'key')}`,
    `SET ${tag}never 1 PXAT ${shiftedTime(times.never, 'key')}`,
    `RPUSH ${tag}list a`,
    `PEXPIREAT ${tag}list ${key}`,
    `HSETEX ${tag}hash PXAT ${field} FIELDS 1 f0 v`,
    `HSETEX ${tag}wide PXAT ${field} FIELDS ${wideFields.length} ${wideFields.join(' v ')} v`,
    ...['hash', 'wide'].flatMap((name) => [
      `HSETEX ${tag}${name} PXAT ${released} FIELDS 1 released v`,
      `HSET ${tag}${name} plain v`,
      `PEXPIREAT ${tag}${name} ${key}`
    ])
  ]
  const words = lines.map((line) => line.split(' ')).flatMap((one) => [one.length, ...one])
  await wire.call('VARVE.IMPORT', 'CLAIM', 'stopped', '')
  await wire.request(['VARVE.IMPORT', 'APPLY', 'stopped', 1, JSON.stringify({ phase, positions: {} }), ...words])
}

/** What `timesAt` returns for the data of `leaveImportOpen`. */
export const trueTimes: readonly unknown[] = [
  ...[times.key, times.never, times.key, times.key, times.key],
  ...new Array(2).fill([times.field, times.field + 1, -1])
]

export const timesAt = (wire: Wire, tag = ''): Promise<unknown[]> =>
  Promise.all([
    ...['session', 'never', 'list', 'hash', 'wide'].map((key) => wire.call('PEXPIRETIME', tag + key)),
    ...['hash', 'wide'].map((key) => wire.call('HPEXPIRETIME', tag + key, 'FIELDS', 3, 'f0', 'released', 'plain'))
  ])
