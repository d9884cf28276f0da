// Applying the committed entries of a cluster member's log, and flushing them to tables.
import { beforeAll, describe, expect, test, vi } from 'vitest'
import native from '#native'
import { Database } from '../../../lib/database/database.ts'
import { batchesOf } from '../../../lib/member/member.ts'
import { useMachineTime } from '../support/machine.ts'
import { at, contentOf, enter, noop, put, puts, started } from '../support/members.ts'

beforeAll(useMachineTime)

const three = [
  at(1, 1, noop),
  at(2, 1, put('a', '1')),
  at(
    3,
    1,
    puts([
      ['b', '2'],
      ['c', '3']
    ])
  )
]

test('appended entries are invisible until they are applied', async () => {
  const machine = await started()
  const member = await enter(machine)
  member.log.append(three)
  await machine.run(member.log.sync())
  expect(member.log.lastIndex).toBe(3)
  expect(await contentOf(machine, member)).toEqual([])
  expect(member.applied).toMatchObject({ index: 0, sequence: 0 })
  await machine.run(member.apply(three.slice(0, 2)))
  expect(await contentOf(machine, member)).toEqual([['a', '1']])
  expect(member.applied).toMatchObject({ index: 2, term: 1, sequence: 1, timeMs: 1000 })
  await machine.run(member.close())
  machine.release()
})

test('after reopening, entries that no table contains are applied again from the log', async () => {
  const machine = await started()
  const member = await enter(machine)
  member.log.append(three)
  await machine.run(member.log.sync())
  await machine.run(member.apply(three.slice(0, 2)))
  await machine.run(member.close())
  const again = await enter(machine)
  expect(again.log.lastIndex).toBe(3)
  expect(again.applied.index).toBe(0)
  expect(await contentOf(machine, again)).toEqual([])
  await machine.run(again.apply(again.log.read(1, 1 << 20) ?? []))
  expect(await contentOf(machine, again)).toEqual([
    ['a', '1'],
    ['b', '2'],
    ['c', '3']
  ])
  await machine.run(again.close())
  machine.release()
})

describe('flushing', () => {
  const entries = [at(1, 1, put('a', '1')), at(2, 1, noop), at(3, 2, put('a', '2', 1700))]

  /** A member that has flushed the first two entries and applied all three. */
  async function flushedTwo() {
    const machine = await started()
    const member = await enter(machine)
    member.log.append(entries)
    await machine.run(member.log.sync())
    await machine.run(member.apply(entries.slice(0, 2), { voters: [7, 8] }))
    await machine.run(member.flush())
    const { flushed } = member
    await machine.run(member.apply(entries.slice(2)))
    return { machine, member, flushed }
  }

  test('a flush records the last applied entry and the membership', async () => {
    const { machine, member, flushed } = await flushedTwo()
    expect(flushed).toEqual({ index: 2, term: 1, sequence: 1, timeMs: 1000, membership: { voters: [7, 8] } })
    await machine.run(member.close())
    machine.release()
  })

  test('after a power failure, only the entries after the flushed ones are applied again', async () => {
    const { machine, member } = await flushedTwo()
    native.memoryCrash(machine.fs, 0)
    await machine.run(member.close().catch(() => undefined))
    const again = await enter(machine)
    expect(again.applied).toEqual(again.flushed)
    expect(again.applied).toMatchObject({ index: 2, membership: { voters: [7, 8] } })
    expect(await contentOf(machine, again)).toEqual([['a', '1']])
    await machine.run(again.apply(entries.slice(2)))
    expect(await contentOf(machine, again)).toEqual([['a', '2']])
    await expect(again.database.getEntry(Buffer.from('a'))).resolves.toMatchObject({ sequence: 2 })
    await machine.run(again.close())
    machine.release()
  })

  test('the flushed position includes entries without operations', async () => {
    const machine = await started()
    const member = await enter(machine)
    member.log.append([at(1, 1, put('a', '1')), at(2, 1, noop), at(3, 1, noop)])
    await machine.run(member.apply([at(1, 1, put('a', '1'))]))
    await machine.run(member.flush())
    await machine.run(member.apply([at(2, 1, noop), at(3, 1, noop)], { voters: [9] }))
    await machine.run(member.flush())
    expect(member.flushed).toMatchObject({ index: 3, sequence: 1, membership: { voters: [9] } })
    await machine.run(member.close())
    machine.release()
  })

  /** A member that has flushed 120 entries of 3 kB, and a function that writes and flushes 60 more. */
  async function filledLog(keptFrom: number) {
    const machine = await started()
    const member = await enter(machine)
    let index = 0
    const fill = async (): Promise<void> => {
      const entries = Array.from({ length: 60 }, () => at(++index, 1, put(`k${index}`, 'v'.repeat(3000))))
      member.log.append(entries)
      await machine.run(member.log.sync())
      await machine.run(member.apply(entries))
      await machine.run(member.flush())
    }
    member.keepFrom(keptFrom)
    await fill()
    await fill()
    const end = async () => {
      await machine.run(member.close())
      machine.release()
    }
    return { member, fill, end }
  }

  test('flushed entries that other members need stay in the log', async () => {
    const { member, fill, end } = await filledLog(1)
    expect(member.log.firstIndex).toBe(1)
    expect(member.flushed.index).toBe(120)
    member.keepFrom(100)
    await fill()
    expect(member.log.firstIndex).toBeGreaterThan(1)
    expect(member.log.firstIndex).toBeLessThanOrEqual(100)
    expect(member.log.read(100, 1)?.map((entry) => entry.index)).toEqual([100])
    await end()
  })

  test('flushed entries that no member needs are removed from the log, but the term before the first stays', async () => {
    const { member, fill, end } = await filledLog(100)
    member.keepFrom(Number.POSITIVE_INFINITY)
    await fill()
    expect(member.log.firstIndex).toBeGreaterThan(100)
    expect(member.log.firstIndex).toBeLessThanOrEqual(member.flushed.index + 1)
    expect(member.log.read(100, 1)).toBeUndefined()
    expect(member.log.term(100)).toBeUndefined()
    expect(member.log.term(member.log.firstIndex - 1)).toBe(1)
    await end()
  })

  test('the first index advances together with the drop of segments', async () => {
    const { member, fill, end } = await filledLog(1)
    const { writer } = Database.componentsOf(member.database)
    const whenFree = writer.whenFree.bind(writer)
    const terms = new Set<unknown>()
    // This reads before the dropping task continues. The term must be known or gone, and never an error.
    vi.spyOn(writer, 'whenFree').mockImplementation(async (work) => {
      const result = await whenFree(work)
      terms.add(await (async () => member.log.term(1))().catch(String))
      return result
    })
    member.keepFrom(100)
    await fill()
    expect([...terms]).toEqual([1, undefined])
    await end()
  })

  test('applying waits for the flushes of full memtables', async () => {
    const machine = await started()
    const member = await enter(machine)
    const entries = Array.from({ length: 3000 }, (_, i) => at(i + 1, 1, put(`k${i % 50}`, `${i}`.padEnd(900, 'v'))))
    member.log.append(entries)
    await machine.run(member.log.sync())
    await machine.run(member.apply(entries))
    expect(member.flushed.index).toBeGreaterThan(100)
    const content = await contentOf(machine, member)
    expect(content.map(([, value]) => Number.parseInt(value, 10)).sort((a, b) => a - b)).toEqual(
      Array.from({ length: 50 }, (_, i) => 2950 + i)
    )
    await machine.run(member.close())
    machine.release()
  })
})

test('applied entries create and drop named spaces', async () => {
  const machine = await started()
  const member = await enter(machine)
  const { database } = member
  const early = database.space('lakes', { keyEncoding: 'utf8', valueEncoding: 'utf8' })
  expect(await machine.run(early.get('k'))).toBeUndefined()
  let index = 0
  const apply = async (each: Parameters<typeof batchesOf>[0]) => {
    const entry = { ...batchesOf(each, 0), index: ++index, term: 1 }
    member.log.append([entry])
    await machine.run(member.log.sync())
    await machine.run(member.apply([entry]))
  }
  const store = (id: number, value: string) =>
    apply((batch) => {
      batch.put(1, 'before', 'x', 0)
      batch.put(0, 'space:lakes', JSON.stringify({ id }), 0)
      batch.put(0, 'spaces', JSON.stringify({ formatVersion: 1, nextId: id + 1 }), 0)
      batch.put(id, 'k', value, 0)
    })
  await store(2, 'first')
  expect(database.spaces()).toEqual(['lakes'])
  expect(() => early.getSync('k')).toThrow("db.space('lakes')")
  const lakes = database.space('lakes', { keyEncoding: 'utf8', valueEncoding: 'utf8' })
  expect(await machine.run(lakes.get('k'))).toBe('first')
  expect(database.space('lakes').name).toBe('lakes')
  await apply((batch) => {
    batch.del(0, 'space:lakes')
    batch.deleteRange(2, Buffer.alloc(0), null)
  })
  expect(database.spaces()).toEqual([])
  expect(() => lakes.getSync('k')).toThrow('was dropped')
  await store(3, 'second')
  const again = database.space('lakes', { keyEncoding: 'utf8', valueEncoding: 'utf8' })
  expect(await machine.run(again.get('k'))).toBe('second')
  await machine.run(member.close())
  const reopened = await enter(machine)
  await machine.run(reopened.close())
  machine.release()
})

test('a compaction leaves the disk to the syncs of the log while entries are applied', async () => {
  const machine = await started()
  const member = await enter(machine)
  for (let index = 1; index <= 8; index++) {
    const entries = [at(index, 1, put('a', String(index)))]
    member.log.append(entries)
    await machine.run(member.log.sync())
    await machine.run(member.apply(entries))
    await machine.run(member.flush())
  }
  expect(member.database.stats().background.yields).toBeGreaterThan(0)
  await machine.run(member.close())
  machine.release()
})

test('a requested compaction does not take the long rest for commits', async () => {
  const machine = await started()
  const member = await enter(machine)
  for (const index of [1, 2]) {
    const entries = [at(index, 1, put('a', String(index)))]
    member.log.append(entries)
    await machine.run(member.log.sync())
    await machine.run(member.apply(entries))
    await machine.run(member.flush())
  }
  await machine.run(member.database.compact())
  const { compactions, yields } = member.database.stats().background
  expect(compactions).toBeGreaterThan(0)
  expect(yields).toBe(0)
  await machine.run(member.close())
  machine.release()
})
