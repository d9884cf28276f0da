// Tests the reads and pops that meet bytes which their encoding cannot decode.
import { createStorage } from 'unstorage'
import { describe, expect, onTestFinished, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { type Database, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

const bad = Buffer.of(0x22, 0xff, 0x22)
const asBytes = { valueEncoding: 'buffer' } as const
const asJson = { valueEncoding: 'json' } as const
const code = 'VARVE_ENCODING_MISMATCH'

async function opened(way = 'owner'): Promise<Database> {
  const owner = await open(scratch(), { shared: way === 'shared' })
  onTestFinished(() => owner.close())
  if (way === 'owner') return owner
  const db = await open(owner.path, way === 'shared' ? { shared: true } : { attach: true })
  onTestFinished(() => db.close())
  return db
}

describe.each(['owner', 'attach', 'shared'])('%s', (way) => {
  test.each([1, 100_000])(
    'each read rejects bytes that are not UTF-8, and returns a stored U+FFFD (%i)',
    async (size) => {
      const db = await opened(way)
      const text = `"${'\ufffd'.repeat(size)}"`
      for (const valueEncoding of ['utf8', 'json'] as const) {
        const options = { valueEncoding: valueEncoding as 'utf8' }
        const reads = [
          () => db.get('k', options),
          async () => db.getSync('k', options),
          async () => (await db.getMany(['k', 'missing'], options))[0],
          async () => (await db.getEntry('k', options))?.value,
          async () => (await db.iterator(options).all())[0]?.[1],
          () => db.transaction((tx) => tx.get('k', options)),
          () => db.update('k', (value) => value, options)
        ]
        await db.put('k', text)
        for (const read of reads) expect(await read()).toBe(valueEncoding === 'json' ? JSON.parse(text) : text)
        await db.put('k', Buffer.concat([Buffer.of(0x22), Buffer.alloc(size, 0xff), Buffer.of(0x22)]), asBytes)
        for (const read of reads)
          await expect(read()).rejects.toMatchObject({ code, message: expect.stringMatching(/'buffer'.* is 'k'/) })
      }
    }
  )

  test('a pop delivers with its error all that it has taken', async () => {
    const db = await opened(way)
    const list = db.list('list', asJson)
    await db.list('list', asBytes).pushMany([Buffer.from('1'), bad, Buffer.from('2'), bad, bad, Buffer.from('3')])
    await expect(list.shiftMany(3)).rejects.toMatchObject({ code, decoded: [1, 2], undecoded: [bad] })
    await expect(list.shift({ waitMs: 1000 })).rejects.toMatchObject({ decoded: [], undecoded: [bad] })
    await expect(list.moveTo(db.list('other', asJson))).rejects.toMatchObject({ undecoded: [bad] })
    expect([await list.shift(), await db.list('other', asBytes).toArray()]).toEqual([3, [bad]])

    await db.set('set', { memberEncoding: 'buffer' }).addMany([bad, Buffer.from('a')])
    const message = expect.stringContaining('memberEncoding')
    await expect(db.set('set').popMany(2)).rejects.toMatchObject({ message, decoded: ['a'], undecoded: [bad] })

    await db.sortedSet('scores', { memberEncoding: 'buffer' }).add(bad, 1)
    await db.sortedSet('scores').add('a', 2)
    const error = await db.transaction((tx) => failureOf(() => tx.sortedSet('scores').popMinMany(2)))
    expect(error).toMatchObject({ decoded: [['a', 2]], undecoded: [[bad, 1]] })
    expect(await db.type('scores')).toBeUndefined()
  })

  test('an entry that cannot be decoded stays pending, and does not block its group', async () => {
    const db = await opened(way)
    const stream = db.stream('s')
    const group = stream.group('g')
    await group.create()
    const id = await db.stream('s', asBytes).add({ n: bad })
    await stream.add({ n: 'a' })
    const undecoded = [{ id, fields: [[Buffer.from('n'), bad]] }]
    await expect(group.consumer('c').read()).rejects.toMatchObject({ decoded: [{ fields: { n: 'a' } }], undecoded })
    await stream.add({ n: 'b' })
    const seen: unknown[] = []
    const work = async (): Promise<void> => {
      for await (const entry of group.consumer('c')) {
        seen.push(entry.fields['n'])
        await group.acknowledge(entry.id)
      }
    }
    await expect(work()).rejects.toMatchObject({ code, undecoded })
    expect([seen, await group.pending()]).toMatchObject([['a', 'b'], [{ id }]])
    await group.acknowledge(id)
    const next = await db.stream('s', asBytes).add({ n: bad })
    await expect(work()).rejects.toMatchObject({ undecoded: [{ id: next }] })
  })
})

test('two pops whose codec throws the same object each get their own elements', async () => {
  const db = await opened()
  const thrown = new Error('no')
  const decode = (): never => {
    throw thrown
  }
  await db.list('list').pushMany(['a', 'b'])
  const list = db.list('list', { valueEncoding: { name: 'never', encode: String, decode } })
  const errors = await Promise.all([list.shift(), list.shift()].map((pop) => pop.catch((error) => error)))
  expect(errors[0]).toBe(thrown)
  expect(errors.map(({ undecoded }) => String(undecoded))).toEqual(['a', 'b'])
})

test('keys that are not UTF-8 are rejected, but stop no index and no deletion', async () => {
  const db = await opened()
  using feed = db.changes()
  await db.put(bad, bad, { keyEncoding: 'buffer', ...asBytes })
  const index = db.index('length', (value) => value.length, { unique: true })
  await index.ready
  const message = expect.stringContaining("The key 0x22ff22 is not UTF-8 (keyEncoding 'utf8')")
  for (const read of [() => db.keys().all(), () => feed.next(), () => index.iterator(asBytes).all()])
    await expect(read()).rejects.toMatchObject({ code, message })
  await expect(index.get(3)).rejects.toMatchObject({ code })
  expect(await index.get(3, asBytes)).toEqual(bad)
  await db.clear({ limit: 1 })
  expect([await db.count(), await index.count()]).toEqual([0, 0])
})

test('a query returns the binary field of a hash as a Buffer', async () => {
  const db = await opened()
  await db.hash('h', asBytes).set('vector', bad)
  await db.hash('h').set('name', 'Ada')
  const index = db.index('name', 'name', { hashes: true })
  await index.ready
  expect(await index.get('Ada')).toEqual({ name: 'Ada', vector: bad })
})

test('the adapters decode to U+FFFD, as their libraries do', async () => {
  const text = bad.toString()
  const level = new VarveLevel(scratch())
  onTestFinished(() => level.close())
  await level.put(bad, bad, { keyEncoding: 'buffer', ...asBytes })
  await level.put('k', bad, asBytes)
  const many = await level.getMany(Array(1001).fill('k'))
  expect([await level.get('k'), level.getSync('k'), many[0]]).toEqual([text, text, text])
  expect(await level.iterator({ limit: 1 }).all()).toEqual([[text, text]])
  await expect(level.database.get('k')).rejects.toMatchObject({ code })
  const storage = createStorage({ driver: varveDriver({ path: scratch() }) })
  onTestFinished(() => storage.dispose())
  await storage.setItemRaw('k', Buffer.of(0xff))
  expect([await storage.getItem('k'), (await storage.getItems(['k']))[0]?.value]).toEqual(['\ufffd', '\ufffd'])
})
