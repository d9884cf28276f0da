// A codec or a toJSON method calls the database while a batch is encoded.
import { describe, expect, test } from 'vitest'
import { type Database, open } from '../../../../lib/index.ts'
import { limits } from '../../../../lib/options/options.ts'
import { scratch } from '../../../support/directory.ts'

const calling = (call: () => unknown) => ({
  toJSON() {
    call()
    return 'encoded'
  }
})
const put = (key: string, value: unknown) => ({ type: 'put' as const, key, value, valueEncoding: 'json' as const })

const kinds: Readonly<Record<string, (path: string) => Promise<Database>>> = {
  'a database': (path) => open(path),
  'a shared database': (path) => open(path, { shared: true }),
  async 'a database with an index'(path) {
    const db = await open(path)
    await db.space('indexed').index('value', (value) => value).ready
    return db
  }
}

describe.each(Object.entries(kinds))('in %s', (_, opened) => {
  test.each(['batch', 'decide'])('reads see nothing of a %s, and if it throws no other write is lost', async (how) => {
    await using db = await opened(scratch())
    const calls: Promise<unknown>[] = [db.put('before', '1')]
    const value = calling(() => calls.push(db.put('nested', '1'), db.get('a'), Promise.resolve(db.getSync('a'))))
    const operations = [put('a', 1), put('b', value), put('c', undefined)] as never
    const failed = how === 'batch' ? db.batch(operations) : db.decide([], () => ({ operations, result: 0 }))
    await expect(failed).rejects.toMatchObject({ code: 'VARVE_INVALID_ARGUMENT' })
    expect(await Promise.all(calls)).toEqual([undefined, undefined, undefined, undefined])
    await db.put('after', '1')
    expect(await db.keys().all()).toEqual(['after', 'before', 'nested'])
  })

  test.each([1, limits.slicedBytes])('a batch of %i bytes follows the writes of its codec', async (bytes) => {
    const path = scratch()
    {
      await using db = await opened(path)
      const calls: Promise<unknown>[] = []
      const value = calling(() => calls.push(db.space('inner').batch([put('a', 1)]), db.put('b', 'nested')))
      const first = { ...put('a', 'x'.repeat(bytes)), space: db.space('outer') }
      await Promise.all([db.batch([first, put('b', value)] as never), ...calls])
    }
    await using db = await open(path)
    const found = [db.space('outer').getSync('a')?.length, db.space('inner').getSync('a'), db.getSync('b')]
    expect(found).toEqual([bytes + 2, '1', '"encoded"'])
  })
})

test('a codec of a batch may write synchronously', async () => {
  await using db = await open(scratch())
  await db.batch([
    put('a', 1),
    put(
      'b',
      calling(() => db.putSync('c', db.getSync('a') ?? 'absent'))
    )
  ] as never)
  expect(await db.values().all()).toEqual(['1', '"encoded"', 'absent'])
})
