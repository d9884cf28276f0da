// Every order in which two releases of an application start, change, rename or drop an index, and end. After each step,
// the index of a release holds or its calls reject. If the release is alone, the index holds.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import type { Database } from '../../../lib/index.ts'
import {
  checkRule,
  type Declared,
  declareIn,
  isSuspension,
  newRow,
  openRelease,
  type Row
} from '../../lib/support/releases.ts'
import { campaign } from '../../support/campaign.ts'
import { scratchInMemory } from '../../support/directory.ts'

type Verb = 'start' | 'change' | 'rename' | 'abandon' | 'drop' | 'end'
type Step = readonly [release: 0 | 1, verb: Verb]
type Kind = Pick<Declared, 'by' | 'unique'>

/** 'rename' drops the old name, and 'abandon' starts with a new name without dropping the old one. */
const lives: readonly (readonly Verb[])[] = [
  ['start', 'change', 'end'],
  ['start', 'rename', 'end'],
  ['start', 'drop', 'end'],
  ['abandon', 'end']
]

function ordersOf(old: readonly Verb[], next: readonly Verb[]): Step[][] {
  if (old.length + next.length === 0) return [[]]
  return [
    ...old.slice(0, 1).flatMap((verb) => ordersOf(old.slice(1), next).map((rest): Step[] => [[0, verb], ...rest])),
    ...next.slice(0, 1).flatMap((verb) => ordersOf(old, next.slice(1)).map((rest): Step[] => [[1, verb], ...rest]))
  ]
}

/** A unique index by function refuses all puts once no release declares it, and the error says how to remove it. */
async function dropAbandoned(db: Database<string, Row>, running: readonly { declared?: Declared }[]): Promise<void> {
  for (const _ of db.indexes()) {
    const row = newRow()
    const outcome = String(await db.put(row.a, row).catch((error) => error))
    const name = /dropIndex\('(.*?)'\)/.exec(outcome)?.[1]
    if (name === undefined) return
    expect(running.map(({ declared }) => declared?.name)).not.toContain(name)
    await db.dropIndex(name)
  }
}

async function play(order: readonly Step[], kinds: readonly [Kind, Kind]): Promise<void> {
  const path = scratchInMemory()
  const running = new Map<number, { db: Database<string, Row>; declared?: Declared }>()
  try {
    for (const [at, [release, verb]] of order.entries()) {
      const db = running.get(release)?.db ?? (await openRelease<Row>(path))
      running.set(release, { db })
      if (at === 0) await db.put('0', newRow())
      if (verb === 'rename' || verb === 'drop') await db.dropIndex('first')
      if (verb === 'end') {
        running.delete(release)
        await db.close()
      } else if (verb !== 'drop') {
        const name = verb === 'start' || verb === 'change' ? 'first' : `of ${release}`
        const declared: Declared = {
          ...kinds[release],
          name,
          field: verb === 'change' ? (['b', 'c'] as const)[release] : 'a'
        }
        running.set(release, { db, declared })
        await declareIn(db, declared).ready.catch((error) => expect(isSuspension(error, name), error).toBe(true))
      }
      const variants = new Set([...running.values()].map(({ declared }) => JSON.stringify(declared)))
      for (const one of running.values()) if (one.declared) await dropAbandoned(one.db, [...running.values()])
      for (const one of running.values()) if (one.declared) await checkRule(one.db, one.declared, variants.size > 1)
    }
  } catch (cause) {
    throw new Error(`The order ${order.join(' ')} fails.`, { cause })
  } finally {
    await Promise.all([...running.values()].map(({ db }) => db.close()))
  }
}

const kinds = (['field', 'function'] as const).flatMap((by) => [true, false].map((unique): Kind => ({ by, unique })))
const unchanged: readonly Verb[] = ['start', 'end']
// In the long form, both releases alter the index, and each kind of index meets each other one.
const { oldLives, pairs } = campaign('orders of releases', {
  short: {
    oldLives: [unchanged],
    pairs: kinds.filter(({ unique }) => unique).map((kind): [Kind, Kind] => [kind, kind])
  },
  long: {
    oldLives: [unchanged, ...lives],
    pairs: kinds.flatMap((old) => kinds.map((next): [Kind, Kind] => [old, next]))
  }
})

test.each(pairs)('all orders of a release with %j and one with %j', async (...pair) => {
  const orders = oldLives.flatMap((old) => lives.flatMap((next) => ordersOf(old, next)))
  // An order mostly waits for takeovers.
  while (orders.length > 0) {
    const outcomes = await Promise.allSettled(orders.splice(0, 18).map((order) => play(order, pair)))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
})

test.each([
  ['field', "db.index('first', 'b').ready"],
  ['function', "db.index('first', (row) => row.b).ready"],
  ['function', "db.dropIndex('first')"]
] as const)('an index by %s holds again after the kill of a release that has called %s', async (by, call) => {
  await using db = await openRelease<Row>(scratchInMemory())
  const declared: Declared = { name: 'first', field: 'a', by, unique: true }
  const index = declareIn(db, declared)
  await checkRule(db, declared, false)
  const program = `
    const { open } = await import(process.argv[1])
    const db = await open(process.argv[2], { shared: true, valueEncoding: 'json' })
    await ${call}
    console.log('done')
    process.stdin.resume()`
  const entry = new URL('../../../dist/lib/index.js', import.meta.url).href
  const child = spawn(process.execPath, ['--input-type=module', '-e', program, entry, db.path])
  onTestFinished(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  await expect(db.put('new', newRow())).rejects.toThrow(`suspended, because process ${child.pid} has`)
  child.kill('SIGKILL')
  await once(child, 'exit')
  // Unlike a write, this call is repeated if it is sent to the dead owner.
  await db.drain()
  await checkRule(db, declared, false)
  expect(await index.count()).toBe(2)
})
