// Tests the decision queue with a fake database, which can delay its decisions and its reads.

import { expect, test } from 'vitest'
import { CacheMiss, type Source } from '../../../../lib/base/source.ts'
import type { Spans } from '../../../../lib/base/spans.ts'
import type { Write } from '../../../../lib/engine/write/workspace/write-set.ts'
import { writeDecision } from '../../../../server/core/store/decisions.ts'
import { type DecidedBatch, DecisionQueue, type QueuedDatabase } from '../../../../server/core/store/queue.ts'
import { type Decision, type DecisionView, StoreError } from '../../../../server/core/store/store.ts'
import { WriteLock } from '../../../../server/core/store/write-lock.ts'

/** Records its writes in order. After `cool()`, reads need the disk until `warm()`. */
class FakeDatabase implements QueuedDatabase {
  readonly log: string[] = []
  readonly syncs: boolean[] = []
  /** The keys whose reads have waited for the disk. */
  readonly blockingReads: string[] = []
  /** Decisions run only after the call of `decide`. */
  isLate = false
  /** Each fetch is dropped before it is used. */
  hasCache = true
  stored = (): Promise<void> => Promise.resolve()
  #cold: Promise<void> | undefined

  cool(): { warm(): void; fail(error: Error): void } {
    let end: (error?: Error) => void = () => {}
    this.#cold = new Promise((resolve, reject) => {
      end = (error) => {
        this.#cold = undefined
        if (error === undefined) resolve()
        else reject(error)
      }
    })
    return { warm: () => end(), fail: end }
  }

  commitInSlices = (): Promise<void> => Promise.reject(new Error('No test has a long workspace.'))
  refusalOf = (): undefined => undefined
  roomBytes = (): number => 2 ** 26

  async putZeroCopy(runs: readonly Spans[]): Promise<void> {
    this.log.push(runs.map(({ source, from, count }) => `${count - from} in ${Buffer.from(source)}`).join(', '))
  }

  async decide(run: (source: Source) => DecidedBatch, options: { sync: boolean; mayBlock: boolean }): Promise<void> {
    if (this.isLate) await Promise.resolve()
    const get = (_: number, key: Uint8Array): undefined => {
      const cold = this.#cold
      if (options.mayBlock) this.blockingReads.push(String(key))
      else if (cold !== undefined || !this.hasCache) throw new CacheMiss(async () => cold)
    }
    const page = () => ({ entries: [], rest: undefined })
    const { writes } = run({ nowMs: 0, get, page, prefetch: async () => {}, forget: () => {} })
    if (writes.length === 0) return
    this.log.push(writes.map(shown).join(' '))
    this.syncs.push(options.sync)
    await this.stored()
  }
}

const shown = (write: Write): string => ('key' in write ? Buffer.from(write.key).toString() : 'range')
const put = (key: string) => writeDecision([{ type: 'put', key: Buffer.from(key), value: Buffer.alloc(0) }])
/** Reads the key before it puts it. */
const update = (key: string): Decision => ({
  keys: [Buffer.from(key)],
  decide: (view: DecisionView) => view.put(Buffer.from(key), view.get(Buffer.from(key))?.value ?? Buffer.alloc(0))
})
const zeroCopy = (key: string): Spans => ({
  source: Buffer.from(key),
  spans: Uint32Array.of(0, 1, 0, 1),
  from: 0,
  count: 1
})
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

function start(options: ConstructorParameters<typeof DecisionQueue>[1] = {}) {
  const database = new FakeDatabase()
  const queue = new DecisionQueue(database, options)
  return { database, queue, decide: (decision: Decision, sync = false) => queue.decide(decision, sync) }
}

test('the writes and decisions of a turn are one batch', async () => {
  const { database, decide } = start()
  await Promise.all([put('a'), put('b'), update('c'), put('d')].map((decision) => decide(decision)))
  expect(database.log).toEqual(['a b c d'])
})

test('the queue reports when the write lock is taken and released', async () => {
  const events: string[] = []
  const { decide } = start({
    onLock: () => {
      events.push('taken')
      return () => void events.push('released')
    }
  })
  const first = new WriteLock()
  const second = new WriteLock()
  for (const key of 'ab') await decide({ ...put(key), lock: first })
  const waiting = decide({ ...put('c'), lock: second })
  expect(events).toEqual(['taken'])
  first.release()
  await waiting
  second.release()
  await decide(put('d'))
  expect(events).toEqual(['taken', 'released', 'taken', 'released'])
})

test('group commit: writes collect during a sync, and the next batch begins before replies are sent', async () => {
  const { database, decide } = start({ isAlwaysSynced: true })
  const seen = database.log
  const disks: (() => void)[] = []
  database.stored = () => new Promise((resolve) => disks.push(resolve))
  const write = (key: string) => decide(put(key)).then(() => seen.push(`answered ${key}`))
  const calls = [write('a')]
  await turn()
  calls.push(write('b'))
  await turn()
  calls.push(write('c'))
  await turn()
  expect(seen).toEqual(['a'])
  disks.shift()?.()
  await turn()
  expect(seen).toEqual(['a', 'b c', 'answered a'])
  disks.shift()?.()
  await Promise.all(calls)
  expect(seen.slice(3)).toEqual(['answered b', 'answered c'])
})

test('zero-copy puts keep their order among writes and decisions', async () => {
  const { database, queue, decide } = start()
  const { warm } = database.cool()
  const calls: Promise<unknown>[] = [queue.putZeroCopy(zeroCopy('x'))]
  expect(database.log).toEqual(['1 in x'])
  calls.push(decide(put('a')), queue.putZeroCopy(zeroCopy('y')), decide(update('b')), queue.putZeroCopy(zeroCopy('z')))
  await turn()
  calls.push(queue.putZeroCopy(zeroCopy('v')), queue.putZeroCopy(zeroCopy('w')), decide(put('c')))
  warm()
  await Promise.all(calls)
  expect(database.log).toEqual(['1 in x', 'a y', 'b z', '1 in v, 1 in w', 'c'])
})

test('no write overtakes decisions that wait for the disk', async () => {
  const { database, queue, decide } = start()
  const { warm } = database.cool()
  const calls = [decide(update('first'))]
  await turn()
  calls.push(decide(put('second')))
  await turn()
  calls.push(decide(update('third'), true), decide(put('fourth')))
  await turn()
  expect(database.log).toEqual([])
  warm()
  await Promise.all(calls)
  expect([database.log, database.syncs, queue.bytes]).toEqual([['first', 'second third fourth'], [false, true], 0])
})

test('a full batch does not overtake the decisions for which it has waited', async () => {
  const { database, decide } = start({ atEnd: (call) => call() })
  database.isLate = true
  const del = { type: 'del', key: Buffer.from('b') } as const
  await Promise.all([decide(put('a')), decide(writeDecision(Array(1_000).fill(del)))])
  expect(database.log.map((batch) => batch[0])).toEqual(['a', 'b'])
})

test('a failed fetch rejects only its decision', async () => {
  const { database, queue, decide } = start()
  const { fail } = database.cool()
  const [first, second] = [decide(update('first')), decide(put('second'))]
  await turn()
  const third = decide(put('third'))
  const idle = queue.idle()
  fail(new Error('damaged'))
  await expect(first).rejects.toThrow('damaged')
  await Promise.all([second, third, idle])
  expect([database.log, queue.bytes]).toEqual([['second', 'third'], 0])
})

test('an error of the store during a fetch rejects all postponed decisions', async () => {
  const { database, queue, decide } = start()
  const { fail } = database.cool()
  const outcomes = Promise.allSettled([put('a'), update('b'), put('c')].map((decision) => decide(decision)))
  await turn()
  fail(new StoreError('NO_LEADER', 'no leader'))
  expect((await outcomes).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected'])
  expect([database.log, queue.bytes]).toEqual([['a'], 0])
})

test('synced and unsynced writes go into separate batches, in order', async () => {
  const { database, decide } = start()
  await Promise.all([decide(put('a')), decide(put('b'), true), decide(put('c')), decide(update('d'), true)])
  expect(database.log).toEqual(['a', 'b', 'c', 'd'])
  expect(database.syncs).toEqual([false, true, false, true])
})

test('a batch ends after a slice of work, and the next one begins in the next turn without waiting for the disk', async () => {
  const ends: (() => void)[] = []
  const { database, queue, decide } = start({ atEnd: (call) => ends.push(call), isAlwaysSynced: true })
  const disks: (() => void)[] = []
  database.stored = () => new Promise((resolve) => disks.push(resolve))
  const endTurn = async (): Promise<string[]> => {
    for (const end of ends.splice(0)) end()
    await turn()
    return database.log.splice(0)
  }
  const calls = [...'abcde'].map((key) => decide({ ...put(key), units: 3_000 }))
  expect(await endTurn()).toEqual(['a b'])
  calls.push(queue.putZeroCopy(zeroCopy('f')))
  expect(await endTurn()).toEqual(['c d'])
  expect(await endTurn()).toEqual(['e'])
  for (const disk of disks) disk()
  await Promise.all([...calls, queue.idle()])
  expect([database.log, queue.bytes]).toEqual([['1 in f'], 0])
})

test('the work of a decision that fails counts too, and idle waits for the next turn', async () => {
  const { database, queue, decide } = start()
  const fail = (): never => {
    throw new Error('too long')
  }
  void decide(put('a'))
  void decide({ keys: [], units: 5_000, decide: fail }).catch(() => undefined)
  void decide(put('b'))
  await queue.idle()
  expect(database.log).toEqual(['a', 'b'])
})

test('if fetches do not help, one decision in each turn waits for the disk', async () => {
  const { database, decide } = start()
  database.hasCache = false
  await Promise.all([...'abc'].map((key) => decide(update(key))))
  expect([database.log, database.blockingReads]).toEqual([[...'abc'], [...'abc']])
})

/** A queue with several synced batches in flight. Each call of `begin` makes a batch. */
function overlapping() {
  const { database, decide } = start({ isAlwaysSynced: true, batchesMax: () => 4 })
  const settled: string[] = []
  const begin = async (name: string, decision: Decision = put(name)) => {
    const sync = Promise.withResolvers<void>()
    const note = () => settled.push(name)
    database.stored = () => sync.promise
    decide(decision).then(note, note)
    await turn()
    return sync
  }
  return { settled, begin }
}

test('a batch that fails waits for no earlier one, and the batches behind it keep their order', async () => {
  const { settled, begin } = overlapping()
  const [first, failing, last] = [await begin('first'), await begin('failing'), await begin('last')]
  failing.reject(new Error('refused'))
  last.resolve()
  await turn()
  expect(settled).toEqual(['failing'])
  first.resolve()
  await turn()
  expect(settled).toEqual(['failing', 'first', 'last'])
})

test('a batch without writes waits for an earlier one only if it has results', async () => {
  const { settled, begin } = overlapping()
  const first = await begin('first')
  await begin('reading', { keys: [], decide: () => 0 })
  await begin('throwing', { keys: [], decide: () => expect.unreachable() })
  expect(settled).toEqual(['throwing'])
  first.resolve()
  await turn()
  expect(settled).toEqual(['throwing', 'first', 'reading'])
})

test('a batch that begins when all syncs end together resolves after them', async () => {
  const { settled, begin } = overlapping()
  const syncs = [await begin('a'), await begin('b'), await begin('c'), await begin('d')]
  await begin('reading', { keys: [], decide: () => 0 })
  for (const { resolve } of syncs.reverse()) resolve()
  await turn()
  expect(settled).toEqual(['a', 'b', 'c', 'd', 'reading'])
})
