// Tests how the library runs the calls of collections: batches, the disk, long calls, snapshots, transactions and
// orphan GC.
import { expect, expectTypeOf, test } from 'vitest'
import native from '#native'
import { timers } from '../../../lib/base/timers.ts'
import type { Database, Hash, List, MemberSet, OpenOptions, OrderedKey, SortedSet } from '../../../lib/index.ts'
import { seedOf } from '../../support/campaign.ts'
import { randomOf } from '../../support/random.mjs'
import { Machine, useMachineTime } from '../support/machine.ts'

useMachineTime()

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `member ${i}`)
const pass = (ms: number): Promise<void> => new Promise((resolve) => timers.after(ms, resolve))
const subkeysIn = (db: Database): Promise<number> => db.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(3) })

async function using(work: (db: Database, machine: Machine) => Promise<void>, options: OpenOptions = {}) {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await machine.run(work(db, machine).finally(() => db.close()))
  machine.release()
}

test('many members are added and deleted by one call, also in a transaction', () =>
  using(async (db) => {
    const [set, members] = [db.set('s'), names(1_500)]
    expect(await set.addMany([...members, ...members.slice(900)])).toBe(1_500)
    expect(await set.deleteMany([...members.slice(1_000), 'missing'])).toBe(500)
    expect(await db.transaction((tx) => tx.set('s').deleteMany(members.slice(500)))).toBe(500)
    expect([await set.has('member 499'), await subkeysIn(db)]).toEqual([true, 501])
  }))

test('types follow from the encodings, and explicit types need encodings that fit', () =>
  using(async (db) => {
    expectTypeOf(db.hash('h', { valueEncoding: 'buffer' })).toEqualTypeOf<Hash<string, Buffer>>()
    expectTypeOf(db.space<string, Date[]>('s', { valueEncoding: 'msgpack' }).list('l')).toEqualTypeOf<List<Date[]>>()
    expectTypeOf(db.set<number>('s', { memberEncoding: 'json' })).toEqualTypeOf<MemberSet<number>>()
    // @ts-expect-error Numbers are no utf8.
    db.set<number>('s')
    // @ts-expect-error Objects are no utf8.
    db.list<{ id: number }>('l')
    const tuples = db.sortedSet('z', { memberEncoding: 'ordered' })
    expectTypeOf(tuples).toEqualTypeOf<SortedSet<OrderedKey>>()
    await Promise.all([10, 9, 100].map((number) => tuples.add(['a', number], 0)))
    expect(await tuples.count({ member: { lte: ['a', 10] } })).toBe(2)
  }))

test('concurrent pushes share a batch, and log their head once', () =>
  using(async (db) => {
    const list = db.list('l')
    await list.push('first')
    const before = db.snapshot()
    expect(await Promise.all(names(100).map((name) => list.push(name)))).toEqual(names(100).map((_, i) => i + 2))
    expect(db.snapshot().sequence).toBe(before.sequence + 1)
    expect([await list.size({ snapshot: before }), await list.size()]).toEqual([1, 101])
  }))

test('very many concurrent calls let the event loop continue, and keep their order', () =>
  using(async (db) => {
    const list = db.list('l')
    await list.push('first')
    let ended = 0
    const pushes = names(2_000).map((name) => list.push(name).finally(() => ended++))
    const size = list.size()
    await new Promise(setImmediate)
    expect(ended).toBeLessThan(1_000)
    expect([await size, await Promise.all(pushes)]).toEqual([2_001, pushes.map((_, i) => i + 2)])
  }))

test('calls that are not awaited keep their order with puts, reads and snapshots, also if they need the disk', () =>
  using(
    async (db, machine) => {
      const random = randomOf(seedOf('order of collection calls'))
      const model = new Map<string, string[] | string>()
      for (let round = 0; round < 25; round++) {
        await db.flush()
        native.memoryCold(machine.fs, true)
        const [found, expected]: [unknown[], unknown[]] = [[], []]
        for (let i = 0; i < 40; i++) {
          const [key, choice] = [`k${Math.floor(random() * 4)}`, random()]
          const [list, before] = [db.list(key), model.get(key) ?? []]
          const note = (call: unknown, answer: unknown) => found.push(call) + expected.push(answer)
          if (typeof before === 'string') {
            note(db.del(key), undefined)
            model.delete(key)
          } else if (choice < 0.4) {
            const added = names(choice < 0.02 ? 600 : choice < 0.1 ? 100 : 1).map((name) => `${round} ${i} ${name}`)
            model.set(key, [...before, ...added])
            note(list.pushMany(added), before.length + added.length)
          } else if (choice < 0.55) {
            model.set(key, before.slice(1))
            note(list.shift(), before[0])
          } else if (choice < 0.6) {
            model.set(key, before.slice(30))
            note(list.trim(30), undefined)
          } else if (choice < 0.62) {
            model.set(key, 'text')
            note(db.put(key, 'text'), undefined)
          } else if (choice < 0.65) db.snapshot().close()
          else if (choice < 0.7)
            note(
              list
                .values({ reverse: true })
                .next()
                .then(({ value }) => value),
              before.at(-1)
            )
          else if (choice < 0.8) note(db.put('plain', `${i}`), undefined)
          else note(list.at(before.length >> 1), before[before.length >> 1])
        }
        expect(await Promise.all(found)).toEqual(expected)
      }
    },
    { blockCacheBytes: 1 << 16 }
  ))

test('a short write that needs the disk keeps its place before the writes of other keys, and closing finishes it', async () => {
  const machine = new Machine(1)
  const work = async (): Promise<void> => {
    let db = await machine.open({})
    await db.set('s').addMany(names(2_000))
    await db.flush()
    await db.close()
    db = await machine.open({})
    native.memoryCold(machine.fs, true)
    const feed = db.changes({ collections: true })
    const calls = [db.set('s').add('x'), db.put('later', '1')]
    expect([await feed.next(), await feed.next()]).toMatchObject([{ key: 's' }, { key: 'later' }])
    calls.push(db.set('s').delete('member 1000'), db.set('s').add('y'))
    await Promise.all([...calls, db.set('t').addMany(names(2_000)), db.close()])
    db = await machine.open({ readOnly: true })
    expect([await db.set('s').size(), await db.set('t').size()]).toEqual([2_001, 2_000])
    await expect(db.set('s').add('z')).rejects.toMatchObject({ code: 'VARVE_READ_ONLY' })
    await db.close()
  }
  await machine.run(work())
})

test('a long write ends while short ones go on, lets other keys pass, and is one atomic step', () =>
  using(async (db) => {
    const set = db.set('s')
    await set.add('first')
    let added: number | undefined
    const long = set.addMany(names(3_000)).then((count) => (added = count))
    await db.put('other', '1')
    using early = db.snapshot()
    expect([added, await set.size({ snapshot: early })]).toEqual([undefined, 1])
    const touched = db.touch('s', { ttl: 5_000 })
    while (added === undefined) await set.add('short')
    expect([await long, await touched, await set.size(), await db.ttl('s')]).toEqual([3_000, true, 3_002, 5_000])
  }))

test('an iteration shows the state of its call, and releases its snapshot', () =>
  using(async (db) => {
    const list = db.list('l')
    await list.pushMany(names(900))
    const iterate = async (values: AsyncIterable<string>, shift: () => Promise<unknown>): Promise<string[]> => {
      const seen: string[] = []
      for await (const value of values) if (seen.push(value) % 2 === 0) await shift()
      return seen
    }
    expect(await iterate(list, () => list.shift())).toEqual(names(900))
    const inTransaction = db.transaction((tx) => iterate(tx.list('l'), () => tx.list('l').pop()))
    expect([await inTransaction, await list.toArray()]).toEqual([names(900).slice(450), names(675).slice(450)])
    for await (const _ of list) break
    await list.values().return()
    expect(db.stats().snapshots.count).toBe(0)
  }))

test('a transaction conflicts by the head, and sees its own puts and deleted ranges', () =>
  using(async (db) => {
    const users = db.space('users', { valueEncoding: 'json' })
    users.index('age', 'age')
    await users.put('ada', { age: 36 })
    await db.hash('h').setMany(names(600).map((name) => [name, '0']))
    let runs = 0
    await db.transaction(async (tx) => {
      await tx.hash('h').increment('member 1')
      if (runs++ === 0) await db.hash('h').increment('member 1', 10)
      const inUsers = tx.space(users)
      inUsers.deleteRange({ prefix: 'a' })
      void inUsers.set('ada').addMany(names(600))
      await expect(inUsers.get('ada')).rejects.toMatchObject({ code: 'VARVE_WRONG_TYPE' })
      expect([await inUsers.keys().all(), await inUsers.query({ where: { age: 36 } })]).toEqual([[], []])
    })
    expect([runs, await db.hash('h').get('member 1'), await users.set('ada').size()]).toEqual([2, '11', 600])
    expect(await users.query({ where: { age: 36 } })).toEqual([])
    await db.dropSpace('users')
    await expect(users.set('ada').size()).rejects.toMatchObject({ code: 'VARVE_CLOSED' })
  }))

test('a full disk refuses additions, and accepts the removals of the same batch', () =>
  using(
    async (db, machine) => {
      const list = db.list('l')
      await list.pushMany(names(900))
      native.memoryCapacity(machine.fs, 4 << 20)
      await expect(async () => {
        for (let i = 0; ; i++) await db.put(`${i}`, crypto.getRandomValues(Buffer.alloc(20_000)).toString('hex'))
      }).rejects.toMatchObject({ code: 'VARVE_DISK_FULL' })
      expect(await Promise.allSettled([list.shift(), list.push('x'), list.popMany(600)])).toMatchObject([
        { value: 'member 0' },
        { reason: { code: 'VARVE_DISK_FULL' } },
        { status: 'fulfilled' }
      ])
      expect([await db.transaction((tx) => tx.list('l').shift()), await list.size()]).toEqual(['member 1', 298])
    },
    { memtableBytes: 256 << 10, limits: { diskReserveBytes: 1 << 20 } }
  ))

test('the subkeys of collections without a head are deleted, unless a server may be building one', async () => {
  let nowMs = 1_700_000_000_000
  await using(
    async (db) => {
      const fill = (key: string, space: Pick<Database, 'list'> = db) => space.list(key).pushMany(names(300))
      await fill('kept', db.space('kept'))
      const kept = await subkeysIn(db)
      await Promise.all([fill('put'), fill('del'), fill('expires'), fill('k', db.space('dropped'))])
      await Promise.all([db.put('put', ''), db.del('del'), db.touch('expires', { ttl: 1 }), db.dropSpace('dropped')])
      const resume = db.pauseOrphanGc()
      await pass(25_000)
      expect(await subkeysIn(db)).toBe(5 * kept)
      resume()
      await pass(25_000)
      expect(await subkeysIn(db)).toBe(2 * kept)
      nowMs += 2
      await pass(15_000)
      expect([await subkeysIn(db), await db.space('kept').list('kept').toArray()]).toEqual([kept, names(300)])
    },
    { clock: () => nowMs }
  )
})
