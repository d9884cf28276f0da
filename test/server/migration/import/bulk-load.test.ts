// An import into a directory bypasses the log, also with collections that it has to read while it builds them.
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { fieldOf } from '../../../../lib/collections/structures/hash.ts'
import { Database } from '../../../../lib/database/database.ts'
import { open, verify } from '../../../../lib/index.ts'
import { DirectoryTarget } from '../../../../server/migration/import/targets/directory.ts'
import { scratch } from '../../../support/directory.ts'

/** The members are long, so that few of them exceed what the import keeps in memory. */
const [size, partSize] = [14_000, 500]
const memberOf = (i: number): Buffer => Buffer.from(String(i).padEnd(400))

test.each([
  ['in order', true, (i: number) => i],
  ['out of order', false, (i: number) => (i % partSize === 0 ? size - partSize - i : i)]
])('a large sorted set whose members come %s', async (_, isChecked, scoreOf) => {
  const path = scratch()
  const db = await open(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', memtableBytes: 1 << 20 })
  await db.put(Buffer.from('expired'), Buffer.from('old'))
  const target = new DirectoryTarget(db, {})
  target.send({ line: 0, key: 'expired', value: 'new', expiresAt: 1 })
  target.send({ line: 0, key: 'string', value: 'value', space: 'other' })
  for (let offset = 0; offset < size; offset += partSize) {
    const scores = Array.from({ length: partSize }, (_, i) => scoreOf(offset + i))
    const elements = scores.map((score) => ({ member: memberOf(score), score }))
    await target.room()
    target.send({ line: offset, key: 'z', value: '', part: { type: 'zset', offset, size, elements }, isChecked })
  }
  await target.drain()
  expect([target.failure, target.stored]).toEqual([undefined, 3])
  if (isChecked) expect(db.stats().writes.records).toBe(3)
  for (const i of [0, 501, size - 1]) expect(await db.sortedSet(Buffer.from('z')).rank(String(memberOf(i)))).toBe(i)
  expect([await db.has(Buffer.from('expired')), await db.space('other').count()]).toEqual([false, 1])
  await db.close()
  expect((await verify(path)).ok).toBe(true)
})

async function beginImport() {
  const path = scratch()
  const db = await open(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', memtableBytes: 1 << 20 })
  const target = new DirectoryTarget(db, {})
  const send = async (size: number, isChecked: (offset: number) => boolean): Promise<void> => {
    for (let offset = 0; offset < size; offset += partSize) {
      const elements = Array.from({ length: partSize }, (_, i) => ({ member: memberOf(offset + i), score: offset + i }))
      await target.room()
      if (target.failure !== undefined) return
      const part = { type: 'zset', offset, size, elements } as const
      target.send({ line: offset, key: 'z', value: '', part, isChecked: isChecked(offset) })
    }
  }
  return { path, db, target, send, components: Database.componentsOf(db as Database<unknown, unknown>) }
}

test('a load that falls back to batches never shows the orphan GC a collection without its head', async () => {
  const { path, db, target, send, components } = await beginImport()
  const { spaces, orphanGc } = components
  orphanGc.end()
  // These keys lie between the subkeys and the head.
  for (let line = 0; line < 300; line++) target.send({ line, key: `a${line}`, value: '' })
  await send(4000, () => true)
  db.changes()
  const write = spaces.write.bind(spaces)
  vi.spyOn(spaces, 'write').mockImplementation(async (each, sync, batch) => {
    await write(each, sync, batch)
    if (batch !== undefined) await orphanGc.runWholePass()
  })
  await target.drain()
  expect([target.failure, target.stored]).toEqual([undefined, 301])
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: true })
})

test('a hash stays whole if all fields of its first part expire during the import', async () => {
  vi.useFakeTimers({ toFake: ['Date'] })
  onTestFinished(() => void vi.useRealTimers())
  const { path, db, target, components } = await beginImport()
  components.orphanGc.end()
  // With a change feed, each batch is stored at once.
  db.changes()
  const [hash, atMs] = [db.hash(Buffer.from('h')), Date.now() + 1_000]
  const send = (offset: number, expiresAt?: number): void => {
    const elements = Array.from({ length: 50 }, (_, i) =>
      fieldOf(memberOf(offset + i), Buffer.alloc(25_000), expiresAt)
    )
    target.send({ line: offset, key: 'h', value: '', part: { type: 'hash', offset, size: 100, elements } })
  }
  send(0, atMs)
  await target.room()
  while ((await hash.size()) === 0) await setImmediate()
  vi.setSystemTime(atMs + 1)
  await components.orphanGc.runWholePass()
  send(50)
  await target.drain()
  expect([target.failure, await hash.size()]).toEqual([undefined, 50])
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: true })
})

test('the rest of a collection is not stored after the load of its beginning has failed', async () => {
  const { path, db, target, send, components } = await beginImport()
  const error = new Error('no room')
  vi.spyOn(components.tree, 'open').mockRejectedValueOnce(error)
  // The last part reads members, and so needs the load to be stored.
  await send(size + partSize, (offset) => offset < size)
  await target.drain()
  expect(target.failure?.error).toBe(error)
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: true })
})
