// `open` waits for a `close` of the same directory in this process.
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import { Worker } from 'node:worker_threads'
import { Keyv } from 'keyv'
import { expect, onTestFinished, test, vi } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { Database } from '../../../lib/database/database.ts'
import { Disk } from '../../../lib/disk/fs.ts'
import { type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { failureOf } from '../support/databases.ts'

type Options = OpenOptions<'utf8', 'utf8'>

/** Begins a close that lasts until the returned function is called. */
function slowClose(db: Database): () => Promise<void> {
  const gate = Promise.withResolvers<void>()
  Database.componentsOf(db).copies.add(gate.promise)
  const closed = db.close()
  const end = (): Promise<void> => {
    gate.resolve()
    return closed
  }
  onTestFinished(end)
  return end
}

/** An open that does not wait needs no longer than a whole visit of another database. */
async function isWaiting(opening: Promise<unknown>): Promise<boolean> {
  const visit = open(scratch()).then((other) => other.close())
  return Promise.race([opening.then(() => false), visit.then(() => true)]).finally(() => visit)
}

test.each<[Options, Options]>([
  [{}, {}],
  [{}, { readOnly: true }],
  [{}, { readOnly: true, lock: true }],
  [{}, { shared: true }],
  [{ shared: true }, {}],
  [{ shared: true }, { shared: true }]
])('the close of %j precedes the open of %j', async (first, second) => {
  const db = await open(scratch(), first)
  void db.put('key', 'value')
  const end = slowClose(db)
  const opening = open(db.path, second)
  expect(await isWaiting(opening)).toBe(true)
  await end()
  await using next = await opening
  expect(await next.get('key')).toBe('value')
})

test('other spellings of the path wait too', async () => {
  const [path, link] = [scratch(), join(scratch(), 'link')]
  symlinkSync(path, link, 'junction')
  const end = slowClose(await open(link))
  const readers = [path, `${link}/.`, relative('.', path)].map((one) => open(one, { readOnly: true }))
  expect(await isWaiting(Promise.race(readers))).toBe(true)
  await end()
  for (const reader of readers) await (await reader).close()
})

test('the close of another directory delays no open, and is forgotten when it has ended', async () => {
  await using db = await open(scratch())
  const end = slowClose(await open(scratch()))
  await (await open(db.path, { readOnly: true })).close()
  await end()
  const closed = await open(scratch())
  await closed.close()
  using stat = vi.spyOn(Disk.prototype, 'stat')
  expect((await failureOf(() => open(db.path))).code).toBe('VARVE_LOCKED')
  expect(stat).not.toHaveBeenCalledWith(closed.path)
})

test('the adapters need not await their close', async () => {
  const path = scratch()
  for (let i = 0; i < 5; i++) {
    const level = new VarveLevel(path)
    await level.put('level', `${i}`)
    void level.close()
    const keyv = new Keyv(new KeyvVarve({ path }))
    await keyv.set('key', i)
    void keyv.disconnect()
  }
  await using db = await open(path)
  expect([await db.get('level'), await db.space('keyv').count()]).toEqual(['4', 1])
})

test.each(['continues', 'is terminated'])(
  'an open waits for the close of a thread that %s, and keeps its inherited options',
  async (end) => {
    const program = `
    const { parentPort, workerData: { entry, path, gate } } = require('node:worker_threads')
    import(entry).then(async ({ open }) => {
      const db = await open(path)
      await db.put('key', 'value')
      db.close()
      parentPort.postMessage('')
      Atomics.wait(gate, 0, 0)
    })`
    const [path, gate] = [scratch(), new Int32Array(new SharedArrayBuffer(4))]
    const entry = new URL('../../../dist/lib/index.js', import.meta.url).href
    const worker = new Worker(program, { eval: true, workerData: { entry, path, gate } })
    onTestFinished(async () => void (await worker.terminate()))
    await once(worker, 'message')
    const opening = open(path, Object.create({ valueEncoding: 'buffer' }) as OpenOptions<'utf8', 'buffer'>)
    expect(await isWaiting(opening)).toBe(true)
    if (end === 'is terminated') await worker.terminate()
    Atomics.store(gate, 0, 1)
    Atomics.notify(gate, 0)
    await using db = await opening
    expect(await db.get('key')).toEqual(Buffer.from('value'))
  }
)

test.each([{ shared: true }, { temporary: false }, { temporary: true }])(
  'an open with %j keeps the getters of a class too',
  async (own) => {
    class Config {
      readonly #encoding = 'json'
      get valueEncoding(): string {
        return this.#encoding
      }
      get unrelated(): number {
        return 1
      }
    }
    const options = Object.assign(new Config(), own) as never
    await using db = await (own.temporary === true ? open(options) : open(scratch(), options))
    await db.put('key', 'value')
    expect(await db.get('key', { valueEncoding: 'utf8' })).toBe('"value"')
  }
)
