// Calls obey their signal at once, whatever they wait for. The jobs of a Machine run only when the test says so.
import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import native from '#native'
import { outcome, settleJobs } from '../../../lib/disk/jobs.ts'
import { type Database, open, verifyBackup } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { Machine } from '../support/machine.ts'

const turn = (): Promise<string> => new Promise((resolve) => setImmediate(resolve, 'waits'))
const puts = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ type: 'put' as const, key: `k${i}`, value: `${i}` }))

async function loop(items: AsyncIterable<unknown>, each = (): void => undefined): Promise<void> {
  for await (const _ of items) each()
}

type Call = (db: Database, signal: AbortSignal) => Promise<unknown>
const ofSpace: Record<string, Call> = {
  count: (db, signal) => db.count({ signal }),
  next: (db, signal) => db.iterator({ signal }).next(),
  all: (db, signal) => db.keys({ signal }).all(),
  loop: (db, signal) => loop(db.values({ signal })),
  seek: (db, signal) => {
    const iterator = db.iterator({ signal })
    iterator.seek('k5')
    return iterator.all()
  }
}
const ofIndex: Record<string, Call> = {
  query: (db, signal) => db.query({ where: { number: { gt: 5 } }, signal }),
  page: (db, signal) => db.page({ orderBy: 'number', signal }),
  explain: (db, signal) => db.explain({ orderBy: 'number', signal }),
  'count with where': (db, signal) => db.count({ where: { number: 5 }, signal }),
  'index.get': (db, signal) => db.index('number', Number).get(5, { signal }),
  'index.iterator': (db, signal) => loop(db.index('number', Number).iterator({ signal }))
}
const waits: Record<string, (db: Database, machine: Machine) => unknown> = {
  'the disk': (_, machine) => native.memoryCold(machine.fs, true),
  'a large write': (db) => db.space('other').batch(puts(2000)),
  'a build': (db) => [db.dropIndex('number'), db.index('number', Number)]
}

test.each(Object.entries(waits))('reads that wait for %s', async (what, block) => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ blockCacheBytes: 0, durability: 'sync' }))
  await machine.run(Promise.all([db.batch(puts(20)), db.index('number', Number).ready]))
  await machine.run(db.flush())
  block(db, machine)
  for (const [name, call] of Object.entries(what === 'a build' ? ofIndex : { ...ofSpace, ...ofIndex })) {
    const controller = new AbortController()
    const ended = call(db, controller.signal).catch((error) => `${error.code} ${error.cause}`)
    expect([name, await Promise.race([ended, turn()])]).toEqual([name, 'waits'])
    controller.abort('enough')
    expect([name, await Promise.race([ended, turn()])]).toEqual([name, 'VARVE_ABORTED enough'])
  }
  await machine.run(db.close())
})

test.each(['space', 'index'])('a loop over a %s yields nothing after the abort', async (kind) => {
  await using db = await open(scratch())
  await db.batch(puts(10))
  const controller = new AbortController()
  let items = 0
  const source =
    kind === 'space'
      ? db.iterator({ signal: controller.signal })
      : db.index('number', Number).iterator({ signal: controller.signal })
  const ended = loop(source, () => controller.abort(items++))
  expect([await ended.catch((error) => error.code), items]).toEqual(['VARVE_ABORTED', 1])
})

test('calls share one listener of their signal, and remove it', async () => {
  await using db = await open(scratch())
  const { signal } = new AbortController()
  const calls = Promise.all(Array.from({ length: 20 }, () => db.query({ signal })))
  const during = getEventListeners(signal, 'abort').length
  await calls.then(turn)
  expect([during, getEventListeners(signal, 'abort').length]).toEqual([1, 0])
})

test('a job of a copy does not wait for the jobs before it, and then does nothing', async () => {
  const { fs, executor } = new Machine(1).environment()
  const written = outcome(native.writeFile(executor, fs, '/from', Buffer.from('x')))
  const controller = new AbortController()
  const copied = outcome(native.copyFile(executor, fs, '/from', fs, '/to'), controller.signal)
  controller.abort()
  expect(await Promise.race([copied.catch((error) => error.code), turn()])).toBe('VARVE_ABORTED')
  const listed = outcome(native.list(executor, fs, '/'))
  while (native.step(executor));
  settleJobs()
  expect((await Promise.all([listed, written]))[0]).toEqual(['from'])
  native.release(executor)
})

test('a verification that is aborted at its last table rejects', async () => {
  const dest = scratch()
  await using db = await open(scratch())
  await db.put('a', '1')
  await db.backup(dest)
  const controller = new AbortController()
  const verified = verifyBackup(dest, { signal: controller.signal, onProgress: () => controller.abort() })
  await expect(verified).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
})
