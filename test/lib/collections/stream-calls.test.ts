// Tests the class of streams with the other features of the library. test/server/start/streams.test.ts has its methods.
import { expect, expectTypeOf, test } from 'vitest'
import native from '#native'
import { timers } from '../../../lib/base/timers.ts'
import type { Database, OpenOptions, Stream } from '../../../lib/index.ts'
import { Machine, useMachineTime } from '../support/machine.ts'

useMachineTime()

const pass = (ms: number): Promise<void> => new Promise((resolve) => timers.after(ms, resolve))
const idsOf = (entries: readonly { readonly id: string }[]): string[] => entries.map(({ id }) => id)
const fill = (stream: Stream, size: number): Promise<string[]> =>
  Promise.all(Array.from({ length: size }, (_, i) => stream.add({ n: `entry ${i}` })))

async function using(work: (db: Database, machine: Machine) => Promise<void>, options: OpenOptions = {}) {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await machine.run(work(db, machine).finally(() => db.close()))
  machine.release()
}

test('types follow from the encoding, and explicit types need an encoding that fits', () =>
  using(async (db) => {
    interface Order {
      item: string
      note?: string
    }
    expectTypeOf(db.stream('s')).toEqualTypeOf<Stream<Record<string, string>>>()
    expectTypeOf(db.stream('s', { valueEncoding: 'buffer' })).toEqualTypeOf<Stream<Record<string, Buffer>>>()
    expectTypeOf(await db.stream<Order>('s').get('1')).toEqualTypeOf<Order | undefined>()
    // @ts-expect-error Numbers are no utf8.
    db.stream<{ count: number }>('s')
    // @ts-expect-error The item is missing.
    await db.stream<Order>('s').add({ note: 'a' })
    const dates = db.space('dates', { valueEncoding: 'msgpack' }).stream<{ at: Date }>('s')
    expect(await dates.get(await dates.add({ at: new Date(5) }))).toEqual({ at: new Date(5) })
  }))

test('ids follow the clock, and never go back with it, also after a restart', async () => {
  let nowMs = 5_000
  const machine = new Machine(1)
  const add = async (): Promise<string[]> => {
    await using db = await machine.open({ clock: () => nowMs })
    const ids = await fill(db.stream('s'), 2)
    await db.stream('s').trim({ maxSize: 0 })
    return ids
  }
  expect(await machine.run(add())).toEqual(['5000-0', '5000-1'])
  nowMs = 4_000
  expect(await machine.run(add())).toEqual(['5000-2', '5000-3'])
  machine.release()
})

test('snapshots, expiry and change feeds treat a stream as one key', () => {
  let nowMs = 1_000
  return using(
    async (db) => {
      const [stream, group] = [db.stream('s'), db.stream('s').group('g')]
      const feed = db.changes({ collections: true })
      await group.create()
      expect(await feed.next()).toMatchObject({ type: 'collection', key: 's' })
      feed.close()
      const ids = await fill(stream, 300)
      await db.touch('s', { ttl: 100 })
      using snapshot = db.snapshot()
      await group.consumer('c').read()
      await stream.trim({ maxSize: 1 })
      expect([idsOf(await stream.range({ snapshot })), await group.pending({ snapshot })]).toEqual([ids, []])
      nowMs += 60
      expect([await db.ttl('s'), await group.pending({ limit: 1 })]).toMatchObject([40, [{ idleMs: 60 }]])
      nowMs += 40
      expect([await stream.info(), await stream.groups()]).toEqual([undefined, []])
    },
    { clock: () => nowMs }
  )
})

test('a transaction adds and acknowledges all or nothing, wakes readers with its commit, and cannot wait', () =>
  using(async (db) => {
    const group = db.stream('in').group('g')
    await Promise.all([group.create(), fill(db.stream('in'), 1)])
    const [{ id } = { id: '' }] = await group.consumer('c').read()
    const waiting = db.stream('out').read({ waitMs: 60_000 })
    const work = (fails: boolean): Promise<void> =>
      db.transaction(async (tx) => {
        await tx.stream('out').add({ fails: String(fails) })
        await tx.stream('in').group('g').acknowledge(id)
        expect(() => tx.stream('in').follow()).toThrow('a transaction cannot see')
        await expect(tx.stream('in').read({ waitMs: 1 })).rejects.toThrow('in a transaction')
        if (fails) throw new Error('failed')
      })
    await expect(work(true)).rejects.toThrow('failed')
    expect(idsOf(await group.pending())).toEqual([id])
    await work(false)
    expect([await waiting, await group.pending()]).toMatchObject([[{ fields: { fails: 'false' } }], []])
  }))

test('each call reads what it needs from the disk, and long ones let the event loop continue', () =>
  using(
    async (db, machine) => {
      const stream = db.stream('s')
      const group = stream.group('g')
      const [ann, bob] = [group.consumer('ann'), group.consumer('bob')]
      const [ids] = await Promise.all([fill(stream, 1_500), group.create()])
      const check = async (call: () => Promise<unknown>, expected: unknown, isLong = false): Promise<void> => {
        await db.flush()
        native.memoryCold(machine.fs, true)
        let hasTurned = false
        timers.nextTurn(() => {
          hasTurned = true
        })
        expect(await call()).toEqual(expected)
        if (isLong) expect(hasTurned).toBe(true)
      }
      await check(() => ann.read({ limit: 1_400 }).then(idsOf), ids.slice(0, 1_400), true)
      await check(() => ann.read({ limit: 50 }).then(idsOf), ids.slice(1_400, 1_450))
      await check(() => bob.claimIdle({ idleMs: 0, limit: 700 }).then(idsOf), ids.slice(0, 700), true)
      await check(() => ann.readPending().then(idsOf), ids.slice(700, 800))
      await check(() => group.pending().then(idsOf), ids.slice(0, 1_450), true)
      await check(() => group.acknowledgeMany(ids.slice(0, 600)), 600, true)
      await check(() => ann.delete(), 750, true)
      await check(() => stream.read({ after: ids[700], limit: 2 }).then(idsOf), ids.slice(701, 703))
      await check(() => stream.add({ n: '' }, { trim: { maxSize: 1_000 } }).then(() => stream.size()), 1_000)
      await check(() => stream.deleteMany(ids), 999, true)
      await check(() => group.delete(), true)
    },
    { blockCacheBytes: 1 << 16 }
  ))

test('a consumer takes over an entry only when it has been idle, and looks for it without writing', () =>
  using(
    async (db) => {
      const group = db.stream('s').group('g')
      const [ids] = await Promise.all([fill(db.stream('s'), 1), group.create()])
      await group.consumer('dead').read()
      const startMs = timers.monotonicMs()
      const taken = group.consumer('successor').follow({ claimIdleMs: 10_000 }).next()
      await pass(100)
      const { sequence } = db.snapshot()
      await pass(9_000)
      expect(db.snapshot().sequence).toBe(sequence)
      expect((await taken).value.id).toBe(ids[0])
      expect(timers.monotonicMs() - startMs).toBeLessThan(15_100)
    },
    { clock: () => 1 + timers.monotonicMs() }
  ))

test('closing the database or dropping the space ends the loops', () =>
  using(async (db) => {
    const ends: Promise<unknown>[] = []
    for (const space of [db.space('dropped'), db]) {
      await space.stream('s').group('g').create()
      for (const loop of [space.stream('s').follow(), space.stream('s').group('g').consumer('c').follow()])
        ends.push(loop.next().catch(({ code }) => code))
    }
    await pass(10)
    await db.dropSpace('dropped')
    expect(await Promise.all(ends.slice(0, 2))).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED'])
    await db.close()
    expect(await Promise.all(ends.slice(2))).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED'])
  }))

test('a read-only database follows the stream of its writer, and takes nothing from a group', () =>
  using(async (db, machine) => {
    const ids = await fill(db.stream('s'), 1)
    await db.stream('s').group('g').create()
    const reader = await machine.open({ readOnly: true })
    const stream = reader.stream('s')
    await expect(stream.group('g').consumer('c').read()).rejects.toMatchObject({ code: 'VARVE_READ_ONLY' })
    expect(await stream.read({ after: 'last', waitMs: 120 })).toEqual([])
    const aborting = new AbortController()
    const [loop, aborted] = [
      stream.follow(),
      stream.follow({ after: '99999999999999', signal: aborting.signal }).next()
    ]
    expect((await loop.next()).value.id).toBe(ids[0])
    const next = loop.next()
    await pass(200)
    const added = await db.stream('s').add({ n: 'new' })
    expect((await next).value.id).toBe(added)
    aborting.abort()
    await expect(aborted).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
    const closed = loop.next().catch(({ code }) => code)
    await pass(10)
    await reader.close()
    expect(await closed).toBe('VARVE_CLOSED')
  }))
