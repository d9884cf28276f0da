// Calls obey their signal at once, whatever they wait for. The jobs of a Machine run only when the test says so.
import { getEventListeners } from 'node:events'
import { Readable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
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

const never = (): Promise<never> => new Promise(() => {})
const codeOf = (call: Promise<unknown>): Promise<string> => call.then(String, (error) => error.code)

/** A source that stalls after some entries, and whose `return` never ends either. */
function stalling(count: number) {
  const state = { returns: 0, onStall: (): void => {} }
  const stalled = new Promise<void>((resolve) => (state.onStall = resolve))
  let given = 0
  const iterator: AsyncIterator<[string, string]> = {
    next: async () => {
      if (given < count) return { value: [`k${given++}`, 'value'] }
      state.onStall()
      return never()
    },
    return: () => {
      state.returns++
      return never()
    }
  }
  return { state, stalled, [Symbol.asyncIterator]: () => iterator }
}

describe.each(['alone', 'shared', 'attach'] as const)('code of the user that never ends (%s)', (mode) => {
  async function opened() {
    const owner = await open(scratch(), { shared: mode === 'shared' })
    const db = mode === 'alone' ? owner : await open(owner.path, { [mode]: true })
    return { db, [Symbol.asyncDispose]: () => db.close().then(() => owner.close()) }
  }

  test.each([0, 300])('a load ends at its signal after %i entries, and leaves its source', async (count) => {
    await using all = await opened()
    const [source, controller] = [stalling(count), new AbortController()]
    const code = codeOf(all.db.load(source, { signal: controller.signal }))
    await source.stalled
    controller.abort()
    expect([await code, source.state.returns]).toEqual(['VARVE_ABORTED', 1])
    expect(getEventListeners(controller.signal, 'abort')).toEqual([])
    expect(await all.db.load([['a', '1']])).toBe(1)
  })

  test('close ends loads, transactions, feeds and waits', async () => {
    await using all = await opened()
    const { db } = all
    const source = stalling(300)
    const stream = new Readable({ objectMode: true, read: () => {} })
    await db.stream('events').group('mailers').create()
    const calls = [
      db.load(source),
      db.load(stream),
      db.transaction(never),
      db.transaction((tx) => Promise.resolve(tx.put('lost', '1')).then(never)),
      db.changes({ prefix: 'none' }).next(),
      db.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY }),
      db.stream('events').follow().next(),
      db.stream('events').group('mailers').consumer('one').follow().next()
    ].map(codeOf)
    await source.stalled
    await db.close()
    expect(await Promise.all(calls)).toEqual(calls.map(() => 'VARVE_CLOSED'))
    expect([source.state.returns, stream.destroyed]).toEqual([1, true])
  })
})

test('an entry that arrives after the abort is not stored, and a generator is cleaned up after an error', async () => {
  await using db = await open(scratch())
  const controller = new AbortController()
  const ends: string[] = []
  async function* entries(name: string, second: () => Promise<unknown>): AsyncGenerator<[string, string]> {
    try {
      yield (await second()) as [string, string]
    } finally {
      await turn()
      ends.push(name)
    }
  }
  expect([await codeOf(db.load(entries('invalid', async () => 5))), ends]).toEqual([
    'VARVE_INVALID_ARGUMENT',
    ['invalid']
  ])
  let give = (_: unknown): void => {}
  const late = entries('late', () => new Promise((resolve) => (give = resolve)))
  const code = codeOf(db.load(late, { signal: controller.signal }))
  controller.abort()
  expect(await code).toBe('VARVE_ABORTED')
  give(['a', '1'])
  await expect.poll(() => ends).toEqual(['invalid', 'late'])
  expect(await db.count()).toBe(0)
})

test('copies do not wait for what onProgress returns', async () => {
  await using db = await open(scratch())
  await db.put('a', '1')
  const [options, url] = [{ onProgress: never }, pathToFileURL(scratch()).href]
  await db.checkpoint(scratch(), options)
  await db.backup(url, options)
  expect(await verifyBackup(url, options)).toMatchObject({ ok: true })
})
