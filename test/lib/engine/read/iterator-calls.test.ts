// Overlapping calls of one iterator: each receives the next entries, in the order of the calls, whatever they have to
// wait for.
import { afterEach, describe, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/database/database.ts'
import { seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { failureOf, openMemory } from '../../support/databases.ts'

const keyOf = (i: number): string => String(i).padStart(6, '0')
const all = Array.from({ length: 20_000 }, (_, i) => keyOf(i))

let fs: native.FileSystem
let db: Database
afterEach(() => db.close())

async function fill(isCold: boolean): Promise<void> {
  fs = native.memoryFileSystem()
  db = await openMemory(fs, { blockCacheBytes: 0 })
  for (let i = 0; i < all.length; i += 5000) {
    await db.batch(all.slice(i, i + 5000).map((key) => ({ type: 'put' as const, key, value: `v${key}` })))
    if (i < 15_000) await db.flush()
  }
  native.memoryCold(fs, isCold)
}

describe.each([
  ['in memory', false],
  ['on a cold disk', true]
])('%s', (_, isCold) => {
  test('next, nextv, seek and all', async () => {
    await fill(isCold)
    const iterator = db.keys()
    const many = iterator.nextv(9000)
    const some = iterator.nextv(10)
    const one = iterator.next()
    iterator.seek(keyOf(15_000))
    const sought = iterator.nextv(3)
    const rest = iterator.all()
    const late = failureOf(() => iterator.next())
    expect(await many).toEqual(all.slice(0, 9000))
    expect(await some).toEqual(all.slice(9000, 9010))
    expect(await one).toBe(all[9010])
    expect(await sought).toEqual(all.slice(15_000, 15_003))
    expect(await rest).toEqual(all.slice(15_003))
    expect((await late).code).toBe('VARVE_CLOSED')
  })

  test('close waits for earlier calls and refuses later ones', async () => {
    await fill(isCold)
    const iterator = db.iterator()
    const before = iterator.nextv(5000)
    const closed = iterator.close()
    const after = failureOf(() => iterator.nextv(1))
    expect((await before).length).toBe(5000)
    await closed
    expect((await after).code).toBe('VARVE_CLOSED')
    expect(db.stats().iterators.count).toBe(0)
  })

  test('closing the database does not wait for the calls', async () => {
    await fill(isCold)
    const iterator = db.iterator()
    const calls = [iterator.nextv(15_000), iterator.nextv(15_000)].map((call) => call.catch((error) => error.code))
    await db.close()
    for (const answer of await Promise.all(calls)) {
      if (answer !== 'VARVE_CLOSED') expect(Array.isArray(answer)).toBe(true)
    }
  })

  test('random sequences of calls return what a model returns', async () => {
    await fill(isCold)
    const { below } = drawsOf(randomOf(seedOf('iterator calls')))
    for (let round = 0; round < 20; round++) {
      const reverse = below(2) === 0
      const wanted = reverse ? [...all].reverse() : all
      const iterator = db.keys({ reverse })
      const answers: [Promise<unknown>, unknown][] = []
      for (let at = 0, calls = 0; calls < 12; calls++) {
        if (below(4) === 0) {
          at = below(all.length)
          iterator.seek(wanted[at] as string)
        }
        const count = 1 + below(below(3) === 0 ? 3000 : 5)
        if (count === 1) answers.push([iterator.next(), wanted[at]])
        else answers.push([iterator.nextv(count), wanted.slice(at, at + count)])
        at += count
        if (below(5) === 0) await answers.at(-1)?.[0]
      }
      for (const [answer, expected] of answers) expect(await answer).toEqual(expected)
      await iterator.close()
    }
  })
})

test.each([
  ['needs no job if the disk has answered by the next turn', false],
  ['continues in a job if the disk takes longer', true]
])('a cold range %s', async (_, staysCold) => {
  await fill(true)
  const before = db.stats().reads.blocksFromDisk
  const keys = db.keys({ gte: keyOf(7000), limit: 20 }).all()
  native.memoryCold(fs, staysCold)
  expect(await keys).toEqual(all.slice(7000, 7020))
  expect(db.stats().reads.blocksFromDisk > before).toBe(staysCold)
})
