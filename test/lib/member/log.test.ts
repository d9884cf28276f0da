// The log of a cluster member: entries are appended, replaced by those of a later leader, and read back.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import type { Member } from '../../../lib/member/member.ts'
import { failureOf } from '../support/databases.ts'
import { type Machine, useMachineTime } from '../support/machine.ts'
import { at, contentOf, enter, noop, put, puts, started } from '../support/members.ts'

beforeAll(useMachineTime)

describe('reading', () => {
  const { frame: _, ...bare } = put('b', 'x'.repeat(1001), 1200)
  const large = put('l', 'y'.repeat(100_000), 1500)
  const membership = { kind: 'membership', timeMs: 0, operations: 0, payload: Buffer.from('any bytes') } as const
  const entries = [at(1, 2, put('a', '1', 1100)), at(2, 2, bare), at(3, 4, noop), at(4, 4, large), at(5, 4, membership)]
  let machine: Machine
  let member: Member

  beforeAll(async () => {
    machine = await started()
    member = await enter(machine)
    member.log.append(entries.slice(0, 4))
    member.log.append(entries.slice(4))
  })
  afterAll(async () => {
    await machine.run(member.close())
    machine.release()
  })

  test('entries are read back as they were appended, with or without a frame', () => {
    const read = member.log.read(1, 1 << 20) ?? []
    expect(read.map(({ index, term, kind, operations }) => [index, term, kind, operations])).toEqual([
      [1, 2, 'batches', 1],
      [2, 2, 'batches', 1],
      [3, 4, 'noop', 0],
      [4, 4, 'batches', 1],
      [5, 4, 'membership', 0]
    ])
    const payloads = read.map(({ payload }) => Buffer.from(payload))
    expect(payloads).toEqual(entries.map(({ payload }) => Buffer.from(payload)))
  })

  test('an entry with an earlier time than its predecessor gets the time of the predecessor', () => {
    expect(member.log.read(1, 1 << 20)?.map(({ timeMs }) => timeMs)).toEqual([1100, 1200, 1200, 1500, 1500])
  })

  test('a read returns at least one entry, whatever its limit, but none after the end', () => {
    expect(member.log.read(4, 10)?.map(({ index }) => index)).toEqual([4])
    expect(member.log.read(6, 10)).toEqual([])
  })

  test('the log knows the term of every entry', () => {
    expect([0, 1, 2, 3, 5, 6].map((index) => member.log.term(index))).toEqual([0, 2, 2, 4, 4, undefined])
  })
})

test('an entry replaces the one at its index and all later ones', async () => {
  const machine = await started()
  const member = await enter(machine)
  member.log.append([
    at(1, 1, put('a', '1')),
    at(
      2,
      1,
      puts([
        ['b', 'old'],
        ['c', 'old']
      ])
    ),
    at(3, 1, put('d', 'old'))
  ])
  await machine.run(member.log.sync())
  member.log.append([at(2, 3, put('b', 'new'))])
  expect([member.log.lastIndex, member.log.term(2), member.log.term(3)]).toEqual([2, 3, undefined])
  await machine.run(member.log.sync())
  await machine.run(member.close())
  const again = await enter(machine)
  expect(again.log.lastIndex).toBe(2)
  await machine.run(again.apply([at(1, 1, put('a', '1')), at(2, 3, put('b', 'new'))]))
  expect(await contentOf(machine, again)).toEqual([
    ['a', '1'],
    ['b', 'new']
  ])
  expect(again.applied).toMatchObject({ index: 2, term: 3, sequence: 2 })
  await machine.run(again.close())
  machine.release()
})

test('a log opens without an error after fewer entries replaced its synced but uncommitted ones', async () => {
  const machine = await started()
  const member = await enter(machine)
  member.log.append([1, 2, 3, 4, 5].map((index) => at(index, 1, put(`k${index}`, 'old'))))
  await machine.run(member.log.sync())
  await machine.run(member.apply([at(1, 1, put('k1', 'old'))]))
  // The flush writes a manifest edit, which records how far the log is synced.
  await machine.run(member.flush())
  let open = member
  for (const term of [2, 3, 4]) {
    open.log.append([at(2, term, put('k2', `of ${term}`)), ...(term === 2 ? [at(3, term, noop)] : [])])
    await machine.run(open.log.sync())
    // Closing records it as well.
    if (term === 3) await machine.run(open.close())
    else native.memoryCrash(machine.fs, term)
    await machine.run(open.close().catch(() => undefined))
    open = await enter(machine)
    expect([open.log.lastIndex, open.log.term(2)]).toEqual([term === 2 ? 3 : 2, term])
  }
  await machine.run(open.close())
  machine.release()
})

test('the synced hard state survives power failures, also in a new segment', async () => {
  const machine = await started()
  let member = await enter(machine)
  member.log.append([at(1, 3, noop)])
  member.log.setHardState({ term: 3, vote: 2, commit: 1 })
  await machine.run(member.log.sync())
  for (const seed of [0, 3, 9]) {
    native.memoryCrash(machine.fs, seed)
    await machine.run(member.close().catch(() => undefined))
    member = await enter(machine)
    expect(member.log.hardState).toEqual({ term: 3, vote: 2, commit: 1 })
  }
  await machine.run(member.close())
  machine.release()
})

test('after a failed sync, the member refuses to sync, write and apply', async () => {
  const machine = await started()
  const member = await enter(machine)
  member.log.append([at(1, 1, put('a', '1'))])
  await machine.run(member.log.sync())
  native.memoryFaults(machine.fs, { atCall: 1, operations: 8 })
  member.log.append([at(2, 1, put('b', '2'))])
  const syncs = [member.log.sync(), member.log.sync()]
  const outcomes = await machine.run(Promise.allSettled(syncs))
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  expect(member.failure).toMatchObject({ code: 'VARVE_POISONED' })
  const late = [
    () => machine.run(member.log.sync()),
    () => member.log.append([at(3, 1, noop)]),
    () => member.log.setHardState({ term: 2, vote: 1, commit: 0 }),
    () => machine.run(member.apply([at(1, 1, put('a', '1'))]))
  ]
  for (const call of late) expect((await failureOf(call)).code).toBe('VARVE_POISONED')
  native.memoryFaults(machine.fs, null)
  await machine.run(member.close().catch(() => undefined))
  const again = await enter(machine)
  expect(again.log.lastIndex).toBeGreaterThanOrEqual(1)
  await machine.run(again.close())
  machine.release()
})

test('after a write to a full disk failed, the member refuses writes, and its log reopens without a gap', async () => {
  const machine = await started()
  const member = await enter(machine)
  native.memoryCapacity(machine.fs, 1)
  const big = Array.from({ length: 40 }, (_, i) => at(i + 1, 1, put(`k${i}`, 'x'.repeat(30_000))))
  expect((await failureOf(() => member.log.append(big))).code).toBe('VARVE_POISONED')
  native.memoryCapacity(machine.fs, 0)
  expect((await failureOf(() => member.log.append([at(1, 1, noop)]))).code).toBe('VARVE_POISONED')
  await machine.run(member.close().catch(() => undefined))
  const again = await enter(machine)
  const { lastIndex } = again.log
  again.log.append([at(lastIndex + 1, 1, put('next', '1'))])
  const all = again.log.read(1, 8 << 20) ?? []
  expect(all.map(({ index }) => index)).toEqual(Array.from({ length: lastIndex + 1 }, (_, i) => i + 1))
  await machine.run(again.apply(all))
  // No sequence was skipped, so followers assign the same sequences to the same entries.
  expect(again.applied.sequence).toBe(lastIndex + 1)
  await machine.run(again.close())
  machine.release()
})
