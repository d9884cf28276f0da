// Secondary indexes: what each kind of write does to them, uniqueness, and their life across opens.
import { describe, expect, test, vi } from 'vitest'
import { type Database, type Index, type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

const whole = (value: string): string => value
const words = (value: string): string[] => value.split(' ')
const put = (key: string, value: string) => ({ type: 'put' as const, key, value })
const codeOf = async (call: () => unknown): Promise<string> => (await failureOf(call)).code
const keysOf = async (index: Index, options?: Parameters<Index['iterator']>[0]): Promise<string> =>
  (await index.iterator(options).all()).map(([key]) => key).join('')

/** A database with the entries k1000 = v1000, k1001 = v1001, … */
async function filled(count: number, options: OpenOptions = {}): Promise<Database> {
  const db = await open(scratch(), options)
  await db.batch(Array.from({ length: count }, (_, i) => put(`k${1000 + i}`, `v${1000 + i}`)))
  return db
}

describe('reading', () => {
  test('bounds apply to index keys, whatever the primary keys are', async () => {
    await using db = await filled(0)
    const index = db.index('number', Number)
    await db.batch([put('a', '10'), put('b', '-1'), put('ÿ', '9'), put('d', '9')])
    const ranges = [
      {},
      { eq: 9 },
      { gt: 9 },
      { gt: -1, lte: 9 },
      { lt: 9 },
      { gte: 9, reverse: true, limit: 2 },
      { gt: 9, lt: 0 }
    ]
    expect(await Promise.all(ranges.map((range) => keysOf(index, range)))).toEqual([
      'bdÿa',
      'dÿ',
      'a',
      'dÿ',
      'b',
      'aÿ',
      ''
    ])
    expect([await index.get(-1), await index.get(3)]).toEqual(['-1', undefined])
  })

  test('an entry can have no index key, several, or one of several columns', async () => {
    await using db = await filled(0)
    const index = db.index('json', (value) => JSON.parse(value))
    await db.batch([put('a', 'null'), put('b', '["x","xä","x",null]'), put('c', '[["x",2]]'), put('d', '[["x",1]]')])
    expect([await keysOf(index), await keysOf(index, { prefix: 'x' }), await keysOf(index, { prefix: ['x'] })]).toEqual(
      ['bbdc', 'bb', 'dc']
    )
  })

  test('an iterator shows the state at its call, answers in order, and releases its snapshot', async () => {
    await using db = await filled(3)
    const index = db.index('value', whole)
    await index.ready
    const iterator = index.iterator()
    await db.clear()
    expect((await Promise.all([iterator.nextv(2), iterator.next()])).flat(2)).toEqual([
      'k1000',
      'v1000',
      'k1001',
      'v1001',
      'k1002',
      'v1002'
    ])
    await iterator.close()
    expect([await codeOf(() => iterator.next()), db.stats().snapshots.count]).toEqual(['VARVE_CLOSED', 0])
  })

  test('a snapshot is read only if it has the complete index', async () => {
    await using db = await filled(1)
    using early = db.snapshot()
    const index = db.index('value', whole)
    await index.ready
    using snapshot = db.snapshot()
    await db.del('k1000')
    expect(await index.get('v1000', { snapshot })).toBe('v1000')
    await expect(index.get('v1000', { snapshot: early })).rejects.toThrow('older than the index')
  })

  test('wrong arguments are refused', async () => {
    await using db = await filled(1)
    const index = db.index('value', whole)
    const calls = [
      () => db.index('', whole),
      () => db.index('a', 'field' as never),
      () => db.index('a', whole, { uniq: true } as never),
      () => db.index('a', whole, { unique: 1 } as never),
      () => db.index('async', (async () => 1) as never).ready,
      () => index.get(undefined as never),
      () => index.iterator({ equals: 1 } as never),
      () => index.iterator().nextv(0),
      () => db.query({ where: { other: 1 } }),
      () => db.query({ where: whole as never }),
      () => db.query({ where: { value: undefined as never } }),
      () => db.query({ where: { value: new Date(Number.NaN) } }),
      () => db.query({ filter: true as never })
    ]
    for (const call of calls) expect(await codeOf(call), String(call)).toBe('VARVE_INVALID_ARGUMENT')
  })

  test('a signal aborts iterators and queries', async () => {
    await using db = await filled(1)
    const signal = AbortSignal.abort()
    expect(await codeOf(() => db.index('value', whole).iterator({ signal }).all())).toBe('VARVE_ABORTED')
    expect(await codeOf(() => db.query({ signal }))).toBe('VARVE_ABORTED')
  })
})

describe('a unique index', () => {
  test('refuses only the write with the duplicate, and all of it', async () => {
    await using db = await filled(0)
    db.index('value', whole, { unique: true })
    const other = db.space('other')
    const writes = [
      db.put('a', 'x'),
      db.batch([{ ...put('o', 'o'), space: other }, put('b', 'x')]),
      db.batch([put('c', 'y'), put('d', 'y')]),
      db.put('e', 'y')
    ]
    expect((await Promise.allSettled(writes)).map(({ status }) => status)).toEqual([
      'fulfilled',
      'rejected',
      'rejected',
      'fulfilled'
    ])
    await expect(writes[1]).rejects.toThrow(
      "The entries 'a' and 'b' cannot both have the key 'x' in the unique index 'value'."
    )
    expect([await db.keys().all(), db.spaces()]).toEqual([['a', 'e'], []])
  })

  test('lets a large transaction exchange keys', async () => {
    await using db = await filled(1500)
    const index = db.index('value', whole, { unique: true })
    await index.ready
    await db.transaction((tx) => {
      for (let i = 0; i < 1500; i++) tx.put(`k${1000 + i}`, `v${2499 - i}`)
    })
    expect(await keysOf(index, { eq: 'v1000' })).toBe('k2499')
    expect(await index.verify()).toEqual({ ok: true, entries: 1500, missing: 0, extra: 0 })
  })

  test('reports duplicates from the time before it, until they are removed', async () => {
    await using db = await filled(500)
    await db.put('z', 'v1000')
    const index = db.index('value', whole, { unique: true })
    expect([await codeOf(() => index.ready), await index.get('v1001')]).toEqual(['VARVE_DUPLICATE_KEY', 'v1001'])
    await db.del('k1000')
    await db.index('value', whole, { unique: true }).ready
    expect(await keysOf(db.index('value', whole, { unique: true }), { eq: 'v1000' })).toBe('z')
  })

  test('frees the keys of a large deleted range at once, and loses its orphans after reopening', async () => {
    const db = await filled(2000)
    const index = db.index('value', whole, { unique: true })
    await index.ready
    void db.batch([{ type: 'deleteRange', range: { prefix: 'k' } }, put('a', 'v2999'), put('k2997', 'new')])
    void db.batch([put('b', 'v2998'), put('k2996', 'newer')])
    expect(await Promise.all([index.get('v2996'), keysOf(index, { gte: 'v2995' })])).toEqual([undefined, 'ba'])
    await db.close()
    await using again = await open(db.path)
    expect(await again.index('value', whole, { unique: true }).verify()).toEqual({
      ok: true,
      entries: 4,
      missing: 0,
      extra: 0
    })
  })
})

test('an error of the function refuses the write', async () => {
  await using db = await filled(0)
  db.index('json', (value) => JSON.parse(value))
  await expect(db.put('a', '{')).rejects.toThrow(SyntaxError)
  expect(await db.has('a')).toBe(false)
})

describe('after reopening', () => {
  async function stored(version?: number): Promise<string> {
    await using db = await open(scratch())
    await db.put('a', 'x y')
    await db.index('words', words, version === undefined ? {} : { version }).ready
    return db.path
  }

  test('an index is used as it is stored, also read-only', async () => {
    await using db = await open(await stored(), { readOnly: true })
    expect([db.indexes(), db.spaces(), await db.index('words', words).get('y')]).toEqual([['words'], [], 'x y'])
    expect(await codeOf(() => db.index('new', whole))).toBe('VARVE_READ_ONLY')
  })

  test('a new space does not get the id of an index', async () => {
    await using db = await open(await stored())
    expect(await db.space('new').count()).toBe(0)
  })

  test('an index is built again if a process has written without declaring it', async () => {
    const unaware = await open(await stored())
    await unaware.put('a', 'z')
    await unaware.close()
    await using db = await open(unaware.path)
    const onProgress = vi.fn()
    expect(await db.index('words', words, { onProgress }).verify()).toEqual({
      ok: true,
      entries: 1,
      missing: 0,
      extra: 0
    })
    expect(onProgress.mock.calls).toEqual([[1, 1]])
  })

  test('an index is built again if its function has changed', async () => {
    await using db = await open(await stored())
    const old = db.index('words', words)
    expect(await db.index('words', whole).get('x y')).toBe('x y')
    expect(await codeOf(() => old.get('x'))).toBe('VARVE_CLOSED')
  })

  test('verify finds the differences if the function changes its results', async () => {
    await using db = await open(await stored(1))
    let keysOf: (value: string) => string | string[] = words
    const index = db.index('words', (value) => keysOf(value), { version: 1 })
    keysOf = whole
    expect(await index.verify()).toEqual({
      ok: false,
      entries: 1,
      missing: 1,
      extra: 2
    })
  })

  test('a build that closing has interrupted starts again', async () => {
    const db = await filled(2000)
    expect(
      await codeOf(() => db.index('value', whole, { onProgress: () => void db.close({ timeoutMs: 0 }) }).ready)
    ).toBe('VARVE_CLOSED')
    await db.close()
    await using again = await open(db.path)
    expect(await again.index('value', whole).get('v2999')).toBe('v2999')
  })

  test('indexes of a later format are refused', async () => {
    const db = await open(await stored())
    await db.system.put('indexes', { formatVersion: 2 })
    await db.close()
    expect(await codeOf(() => open(db.path))).toBe('VARVE_UNSUPPORTED')
  })
})

test.each(['index', 'space'])('dropping the %s removes the index', async (what) => {
  await using db = await filled(0)
  const space = db.space('notes')
  const index = space.index('words', words)
  await Promise.all([index.ready, space.put('a', 'x y')])
  await (what === 'index' ? space.dropIndex('words') : db.dropSpace('notes'))
  expect([await codeOf(() => index.get('x')), db.space('notes').indexes()]).toEqual(['VARVE_CLOSED', []])
  expect(await db.system.keys({ prefix: 'index' }).all()).toEqual(['indexes'])
})
