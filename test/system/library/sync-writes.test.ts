// Synchronous writes in processes of their own, with the threads and the disk of the system.
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { open, restore } from '../../../lib/index.ts'
import { failureOf } from '../../lib/support/databases.ts'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'

const program = fileURLToPath(new URL('../support/sync-writes.cjs', import.meta.url))

test('a constructor and an exit handler write, and store the earlier writes too', async () => {
  const path = scratch()
  expect(await runNode([program, path, 'exit'])).toMatchObject({ code: 3, stderr: '' })
  await using db = await open(path)
  expect([await db.keys().all(), await db.get('exit')]).toEqual([['exit', 'large', 'not awaited'], '3'])
  const byEmail = db.space('users', { valueEncoding: 'json' }).index('email')
  expect(await byEmail.get('ada@example.com')).toEqual({ email: 'ada@example.com' })
})

test('a write during a running sync survives a kill, and the writers of that sync are answered', async () => {
  const path = scratch()
  expect(await runNode([program, path, 'kill'])).toMatchObject({ stderr: '' })
  await using db = await open(path)
  expect(await db.count()).toBe(120)
})

test('a loop that does not return to the event loop flushes, and keeps nothing on the heap', async () => {
  const path = scratch()
  const { code, stdout, stderr } = await runNode(['--expose-gc', program, path, 'loop'])
  expect([code, stderr]).toEqual([0, ''])
  const said = JSON.parse(stdout)
  expect(said.flushes).toBeGreaterThan(3)
  // One promise with a reaction takes over 100 bytes.
  expect(said.bytesPerWrite).toBeLessThan(40)
  await using db = await open(path)
  expect(await db.space('new').count()).toBe(said.count)
})

test('a kill within such a loop loses no write that has returned', async () => {
  const path = scratch()
  const { stdout } = await runNode([program, path, 'killed-loop'])
  await using db = await open(path)
  expect(await db.count()).toBe(Number(stdout))
})

test('the archive gets all writes of such a loop', async () => {
  const { href: url } = pathToFileURL(scratch())
  const db = await open(scratch(), { memtableBytes: 256 << 10, archive: { url } })
  await db.put('first', '1')
  await db.flushArchive()
  for (let i = 0; i < 3000; i++) db.putSync(`key ${i}`, 'v'.repeat(1000))
  expect(db.stats().background.flushes).toBeGreaterThan(5)
  await db.close()
  const path = join(scratch(), 'restored')
  await restore(url, path)
  await using restored = await open(path)
  expect(await restored.count()).toBe(3001)
})

test('an attached thread, a sharing process and a reader refuse them, and see those of the owner', async () => {
  await using owner = await open(scratch())
  await using attached = await open(owner.path, { attach: true })
  await using reader = await open(owner.path, { readOnly: true })
  await using shared = await open(scratch(), { shared: true })
  for (const [db, code] of [
    [attached, 'VARVE_WOULD_BLOCK'],
    [shared, 'VARVE_WOULD_BLOCK'],
    [reader, 'VARVE_READ_ONLY']
  ] as const) {
    for (const call of [() => db.putSync('a', '1'), () => db.space('s').delSync('a'), () => db.batchSync([])])
      expect((await failureOf(call)).code).toBe(code)
    expect(await db.count()).toBe(0)
  }
  owner.space('s').putSync('b', '2')
  await reader.refresh()
  expect([attached, reader].map((db) => db.space('s').getSync('b'))).toEqual(['2', '2'])
})
