// Calls with very many keys or items work in slices, between which the event loop continues.
import { describe, expect, test } from 'vitest'
import { LongAnswer } from '../../../../lib/engine/read/long-answer.ts'
import { Turn } from '../../../../lib/engine/read/turn.ts'
import { type Codec, open } from '../../../../lib/index.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf } from '../../support/databases.ts'

const many = Array.from({ length: 5000 }, (_, i) => `k${String(i).padStart(4, '0')}`)

/** Asks for a pause after each slice of work, and counts the pauses. */
class EagerTurn extends Turn {
  pauses = 0

  override spend(): Promise<void> {
    this.pauses++
    return Promise.resolve()
  }
}

describe('a LongAnswer', () => {
  const answerOf = (...chunks: number[][]): LongAnswer<number> => {
    const answer = new LongAnswer<number>()
    for (const chunk of chunks) answer.add(chunk)
    return answer
  }

  test('is joined at once if it is short', () => {
    const turn = new EagerTurn()
    expect(answerOf().join(turn)).toEqual([])
    expect(answerOf([1, 2]).join(turn)).toEqual([1, 2])
    expect(answerOf([1, 2], [], [3]).join(turn)).toEqual([1, 2, 3])
    expect(turn.pauses).toBe(0)
  })

  test('is joined chunk by chunk if it is long', async () => {
    const turn = new EagerTurn()
    const chunks = Array.from({ length: 100 }, (_, i) => Array.from({ length: 1000 }, (__, j) => i * 1000 + j))
    const answer = answerOf(...chunks)
    expect(answer.length).toBe(100_000)
    expect(await answer.join(turn)).toEqual(chunks.flat())
    expect(turn.pauses).toBe(chunks.length)
  })
})

test('the keys of a long array are encoded in slices', async () => {
  await using db = await open(scratch())
  let encoded = 0
  const encode = (key: string): string => {
    encoded++
    return key
  }
  const keyEncoding: Codec<string> = { name: 'counting', encode, decode: String }
  for (const call of [() => db.getMany(many, { keyEncoding }), () => db.hasMany(many, { keyEncoding })]) {
    encoded = 0
    const answered: Promise<unknown[]> = call()
    expect(encoded).toBe(1000)
    expect((await answered).length).toBe(many.length)
    expect(encoded).toBe(many.length)
  }
})

test.each([10, 5000])('the array of %i keys may be changed after the call', async (count) => {
  await using db = await open(scratch())
  await db.batch(many.map((key) => ({ type: 'put', key, value: `value of ${key}` })))
  const keys = many.slice(0, count)
  const values = db.getMany(keys)
  const found = db.hasMany(keys)
  keys.fill('missing')
  keys.length = 3
  expect(await values).toEqual(many.slice(0, count).map((key) => `value of ${key}`))
  expect(await found).toEqual(new Array(count).fill(true))
})

test('a wrong key among many rejects the call', async () => {
  await using db = await open(scratch())
  const wrong = [...many, 7 as unknown as string]
  expect((await failureOf(() => db.getMany(wrong))).code).toBe('VARVE_INVALID_ARGUMENT')
  expect((await failureOf(() => db.hasMany(wrong))).code).toBe('VARVE_INVALID_ARGUMENT')
})

test('the iterator returns all items in order, however they are read', async () => {
  await using db = await open(scratch())
  await db.batch(many.map((key) => ({ type: 'put', key, value: 'v' })))
  expect(await db.keys().all()).toEqual(many)
  expect(await db.keys().nextv(5000)).toEqual(many)
  const keys = db.keys()
  const read = [[await keys.next()], await keys.nextv(200), await keys.nextv(4700), await keys.nextv(1000)]
  expect(read.map((items) => items.length)).toEqual([1, 200, 4700, 99])
  expect(read.flat()).toEqual(many)
  await keys.close()
})
