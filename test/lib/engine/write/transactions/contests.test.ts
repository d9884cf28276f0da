// Transactions that keep conflicting: with the plain writes of other code, and with their own.
import { AsyncResource } from 'node:async_hooks'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { timers } from '../../../../../lib/base/timers.ts'
import type { Transaction } from '../../../../../lib/index.ts'
import { scratch } from '../../../../support/directory.ts'
import { root, runNode } from '../../../../support/varve.ts'
import { failureOf } from '../../../support/databases.ts'
import { type JsonDb, type Mode, modes, openAs } from '../../../support/modes.ts'

type Tx = Transaction<string, unknown>
type Write = (db: JsonDb, n: number) => Promise<unknown>
type Read = (tx: Tx) => Promise<unknown>

const get: Read = (tx) => tx.get('hot')
const put = (n: number) => [{ type: 'put', key: 'hot', value: n }] as const
const kinds: [name: string, read: Read, write: Write, key: string][] = [
  ['put', get, (db, n) => db.put('hot', n), "'hot'"],
  ['batch', get, (db, n) => db.batch([...put(n)]), "'hot'"],
  ['increment', get, (db) => db.increment('hot'), "'hot'"],
  ['decide', get, (db, n) => db.decide([], () => ({ result: 0, operations: put(n) })), "'hot'"],
  ['a push', (tx) => tx.list('hot').size(), (db, n) => db.list('hot').push(n), "'hot'"],
  ['puts into a range', (tx) => tx.keys({ prefix: 'new' }).all(), (db, n) => db.put(`new${n}`, n), "'new"],
  [
    'puts into an index',
    (tx) => tx.count({ where: { room: 7 } }),
    (db, n) => db.put(`guest${n}`, { room: 7 }),
    "'guest"
  ]
]

async function opened(mode: Mode) {
  const { db, owner } = await openAs(mode)
  await owner.index('room', 'room').ready
  return { db, owner }
}

/** Makes calls as code would that does not descend from the function of a transaction. */
const elsewhere = new AsyncResource('other code')
const outside = <Result>(call: () => Result): Result => elsewhere.runInAsyncScope(call)

/** In each run, other code calls `disturb` after the read. Resolves to the number of runs. */
async function runsBeside(db: JsonDb, read: Read, disturb: (run: number) => Promise<unknown>): Promise<number> {
  const writes: Promise<unknown>[] = []
  await db.transaction(
    async (tx) => {
      await read(tx)
      const written = outside(() => disturb(writes.length))
      writes.push(written)
      // No write waits in the first four runs.
      await (writes.length <= 4 ? written : nextTurn())
      tx.put('result', writes.length)
    },
    { retries: 30 }
  )
  await Promise.all(writes)
  return writes.length
}

describe.each(modes)('in %s', (mode) => {
  test.each(kinds)('a transaction succeeds beside %s', async (_, read, write) => {
    const { db } = await opened(mode)
    const runs = await runsBeside(db, read, (run) => write(db, run))
    expect([runs > 4, await db.get('result')]).toEqual([true, runs])
  })

  test.each(kinds)('a transaction that conflicts with itself by %s is given up', async (_, read, write, key) => {
    const { db } = await opened(mode)
    let runs = 0
    const { code, message } = await failureOf(() =>
      db.transaction(async (tx) => {
        await read(tx)
        await write(db, runs++)
        tx.put('result', 1)
      })
    )
    expect([code, runs, await db.has('result')]).toEqual(['VARVE_SELF_CONFLICT', 6, false])
    expect(message).toContain(`the key ${key}`)
    expect(message).toContain('Make the write through tx')
    expect(message).toContain('a job queue')
  })

  test('so is one that conflicts with a nested transaction', async () => {
    const { db } = await opened(mode)
    const accounts = db.space('accounts')
    const { code, message } = await failureOf(() =>
      db.transaction(async (tx) => {
        await tx.space(accounts).get('ada')
        await db.transaction((inner) => inner.space(accounts).increment('ada'))
        tx.put('result', 1)
      })
    )
    expect([code, await accounts.get('ada')]).toEqual(['VARVE_SELF_CONFLICT', 6])
    expect(message).toContain("the key 'ada' of the space 'accounts'")
  })

  test.each<[string, (db: JsonDb, key: string) => Promise<unknown>, string]>([
    ['clear with a limit', (db) => db.clear({ prefix: 'job', limit: 1 }), "writes the key 'job5'"],
    ['deleteRange', (db, lte) => db.deleteRange({ lte }), "deletes a range from the key 'job'"],
    [
      'a nested deleteRange',
      (db, lte) => db.transaction((inner) => inner.deleteRange({ lte })),
      "deletes a range from the key 'job'"
    ]
  ])('one that removes the first job by %s leaves the rest of the queue', async (_, remove, cause) => {
    const { db } = await opened(mode)
    await db.batch(Array.from({ length: 10 }, (_, i) => ({ type: 'put', key: `job${i}`, value: i })))
    const { code, message } = await failureOf(() =>
      db.transaction(async (tx) => {
        const [key = 'job'] = await tx.keys({ prefix: 'job', limit: 1 }).all()
        await remove(db, key)
        tx.put('result', 1)
      })
    )
    expect([code, await db.count({ prefix: 'job' })]).toEqual(['VARVE_SELF_CONFLICT', 4])
    expect(message).toContain(cause)
  })

  test('the function may use the database while other writes wait, and conflict with itself once', async () => {
    const { db } = await opened(mode)
    let runs = 0
    const read: Read = async (tx) => {
      await tx.getMany(['hot', 'own'])
      if (++runs <= 4) return
      const waiting = outside(() => db.increment('hot'))
      await db.put('log', runs)
      await db.transaction((inner) => inner.increment('nested'))
      await Promise.all([db.get('hot'), db.values().all(), runs === 5 && db.put('own', 1)])
      void waiting
    }
    expect(await runsBeside(db, read, () => db.increment('hot'))).toBeGreaterThan(5)
    expect(await db.get('hot')).toBe(2 * runs - 4)
  })

  test('calls keep their order while they wait for a transaction', async () => {
    const { db } = await opened(mode)
    const calls = async (n: number) => {
      const found = await Promise.all([
        db.put('hot', n),
        db.get('hot'),
        db.increment('hot'),
        db.getMany(['hot']),
        db.list('list').push(n),
        db.list('list').size(),
        db.put(`guest${n}`, { room: 7 }),
        db.count({ where: { room: 7 } }),
        db.count({ prefix: 'guest' })
      ])
      expect(found).toEqual([undefined, n, n + 1, [n + 1], n + 1, n + 1, undefined, n + 1, n + 1])
    }
    let last: Promise<void> = Promise.resolve()
    await runsBeside(db, get, (n) => (last = last.then(() => calls(n))))
  })

  test('close completes the writes that wait for a transaction', async () => {
    const { db, owner } = await opened(mode)
    const calls: Promise<unknown>[] = []
    let runs = 0
    const ended = failureOf(() =>
      db.transaction(async (tx) => {
        await tx.get('hot')
        tx.put('result', 1)
        if (++runs <= 4) return outside(() => db.increment('hot'))
        outside(() => calls.push(db.increment('hot'), db.list('list').push(1), db.put('last', 1), db.close()))
        return new Promise(() => undefined)
      })
    )
    expect((await ended).code).toBe('VARVE_CLOSED')
    await Promise.all(calls)
    await owner.close()
    const { db: next } = await openAs('the owner', {}, db.path)
    expect([await next.getMany(['hot', 'last']), await next.list('list').size()]).toEqual([[5, 1], 1])
  })

  test('the function of decide runs once although it writes its own key', async () => {
    const { db } = await opened(mode)
    const inner: Promise<unknown>[] = []
    await db.decide(['hot'], () => {
      if (inner.push(db.increment('hot')) > 10) throw new Error('It runs again and again.')
      return { result: 0, operations: [{ type: 'put', key: 'result', value: 1 }] }
    })
    expect([await Promise.all(inner), await db.get('result')]).toEqual([[1], 1])
  })
})

test.each(kinds)('the owner holds up %s of an attached thread', async (_, read, write) => {
  const { db, owner } = await opened('an attached thread')
  expect(await runsBeside(owner, read, (run) => write(db, run))).toBeGreaterThan(4)
})

test('an attached thread does not hold up the owner, and its conflicts with it are not taken for its own', async () => {
  const { db, owner } = await opened('an attached thread')
  let runs = 0
  await db.transaction(async (tx) => {
    await Promise.all([tx.get('hot'), tx.count({ where: { room: 7 } })])
    await db.put('log', { room: 8, runs })
    // It writes only in the first run.
    await db.putIf('hot', 0, { absent: true })
    if (++runs < 10) await owner.put(runs % 2 === 0 ? 'hot' : `guest${runs}`, { room: 7 })
    tx.put('result', 1)
  })
  expect(runs).toBe(10)
})

test.each(['transaction', 'decide'])('a %s of a sharing process succeeds beside the puts of another', async (call) => {
  const { db, owner } = await opened('a sharing process')
  const writes: Promise<unknown>[] = []
  // The put reaches the owner before the commit, which needs the socket.
  const disturb = (): void => {
    if (writes.push(owner.put('hot', writes.length)) > 30) throw new Error('It starves.')
  }
  const operations = [{ type: 'put', key: 'result', value: 1 }] as const
  if (call === 'decide') await db.decide(['hot'], () => ({ result: disturb(), operations }))
  else await db.transaction(async (tx) => tx.put('result', [await tx.get('hot'), disturb()]))
  await Promise.all(writes)
  expect([writes.length > 4, await db.get('hot')]).toEqual([true, writes.length - 1])
})

test('a synchronous write of the function is its own, and retries decide if they are given', async () => {
  const { db } = await opened('the owner')
  for (const [retries, code, wanted] of [
    [undefined, 'VARVE_SELF_CONFLICT', 6],
    [10, 'VARVE_CONFLICT', 11]
  ] as const) {
    let runs = 0
    const work = async (tx: Tx) => tx.put('result', [await tx.get('hot'), db.putSync('hot', runs++)])
    const failure = await failureOf(() => db.transaction(work, retries === undefined ? {} : { retries }))
    expect([failure.code, runs, failure.message]).toEqual([code, wanted, expect.stringContaining("the key 'hot'")])
  }
})

test.each<[string, (db: JsonDb) => unknown]>([
  ['getSync', (db) => db.getSync('hot')],
  ['an iterator', (db) => [...db.values({ prefix: 'hot' })][0]],
  [
    'a snapshot',
    (db) => {
      using snapshot = db.snapshot()
      return db.getSync('hot', { snapshot })
    }
  ]
])('%s sees a waiting write, and the transaction still succeeds beside a loop of these', async (_, read) => {
  const { db } = await opened('the owner')
  let last: Promise<void> = Promise.resolve()
  const step = (n: number): Promise<void> => {
    const written = db.put('hot', n)
    expect(read(db)).toBe(n)
    return written
  }
  expect(await runsBeside(db, get, (n) => (last = last.then(() => step(n))))).toBeGreaterThan(5)
})

test('promises are tracked only while a transaction is watched', async () => {
  const program = `const { open } = require(${JSON.stringify(join(root, 'dist/lib/index.cjs'))})
    const hooks = require('node:async_hooks')
    const { AsyncLocalStorage: { prototype } } = hooks
    const calls = []
    for (const name of ['run', 'disable']) {
      const method = prototype[name]
      prototype[name] = function (...given) { calls.push(name); return method.apply(this, given) }
    }
    open(${JSON.stringify(scratch())}).then(async (db) => {
      await db.transaction(async (tx) => {
        calls.push('attempt')
        await tx.increment('n')
        await db.increment('n')
      }).catch(() => {})
      await null
      console.log(calls.join(), hooks.executionAsyncId())
      await db.close()
    })`
  const { stdout } = await runNode(['-e', program])
  expect(stdout).toBe(`${'attempt,'.repeat(4)}run,attempt,disable,run,attempt,disable 0\n`)
})

/** Keeps holds and leases from running out until the test ends. */
function stopTimers(): void {
  const { after } = timers
  timers.after = (ms, call, keepsAlive) => after(ms < 250 ? ms : 3_600_000, call, keepsAlive)
  onTestFinished(() => void Object.assign(timers, { after }))
}

test.each(modes.slice(1))('the function may wait for the unrelated writes of %s', async (mode) => {
  const { db, owner } = await opened(mode)
  const [theirs, ours] = [db.space('new'), owner.space('new')]
  stopTimers()
  const unrelated = () =>
    Promise.all([db.increment('hot'), db.list('list').push(1), db.transaction((tx) => tx.increment('n'))])
  const read: Read = (tx) => Promise.all([tx.space(ours).get('hot'), outside(unrelated)])
  const runs = await runsBeside(owner, read, async (run) => run < 4 && theirs.increment('hot'))
  expect([runs, await db.getMany(['hot', 'n'])]).toEqual([5, [5, 5]])
})

test('a process that only writes is held in a space that it has created', async () => {
  const { db, owner } = await opened('a sharing process')
  const [theirs, ours] = [db.space('new'), owner.space('new')]
  const writes: Promise<unknown>[] = []
  const stalled = new Promise((resolve) => db.on('stall', ({ reason }) => resolve(reason)))
  stopTimers()
  await owner.transaction(async (tx) => {
    await tx.space(ours).increment('hot')
    await (writes.push(theirs.put('hot', 0)) <= 4 ? writes.at(-1) : stalled)
  })
  await Promise.all(writes)
  expect([writes.length, await stalled]).toEqual([5, 'transaction'])
})
