// putSync, delSync and batchSync. During a call, a Machine runs jobs only while the call waits for one.
import { afterEach, describe, expect, test, vi } from 'vitest'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import { Flusher } from '../../../../lib/engine/compaction/flusher.ts'
import { createMemoryBudget, type Database, type OpenOptions, type VarveError } from '../../../../lib/index.ts'
import { limits } from '../../../../lib/options/options.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { keyAt, keysFrom, opened } from '../../support/caches.ts'
import { failureOf } from '../../support/databases.ts'
import { filesOf, Machine, useMachineTime } from '../../support/machine.ts'
import { enter, started } from '../../support/members.ts'

useMachineTime()
afterEach(() => void vi.restoreAllMocks())

const memtableBytes = 64 << 10
const value = 'v'.repeat(1000)
const wouldBlock = { code: 'VARVE_WOULD_BLOCK' }

async function onMachine(options: OpenOptions = {}, machine = new Machine(1)) {
  const db = await machine.run(machine.open(options))
  atEnd(() => machine.run(db.close().catch(() => undefined)))
  return { machine, db }
}

/** Loses all that is not synced, and returns the keys that are left. */
async function keysAfterPowerCut(machine: Machine, db: Database): Promise<string[]> {
  native.memoryCrash(machine.fs, 0)
  await machine.run(db.close().catch(() => undefined))
  return [...(await onMachine({}, machine)).db.keys()]
}

function thrownBy(call: () => void): VarveError {
  try {
    call()
  } catch (error) {
    return error as VarveError
  }
  throw new Error('The call did not throw.')
}

/** Returns how many puts were made before one has thrown. */
function putUntilRefused(space: Pick<Database, 'putSync'>): { count: number; error: VarveError } {
  let count = 0
  const error = thrownBy(() => {
    for (; count < 5000; count++) space.putSync(keyAt(count), value)
  })
  return { count, error }
}

const largeBatch = (text: string) =>
  Array.from({ length: 2 * limits.slicedOperations }, (_, i) => ({ type: 'put' as const, key: keyAt(i), value: text }))

test('they write at once, with options and in any space, and a batch that throws writes nothing', async () => {
  const { machine, db } = await onMachine()
  const users = db.space('users', { valueEncoding: 'json' })
  expect(db.putSync('a', '1', { ttl: 500 })).toBeUndefined()
  db.batchSync([
    { type: 'put', space: users, key: 'ada', value: { born: 1815 } },
    { type: 'put', key: 'b', value: '2' },
    { type: 'put', key: 'c', value: '3' },
    { type: 'deleteRange', range: { gte: 'c' } }
  ])
  db.delSync('b')
  db.batchSync([])
  const invalid = [{ type: 'put', space: db.space('never'), key: 'x', value: '1' }, { type: 'get' }] as never
  expect(thrownBy(() => db.batchSync(invalid)).code).toBe('VARVE_INVALID_ARGUMENT')
  expect(thrownBy(() => db.putSync('x', undefined as never)).code).toBe('VARVE_INVALID_ARGUMENT')
  expect([[...db.iterator()], db.spaces()]).toEqual([[['a', '1']], ['users']])
  const closing = db.close()
  expect(thrownBy(() => db.delSync('a')).code).toBe('VARVE_CLOSED')
  await machine.run(closing)
  const again = (await onMachine({}, machine)).db
  expect([again.space('users').getSync('ada'), await machine.run(again.ttl('a'))]).toEqual(['{"born":1815}', 500])
})

describe('order', () => {
  test('they follow earlier writes and reads that have not resolved, also a write on a thread', async () => {
    const { machine, db } = await onMachine()
    const key = keyAt(0)
    const calls = [db.put('a', 'early'), db.batch(largeBatch('large'))]
    const before = db.get(key)
    calls.push(db.put(key, 'queued'))
    db.putSync(key, 'sync')
    db.delSync('a')
    using snapshot = db.snapshot()
    const after = db.get(key)
    calls.push(db.put(key, 'late'))
    await machine.run(Promise.all(calls))
    expect([await before, await after, db.getSync(key), db.getSync('a')]).toEqual(['large', 'sync', 'late', undefined])
    expect([db.getSync(key, { snapshot }), db.getSync('a', { snapshot })]).toEqual(['sync', undefined])
  })

  test('they follow short calls of collections, and refuse to overtake a long one', async () => {
    const { machine, db } = await onMachine()
    const many = Array.from({ length: 20_000 }, (_, i) => `job ${i}`)
    const first = db.list('jobs').pushMany(many)
    expect(thrownBy(() => db.delSync('jobs'))).toMatchObject(wouldBlock)
    db.putSync('other', '1')
    await machine.run(first.then(() => db.type('jobs')))
    const second = db.list('jobs').push('b')
    db.putSync('jobs', 'text')
    expect([await machine.run(second), db.getSync('jobs')]).toEqual([many.length + 1, 'text'])
  })

  test('a feed reports them in their place', async () => {
    const { machine, db } = await onMachine()
    await using feed = db.changes()
    const changes = Promise.all([feed.next(), feed.next(), feed.next()])
    void db.put('a', '1')
    db.putSync('b', '2')
    db.delSync('a')
    expect(await machine.run(changes)).toMatchObject([
      { type: 'put', key: 'a' },
      { type: 'put', key: 'b' },
      { type: 'del', key: 'a' }
    ])
  })
})

describe('a power cut', () => {
  test.each([
    ['interval', false, []],
    ['os', false, []],
    ['os', true, ['earlier', 'put']],
    ['sync', false, ['earlier', 'put']]
  ] as const)('with the durability %s and sync: %s leaves %j', async (durability, sync, left) => {
    const { machine, db } = await onMachine({ durability })
    void db.put('earlier', '1').catch(() => undefined)
    db.putSync('put', '1', { sync })
    expect(await keysAfterPowerCut(machine, db)).toEqual(left)
  })

  test('keeps deletes and batches, also while the log holds its records in memory', async () => {
    const { machine, db } = await onMachine({ durability: 'sync' })
    for (let i = 0; i < 40; i++) db.putSync(`k${i}`, value)
    db.batchSync([{ type: 'deleteRange', range: { gte: 'k10' } }])
    db.delSync('k0')
    expect(await keysAfterPowerCut(machine, db)).toEqual(['k1'])
  })

  test('loses at most one interval of a loop that does not return to the event loop', async () => {
    const { machine, db } = await onMachine({ syncIntervalMs: 100 })
    let nowMs = timers.monotonicMs()
    const clock = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => nowMs)
    for (const key of 'abcdef') {
      db.putSync(key, '1')
      nowMs += 40
    }
    clock.mockRestore()
    expect(await keysAfterPowerCut(machine, db)).toEqual([...'abcd'])
  })
})

describe('a loop that does not return to the event loop', () => {
  const loopBytes = 64 * memtableBytes
  const loopCount = Math.ceil(loopBytes / value.length)
  const bytesIn = async (machine: Machine, ending: string): Promise<number> =>
    [...(await filesOf(machine))].reduce((sum, [name, { length }]) => sum + (name.endsWith(ending) ? length : 0), 0)

  test.each<[string, OpenOptions, number]>(
    sampleInCi(
      [
        ['by default', {}, 0],
        ['with jobs in another order', {}, 7],
        ['with a history', { historyBytes: 2 * memtableBytes }, 0],
        ['with encryption', { encryptionKey: Buffer.alloc(32, 1) }, 3],
        ['with large values and synced writes', { largeValueBytes: 512, durability: 'sync' }, 5]
      ],
      5
    )
  )('stores any amount in bounded memtables and a bounded log: %s', async (_, options, order) => {
    const { machine, db } = await onMachine({ memtableBytes, ...options }, new Machine(1, order))
    const large = db.put('large', 'x'.repeat(limits.slicedBytes + 1))
    let [frozenMax, logBytesMax] = [0, 0]
    for (let i = 0; i < loopCount; i++) {
      db.putSync(keyAt(i), value)
      if (i < loopCount / 8) continue
      const { memory, log } = db.stats()
      frozenMax = Math.max(frozenMax, memory.frozen)
      logBytesMax = Math.max(logBytesMax, log.bytes)
    }
    expect(frozenMax).toBeLessThanOrEqual(2)
    expect(logBytesMax).toBeLessThan(10 * memtableBytes)
    await machine.run(Promise.all([large, db.close()]))
    expect([...(await onMachine(options, machine)).db.keys()]).toHaveLength(loopCount + 1)
  })

  test('merges what it overwrites, and removes the files', async () => {
    const { machine, db } = await onMachine({ memtableBytes, compression: 'none' })
    for (let i = 0; i < 2 * loopCount; i++) db.putSync(keyAt(i % 100), value)
    expect(db.stats().levels[0]?.tables).toBeLessThanOrEqual(limits.level0Slow)
    native.memoryCrash(machine.fs, 0)
    expect(await bytesIn(machine, '.sst')).toBeLessThan(loopBytes / 2)
  })

  test('keeps indexes and a feed right', async () => {
    const { machine, db } = await onMachine({ memtableBytes })
    const users = db.space('users', { valueEncoding: 'json' })
    const [byMail, byGroup] = [users.index('mail', 'mail', { unique: true }), users.index('group', 'group')]
    await using feed = users.changes()
    const first = feed.next()
    for (let i = 0; i < 1000; i++) users.putSync(keyAt(i % 700), { mail: `${i}@example.com`, group: i % 10, value })
    expect(thrownBy(() => users.putSync('other', { mail: '300@example.com' })).code).toBe('VARVE_DUPLICATE_KEY')
    expect(db.stats().background.flushes).toBeGreaterThan(5)
    expect(await machine.run(Promise.all([byMail.count(), byGroup.count({ eq: 3 })]))).toEqual([700, 70])
    expect(await machine.run(first)).toMatchObject({ key: keyAt(0) })
    for (let i = 1; i < 1000; i++) expect(await machine.run(feed.next())).toMatchObject({ key: keyAt(i % 700) })
  })

  test('continues a flush that the event loop has begun, at each of its steps', async () => {
    for (let steps = 0; steps < 16; steps++) {
      const { machine, db } = await onMachine({ memtableBytes })
      db.putSync('first', value)
      const flushed = db.flush()
      for (let left = steps; left > 0; left--) await machine.advance()
      for (let i = 0; i < 400; i++) db.putSync(keyAt(i), value, { sync: i === 399 })
      await machine.run(flushed)
      expect(await keysAfterPowerCut(machine, db)).toHaveLength(401)
    }
  })

  test.each([150, 333, 777, 1500])('leaves a prefix of its writes after a power cut at write %i', async (count) => {
    const { machine, db } = await onMachine({ memtableBytes, durability: 'os' }, new Machine(1, count))
    for (let i = 0; i < count; i++) db.putSync(keyAt(i), value)
    const keys = await keysAfterPowerCut(machine, db)
    expect(keys).toEqual(keysFrom(0, keys.length))
    expect((count - keys.length) * value.length).toBeLessThan(3 * memtableBytes)
  })

  test('stops before the reserve of the disk is used', async () => {
    const machine = new Machine(1)
    const limits = { diskReserveBytes: 1 << 20 }
    native.memoryCapacity(machine.fs, 3 << 20)
    const { db } = await onMachine({ memtableBytes, compression: 'none', limits }, machine)
    const { count, error } = putUntilRefused(db)
    expect([error.code, db.health]).toEqual(['VARVE_DISK_FULL', 'stopped'])
    expect(db.stats().disk.freeBytes).toBeGreaterThan(limits.diskReserveBytes)
    db.delSync(keyAt(0), { sync: true })
    expect(await keysAfterPowerCut(machine, db)).toHaveLength(count - 1)
  })

  test('is refused while its flushes fail, and goes on when they succeed', async () => {
    const { db } = await onMachine({ memtableBytes })
    const errors: unknown[] = []
    db.on('background-error', ({ what }) => errors.push(what))
    const flush = vi.spyOn(Flusher.prototype, 'run').mockImplementation(() => {
      throw new Error('The test fails the flush.')
    })
    const { count, error } = putUntilRefused(db)
    expect([error.code, errors[0]]).toEqual(['VARVE_WOULD_BLOCK', 'flush'])
    expect(count * value.length).toBeLessThan((limits.frozenMax + 1) * memtableBytes)
    flush.mockRestore()
    vi.spyOn(timers, 'monotonicMs').mockReturnValue(timers.monotonicMs() + 10_000)
    for (let i = count; i < 1000; i++) db.putSync(keyAt(i), value)
    expect([...db.keys()]).toHaveLength(1000)
  })

  test('stores what the listeners of its flushes write', async () => {
    const { db } = await onMachine({ memtableBytes })
    let flushes = 0
    db.on('flush', () => db.putSync(`flush ${flushes++}`, '1'))
    for (let i = 0; i < 1000; i++) db.putSync(keyAt(i), value)
    expect(flushes).toBeGreaterThan(5)
    expect([...db.keys()]).toHaveLength(1000 + flushes)
  })

  test('reports the error that a listener of its flush throws', async () => {
    const { db } = await onMachine({ memtableBytes })
    const messages: string[] = []
    db.on('background-error', ({ error }) => messages.push(error.message))
    db.on('flush', () => {
      throw new Error('from the listener')
    })
    for (let i = 0; i < 1000 && messages.length === 0; i++) db.putSync(keyAt(i), value)
    expect(messages).toEqual(['from the listener'])
  })

  test('keeps the databases of a budget within it', async () => {
    const memoryBytes = 16 << 20
    const memoryBudget = createMemoryBudget({ memoryBytes })
    const all: Database[] = []
    while (all.length < 12) all.push(await opened({ memoryBudget, memtableBytes: memoryBytes }))
    const long = value.repeat(50)
    for (const db of all) for (let i = 0; i < 60; i++) db.putSync(keyAt(i), long)
    expect(all.filter((db) => db.stats().background.flushes > 0).length).toBeGreaterThan(5)
  })

  test('exceeds the bound of a cache by one memtable at most, until the evictions have caught up', async () => {
    const { machine, db } = await onMachine({ memtableBytes })
    const maxBytes = 32 << 10
    const cache = db.space('cache', { maxBytes })
    await machine.run(db.drain())
    const { count, error } = putUntilRefused(cache)
    expect(error).toMatchObject(wouldBlock)
    expect(count * value.length).toBeLessThan(1.1 * maxBytes + memtableBytes)
    await machine.run(db.drain())
    expect([...cache.keys()].length * value.length).toBeLessThan(maxBytes)
    expect(putUntilRefused(cache).count * value.length).toBeGreaterThan(0.9 * memtableBytes)
  })
})

test('a write passes a stall that other writers wait for', async () => {
  const { machine, db } = await onMachine({ memtableBytes })
  const puts: Promise<void>[] = []
  while (db.stats().writes.stalls === 0) {
    puts.push(db.put('large', value.repeat(70)))
    db.getSync('large')
  }
  db.putSync('last words', '1')
  expect(db.getSync('last words')).toBe('1')
  await machine.run(Promise.all(puts))
})

describe('indexes', () => {
  test('they are updated from values on disk, and a duplicate is refused', async () => {
    const { machine, db } = await onMachine({ blockCacheBytes: 0 })
    const users = db.space('users')
    const byName = users.index('name', (name) => name, { unique: true })
    users.putSync('1', 'ada')
    await machine.run(db.flush())
    native.memoryCold(machine.fs, true)
    const deferred = users.put('1', 'grace')
    expect(thrownBy(() => users.putSync('2', 'grace')).code).toBe('VARVE_DUPLICATE_KEY')
    users.putSync('2', 'ada')
    users.batchSync([{ type: 'put', key: '3', value: 'alan' }])
    users.delSync('3')
    await machine.run(deferred)
    const found = await machine.run(Promise.all(['ada', 'grace', 'alan'].map((name) => byName.get(name))))
    expect([found, [...users.keys()]]).toEqual([
      ['ada', 'grace', undefined],
      ['1', '2']
    ])
  })

  test('the build of a unique index refuses puts, and deletes behind a blocked put', async () => {
    const { machine, db } = await onMachine()
    db.batchSync(['a', 'b'].map((key) => ({ type: 'put', key, value: key })))
    const { ready } = db.index('value', (text) => text, { unique: true })
    expect(thrownBy(() => db.putSync('c', 'a'))).toMatchObject(wouldBlock)
    db.delSync('b')
    db.space('other').putSync('c', 'a')
    const blocked = db.put('c', 'c')
    expect(thrownBy(() => db.delSync('c'))).toMatchObject(wouldBlock)
    await machine.run(Promise.all([ready, blocked]))
    expect(thrownBy(() => db.putSync('d', 'a')).code).toBe('VARVE_DUPLICATE_KEY')
    expect([...db.keys()]).toEqual(['a', 'c'])
  })
})

describe('within a function of the program', () => {
  test('of a transaction or a decision, the write is a separate one', async () => {
    const { machine, db } = await onMachine()
    const failing = db.transaction((tx) => {
      tx.put('lost', '1')
      db.putSync('kept', '1')
      throw new Error('given up')
    })
    await expect(machine.run(failing)).rejects.toThrow('given up')
    const conflicting = db.transaction(
      async (tx) => {
        tx.put('lost', `${await tx.get('kept')}`)
        db.putSync('kept', '2')
      },
      { retries: 0 }
    )
    expect((await failureOf(() => machine.run(conflicting))).code).toBe('VARVE_CONFLICT')
    await machine.run(
      db.decide([], () => {
        db.putSync('decided', 'first')
        return { operations: [{ type: 'put', key: 'decided', value: 'second' }], result: 0 }
      })
    )
    expect(Object.fromEntries(db.iterator())).toEqual({ kept: '2', decided: 'second' })
  })

  test.each(['batch', 'batchSync'] as const)(
    'of an index in %s, or a codec in batchSync, it is refused',
    async (method) => {
      const { machine, db } = await onMachine()
      const codes: string[] = []
      const nest = (): string => String(codes.push(thrownBy(() => db.putSync('nested', '1')).code))
      const json = db.space('json', { valueEncoding: 'json' })
      const value = method === 'batch' ? 1 : { toJSON: nest }
      for (const declare of [() => {}, () => json.index('nest', nest)]) {
        declare()
        void db.put('open', '1')
        await machine.run(Promise.resolve(json[method]([{ type: 'put', key: 'a', value }])))
      }
      expect(codes.length).toBeGreaterThan(method === 'batch' ? 0 : 2)
      expect([new Set(codes), [...db.keys()]]).toEqual([new Set(['VARVE_WOULD_BLOCK']), ['open']])
    }
  )

  test.each(['put', 'putSync'] as const)('of a listener that a write calls, %s is stored', async (method) => {
    const { machine, db } = await onMachine({ memtableBytes })
    db.on('health', ({ health }) => void db[method](health, '1'))
    while (db.health === 'ok') {
      void db.put('large', value.repeat(70))
      db.getSync('large')
    }
    expect(db.getSync('slowed')).toBe('1')
    await machine.run(db.drain())
  })
})

describe('failures', () => {
  test('a full disk refuses puts, and takes them again when there is space', async () => {
    const { machine, db } = await onMachine()
    native.memoryCapacity(machine.fs, 1)
    const { count, error } = putUntilRefused(db)
    expect([error.code, db.health, db.getSync(keyAt(count))]).toEqual(['VARVE_DISK_FULL', 'stopped', undefined])
    expect(thrownBy(() => db.space('new').putSync('a', '1')).code).toBe('VARVE_DISK_FULL')
    expect(db.spaces()).toEqual([])
    native.memoryCapacity(machine.fs, 1 << 30)
    await machine.run(db.resume())
    db.space('new').putSync('a', '1')
    db.putSync('z', '1', { sync: true })
    expect(await keysAfterPowerCut(machine, db)).toHaveLength(count + 1)
  })

  test.each([
    ['write', 4],
    ['sync', 8]
  ])('a failed %s of the log poisons the database', async (_, operations) => {
    const { machine, db } = await onMachine({ durability: 'sync' })
    native.memoryFaults(machine.fs, { atCall: 1, forever: true, operations })
    expect(thrownBy(() => db.putSync('a', '1')).code).toBe('VARVE_POISONED')
    native.memoryFaults(machine.fs, null)
    expect([thrownBy(() => db.delSync('a')).code, db.health]).toEqual(['VARVE_POISONED', 'poisoned'])
  })

  test.each(sampleInCi([false, true], 2))(
    'a loop loses no write if a step of a flush fails (for ever: %s)',
    async (forever) => {
      const long = value.repeat(20)
      let failures = 0
      for (let atCall = 1; atCall < 400; atCall += 41) {
        const { machine, db } = await onMachine({ memtableBytes, durability: 'sync', compression: 'none' })
        db.on('background-error', () => failures++)
        native.memoryFaults(machine.fs, { atCall, forever })
        const stored: string[] = []
        try {
          for (let i = 0; i < 30; stored.push(keyAt(i++))) db.putSync(keyAt(i), long)
        } catch (error) {
          expect((error as VarveError).code).toMatch(/^VARVE_(POISONED|IO_ERROR|WOULD_BLOCK)$/)
        }
        native.memoryFaults(machine.fs, null)
        expect((await keysAfterPowerCut(machine, db)).slice(0, stored.length)).toEqual(stored)
      }
      expect(failures).toBeGreaterThan(0)
    }
  )

  test('a member of a cluster refuses them', async () => {
    const machine = await started()
    const member = await enter(machine)
    expect(thrownBy(() => member.database.putSync(Buffer.of(1), Buffer.of(1))).code).toBe('VARVE_READ_ONLY')
    await machine.run(member.close())
  })
})
