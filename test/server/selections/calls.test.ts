// The calls that do not fit into the matrix: what stays accepted, the texts of refusals, decide, load and Level.
import { describe, expect, onTestFinished, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { scratch } from '../../support/directory.ts'
import { opened } from '../start/support.ts'
import { all, harmless, jobs, withGetters } from './forms.ts'
import { type Loose, outcomeOf, siteOf } from './harness.ts'

describe.each(['database', 'client'] as const)('%s', (hostName) => {
  async function site() {
    const made = await siteOf(hostName)
    const run = (name: string, ...args: unknown[]) => outcomeOf(() => made.use((host) => host[name]?.(...args)))
    return { ...made, run }
  }

  test('clear deletes everything if nothing looks like a condition', async () => {
    const { run, deleted } = await site()
    for (const args of [
      [],
      [undefined],
      [true],
      [''],
      [{}],
      [{ sync: true }],
      [{}, { sync: true }],
      ...harmless.map((one) => [one])
    ])
      expect([(await run('clear', ...args)).refusal, await deleted()], JSON.stringify(args)).toEqual([undefined, all])
  })

  test('a read is silent about options that select nothing', async () => {
    const { run } = await site()
    for (const options of harmless)
      expect(await run('count', { prefix: 'job:', ...options })).toEqual({ result: 3, warnings: [] })
  })

  test.each([
    [
      { where: { state: 'done' } },
      "has no option 'where', and has deleted nothing. To delete by a condition, read the keys"
    ],
    [{ start: 'a', end: 'b' }, "deleteRange({ gte: 'a', lt: 'b' })"],
    [{ prefx: 'job:' }, "Did you mean 'prefix'?"],
    [{ color: 'red' }, 'clear() deletes everything'],
    [{ collections: false }, "'collections'"],
    [null, 'not null'],
    ['job:', 'not a string, and has deleted nothing. A range is { gt, gte, lt, lte, prefix }']
  ])('clear(%j) shows the right form', async (selection, text) => {
    const { run, deleted } = await site()
    expect([(await run('clear', selection)).refusal, await deleted()]).toEqual([expect.stringContaining(text), []])
  })

  test('clear keeps its limit and its direction', async () => {
    const { run, deleted } = await site()
    await run('clear', { limit: 1 }, { limit: undefined })
    expect(await deleted()).toEqual(['job:1'])
    const { refusal } = await run('clear', { limit: 1, reverse: 1 })
    expect(await deleted()).toEqual(refusal === undefined ? ['user:3'] : [])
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
    expect(await outcomeOf(() => mapped('has', jobs))).toEqual({ result: [true, true, true], warnings: [] })
  })

  test('del serves as the callback of Array.from, with one warning', async () => {
    const { use, deleted } = await site()
    const { warnings } = await outcomeOf(() =>
      use((host) => Promise.all(Array.from(jobs, (host['del'] as Loose[string]).bind(host))))
    )
    expect([warnings, await deleted()]).toEqual([[expect.stringContaining('ignores a number')], jobs])
  })

  test('a deletion accepts a condition that is empty, or that applies anyway', async () => {
    const { run, deleted } = await site()
    const range = { prefix: 'job:' }
    for (const name of ['clear', 'deleteRange'])
      for (const args of [[{ ...range, filter: null, where: {} }], [range, range], [range, { keyEncoding: 'utf8' }]])
        expect([(await run(name, ...args)).refusal, await deleted()]).toEqual([undefined, jobs])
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
    expect((await run('del', jobs[0], 'other', { ifVersion: 1 })).refusal).toContain('has deleted nothing')
  })

  test('the getters of a class are options', async () => {
    const { run, deleted } = await site()
    const query = withGetters({ where: { state: 'done' } })
    expect(await run('count', query)).toEqual({ result: 3, warnings: [] })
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
    for (const result of [operations, undefined, null])
      expect((await decided(() => result)).refusal).toContain('{ operations, result }')
    for (const result of [{ ops: operations }, operations[0], true, [1, 2]])
      expect((await decided(() => result)).warnings).not.toEqual([])
    expect(await deleted()).toEqual([])
    expect(await decided(() => ({ operations, result: Promise.resolve(1) }))).toEqual({ result: 1, warnings: [] })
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
  expect(await load({ valueEncoding: 'json' })).toEqual({ result: 1, warnings: [] })
  expect(await load({ valueEncoding: 'view' }, db.space('source', { valueEncoding: 'buffer' }))).toEqual({
    result: 1,
    warnings: []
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
  expect(await outcomeOf(() => level.keys(range).all())).toEqual({ result: jobs, warnings: [] })
  expect(await outcomeOf(() => level.clear(range))).toEqual({ result: undefined, warnings: [] })
  expect(await level.keys().all()).toHaveLength(3)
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
