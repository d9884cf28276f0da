// The calls that do not fit into the matrix: what stays accepted, the texts of refusals, decide, load and Level.
import { describe, expect, onTestFinished, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { backups, destroy, open, pruneBackups, verify } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { opened, served } from '../start/support.ts'
import { all, jobs, withGetters } from './forms.ts'
import { type Loose, outcomeOf, siteOf } from './harness.ts'

describe.each(['database', 'client'] as const)('%s', (hostName) => {
  async function site() {
    const made = await siteOf(hostName)
    const run = (name: string, ...args: unknown[]) => outcomeOf(() => made.use((host) => host[name]?.(...args)))
    return { ...made, run }
  }

  test('clear deletes everything if it gets no bound', async () => {
    const { run, deleted } = await site()
    for (const args of [
      [],
      [undefined],
      [{}],
      [{ sync: true }],
      [{ sync: undefined, reverse: undefined }],
      [{ limit: -1 }]
    ])
      expect([(await run('clear', ...args)).refusal, await deleted()], JSON.stringify(args)).toEqual([undefined, all])
  })

  test('an option that is undefined may have any name', async () => {
    const { run, deleted } = await site()
    expect(await run('count', { prefix: 'job:', offset: undefined })).toEqual({ result: 3 })
    expect(await run('put', 'other', 1, { EX: undefined })).toEqual({ result: undefined })
    await run('del', 'job:1', { ifVersion: undefined })
    expect(await deleted()).toEqual(['job:1'])
  })

  test.each([false, 0, ''])('%j, the result of a condition && options, asks for nothing', async (none) => {
    const { db, run, deleted } = await site()
    const calls: [name: string, result: unknown, ...args: unknown[]][] = [
      ['put', undefined, 'k', 1],
      ['putIf', true, 'k', 2, { value: 1 }],
      ['increment', 3, 'k', 1],
      ['update', 4, 'k', (value: number) => value + 1],
      ['decide', 5, ['k'], () => ({ result: 5 })],
      ['get', 4, 'k'],
      ['getMany', [4], ['k']],
      ['batch', undefined, [{ type: 'put', key: 'other', value: 1 }]],
      ['delIf', true, 'k', { value: 4 }],
      ['del', undefined, 'other']
    ]
    for (const [name, result, ...args] of calls) expect(await run(name, ...args, none), name).toEqual({ result })
    expect(await db.load([['loaded', 1, none as never]])).toBe(1)
    // In place of a range, it would select all entries. Behind one, 0 and '' may be meant as a limit or an end.
    for (const name of ['count', 'clear']) expect((await run(name, none)).refusal).toContain('takes an object')
    await run('deleteRange', { prefix: 'job:' }, none)
    expect(await deleted()).toEqual(none === false ? jobs : [])
  })

  test.each([
    ['put', ['k', 1, { EX: 60 }], "put has no option 'EX'; did you mean 'ttl', in milliseconds."],
    ['put', ['k', 1, { NX: true }], 'putIf(key, value, { absent: true })'],
    ['put', ['k', 1, 60_000], 'not a number. For an expiry, pass { ttl: 60_000 }'],
    ['put', ['k', 1, { expireAt: 5 }], "did you mean 'expiresAt'"],
    ['put', ['k', 1, { valueEncoding: 'yaml' }], 'valueEncoding'],
    ['batch', [[{ type: 'put', key: 'k', value: 1 }], { ttl: 5 }], "{ type: 'put', key, value, ttl }"],
    ['batch', [[{ type: 'put', key: 'k', value: 1, EX: 5 }]], "The operation 'put' of a batch has no option 'EX'"],
    ['first', [{ where: { state: 'done' } }], 'query({ where, filter })'],
    ['query', [{ range: { prefix: 'none' }, filter: async () => true }], 'Remove async']
  ])('%s(...%j) shows the right form', async (name, args, text) => {
    const { db, run } = await site()
    expect([(await run(name, ...args)).refusal, await db.has('k')]).toEqual([expect.stringContaining(text), false])
  })

  test.each([
    [{ where: { state: 'done' } }, 'To delete by values, read the keys'],
    [{ start: 'a', end: 'b' }, "deleteRange({ gte: 'a', lt: 'b' })"],
    [{ prefx: 'job:' }, "did you mean 'prefix'"],
    [{ prefix: 'job:', color: 'red' }, "has no option 'color'"],
    [{ prefix: undefined }, 'has deleted nothing, because its prefix is undefined'],
    [{ collections: false }, "'collections'"],
    [null, 'not null'],
    [true, 'not a boolean'],
    ['job:', 'not a string. A range is { gt, gte, lt, lte, prefix }']
  ])('clear(%j) shows the right form', async (selection, text) => {
    const { run, deleted } = await site()
    expect([(await run('clear', selection)).refusal, await deleted()]).toEqual([expect.stringContaining(text), []])
  })

  test('clear loses neither its limit nor its direction', async () => {
    const { run, deleted } = await site()
    await run('clear', { limit: 1 }, undefined)
    expect(await deleted()).toEqual(['job:1'])
    for (const name of ['clear', 'deleteRange'])
      for (const second of [{ limit: undefined }, { lt: undefined }])
        expect((await run(name, { gte: 'a' }, second)).refusal).toBeDefined()
    expect((await run('batch', [{ type: 'deleteRange', range: { gte: 'a' }, lt: undefined }])).refusal).toBeDefined()
    expect((await run('clear', { limit: 1, reverse: 1 })).refusal).toContain('true or false as reverse')
    expect(await deleted()).toEqual([])
  })

  test('methods serve as callbacks of map', async () => {
    const { use, deleted } = await site()
    const mapped = (name: string, items: unknown[]) =>
      use((host) => Promise.all(items.map((host[name] as Loose[string]).bind(host))))
    await mapped('del', jobs)
    expect(await deleted()).toEqual(jobs)
    await mapped('deleteRange', [{ prefix: 'job:' }, { prefix: 'user:' }])
    expect(await deleted()).toEqual(all)
    await mapped('batch', [[{ type: 'del', key: 'job:1' }], [{ type: 'del', key: 'job:2' }]])
    expect(await deleted()).toEqual(['job:1', 'job:2'])
    expect(await outcomeOf(() => mapped('has', jobs))).toEqual({ result: [true, true, true] })
  })

  test('del serves as the callback of Array.from', async () => {
    const { use, deleted } = await site()
    await use((host) => Promise.all(Array.from(jobs, (host['del'] as Loose[string]).bind(host))))
    expect(await deleted()).toEqual(jobs)
  })

  test('del serves as the callback of forEach of a Set or Map', async () => {
    const { run, deleted } = await site()
    for (const keys of [new Set(jobs), new Map(jobs.entries())]) {
      for (const [at, key] of keys.entries()) await run('del', key, at, keys)
      expect(await deleted()).toEqual(jobs)
    }
  })

  test("del serves as a callback that gets a property's name and its object, as from lodash", async () => {
    const { run, deleted } = await site()
    const keys = { first: jobs[0], next: jobs[1], last: jobs[2] }
    for (const [name, key] of Object.entries(keys)) await run('del', key, name, keys)
    expect(await deleted()).toEqual(jobs)
    expect((await run('del', jobs[0], 'other', { ifVersion: 1 })).refusal).toContain('not a string')
  })

  test('the getters of a class are options', async () => {
    const { run, deleted } = await site()
    const query = withGetters({ where: { state: 'done' } })
    expect(await run('count', query)).toEqual({ result: 3 })
    expect((await run('clear', query)).refusal).toContain("'where'")
    await run('clear', withGetters({ prefix: 'job:', limit: 1 }))
    expect(await deleted()).toEqual(['job:1'])
  })

  test('clear refuses a space, an iterator, an index and a collection', async () => {
    const { db, run, deleted } = await site()
    await using keys = db.keys({ prefix: 'job:' })
    for (const given of [db.space('other'), keys, db.index('state'), db.list('list')])
      expect([(await run('clear', given)).refusal, await deleted()]).toEqual([expect.stringContaining('class'), []])
  })

  test('the changes of a feed serve as operations', async () => {
    const { run, deleted } = await site()
    const stamp = { sequence: 7, timeMs: 1 }
    await run('batch', [
      { type: 'del', key: 'job:1', value: 1, ...stamp },
      { type: 'deleteRange', range: { gt: 'job:1', lt: 'job;' }, covers: () => true, ...stamp }
    ])
    expect(await deleted()).toEqual(jobs)
  })

  test('decide does not drop operations in silence', async () => {
    const { run, deleted } = await site()
    const operations = [{ type: 'del', key: 'job:1' }]
    const decided = (decide: () => unknown) => run('decide', ['job:1'], decide)
    expect((await decided(async () => ({ operations, result: 1 }))).refusal).toContain('Remove async')
    expect((await decided(() => Promise.reject(new Error('late')))).refusal).toContain('Remove async')
    for (const result of [operations, undefined, null, { ops: operations }, operations[0], true, [1, 2]])
      expect((await decided(() => result)).refusal).toContain('{ operations, result }')
    expect(await deleted()).toEqual([])
    expect(await decided(() => ({ operations, result: Promise.resolve(1) }))).toEqual({ result: 1 })
    expect(await deleted()).toEqual(['job:1'])
  })
})

test('clear of the library refuses a second argument that would change its selection', async () => {
  const { db, deleted } = await siteOf('database')
  for (const args of [
    [{}, { n: 1 }],
    [{ gte: '75' }, { keyEncoding: 'ordered' }]
  ]) {
    const { refusal } = await outcomeOf(() => (db as unknown as Loose)['clear']?.(...args))
    expect([refusal, await deleted()]).toEqual([expect.stringContaining('in one object'), []])
  }
})

test('a space, a transaction and the functions on a directory refuse what they do not take', async () => {
  const db = await opened()
  const other = db.space('other')
  const loose = (options: unknown) => options as never
  const calls = {
    encryptionKey: () => db.space('secrets', loose({ encryptionKey: 'k' })),
    ttl: () => db.space('tokens', loose({ ttl: 1000 })),
    valueEncoding: () => db.transaction((tx) => Reflect.apply(tx.space, tx, [other, { valueEncoding: 'json' }])),
    Transaction: () => db.transaction((tx) => db.put('k', 'v', loose(tx))),
    EX: () => db.load([['k', 'v', loose({ EX: 60 })]]),
    'a number': () => db.load([['k', 'v', loose(60_000)]]),
    'after its options': () => Reflect.apply(db.index, db, ['i', () => 1, {}, { unique: true }]),
    timeoutMs: () => db.close(loose({ timeout: 1000 })),
    dryRun: () => Reflect.apply(destroy, undefined, [scratch(), { dryRun: true }]),
    key: () => verify(scratch(), loose({ key: 'k' })),
    olderThan: () => pruneBackups(scratch(), loose({ keep: 1, olderThan: 5 })),
    latest: () => backups(scratch(), loose({ latest: true })),
    'in that object': () => Reflect.apply(open, undefined, [{ temporary: true }, { valueEncoding: 'json' }])
  }
  for (const [name, call] of Object.entries(calls)) expect((await outcomeOf(call)).refusal).toContain(name)
  expect([await db.has('k'), ['a', 'b'].map(db.space as unknown as () => { name: string }, db)[1]?.name]).toEqual([
    false,
    'b'
  ])
})

test('the client refuses reconnect: false, which it would ignore', async () => {
  const server = await served({ db: await opened() })
  await expect(server.client({ reconnect: false as never })).rejects.toThrow('reconnect takes an object')
})

test('a refused read rejects, and does not throw', async () => {
  const db = await opened()
  const options = { ttl: 1 } as never
  const reads = [db.get('k', options), db.has('k', options), db.getMany([], options), db.hasMany([], options)]
  for (const read of [...reads, db.getInto('k', Buffer.alloc(1), options)]) await expect(read).rejects.toThrow("'ttl'")
})

test('count takes the query of a page, also one without conditions', async () => {
  const { db } = await siteOf('database')
  const query = { limit: 2, reverse: true, cursor: (await db.page({ limit: 2, reverse: true })).cursor } as object
  expect([await db.count(query), await db.transaction((tx) => tx.count(query))]).toEqual([6, 6])
})

test('the calls of the library that name their keys take null for no options', async () => {
  const { db } = await siteOf('database')
  const none = null as never
  const space = db.space('other', none)
  await space.put('a', '1', none)
  space.putSync('b', '2', none)
  await space.putIf('c', '3', { absent: true }, none)
  expect(await space.getMany(['a', 'b', 'c'], none)).toEqual(['1', '2', '3'])
  expect([await space.get('a', none), space.getSync('b', none), await space.has('c', none)]).toEqual(['1', '2', true])
  await space.del('a', none)
  space.delSync('b', none)
  await space.delIf('c', { value: '3' }, none)
  expect(await space.count()).toBe(0)
})

test('load of a space copies the bytes, and refuses encodings that differ', async () => {
  const db = await opened()
  const source = db.space('source', { valueEncoding: 'json' })
  await source.put('k', 'v')
  const load = (options: object, from: typeof source = source) =>
    outcomeOf(() => db.space('target', options).load(from))
  expect(await load({ valueEncoding: 'json' })).toEqual({ result: 1 })
  expect(await load({ valueEncoding: 'view' }, db.space('source', { valueEncoding: 'buffer' }))).toEqual({
    result: 1
  })
  await db.space('target').clear()
  await expect(db.space('target').load(source)).rejects.toThrow("is 'json' in the source and 'utf8' in the target")
  const ordered = db.space('target', { keyEncoding: 'ordered', valueEncoding: 'json' })
  await expect(ordered.load(source)).rejects.toThrow('keyEncoding')
  expect(await db.space('target').count()).toBe(0)
})

test('the adapter for Level keeps the rules of Level', async () => {
  const level = new VarveLevel(scratch())
  onTestFinished(() => level.close())
  await level.batch(all.map((key) => ({ type: 'put', key, value: '1' })))
  const range = { gte: 'job:1', gt: 'job:2', lte: 'job:3', lt: 'job:2', start: 'user:' }
  expect(await outcomeOf(() => level.keys(range).all())).toEqual({ result: jobs })
  expect(await outcomeOf(() => level.clear(range))).toEqual({ result: undefined })
  expect(await level.keys().all()).toHaveLength(3)
  const foreign: object = { ofPlugin: 1, fillCache: false }
  await level.put('k', 'v', foreign)
  await level.batch([{ type: 'put', key: 'k', value: 'v', ...foreign }], foreign)
  expect(await level.get('k', foreign)).toBe('v')
  await level.del('k', foreign)
  await expect(level.deleteRange({ gte: 'a', lt: undefined as never })).rejects.toThrow('lt is undefined')
  await level.clear({ where: 1 } as object)
  expect(await level.keys().all()).toEqual([])
})

test.each([
  ['deleteRange', 'database'],
  ['deleteRange', 'transaction'],
  ['deleteRange', 'client'],
  ['clear', 'database'],
  ['clear', 'client']
] as const)('%s of a %s serves as the callback of forEach of a Set', async (name, hostName) => {
  const { use, deleted } = await siteOf(hostName)
  const range = { prefix: 'job:' }
  await use((host) => host[name]?.(range, range, new Set([range])))
  expect(await deleted()).toEqual(jobs)
})
