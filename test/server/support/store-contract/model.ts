// Random calls, whose results and effects are compared with those of a map in memory.
import { expect, test } from 'vitest'
import type { BasicStore } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { type Random, randomOf } from '../random.ts'
import { bytes, del, deleteRange, put, type Subject, text } from './subject.ts'

export function testModel(subject: Subject): void {
  test('behaves like a map for random calls', async () => {
    const random = randomOf(seedOf('store model'))
    const model = new Map<string, string>()
    for (let round = 0; round < 25; round++) {
      const calls = Array.from({ length: 1 + random.below(12) }, () => randomCall(subject.store, model, random))
      await Promise.all(calls)
      expect(await subject.content()).toEqual(
        [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map(([k, v]) => `${k}=${v}`)
      )
      expect(await subject.values(...keys)).toEqual(keys.map((key) => model.get(key)))
    }
  })
}

const keys = Array.from({ length: 12 }, (_, i) => `k${String.fromCharCode(97 + i)}`)

/** Makes a random call and applies it to the model, too. Checks the result of the call. */
function randomCall(store: BasicStore, model: Map<string, string>, random: Random): Promise<unknown> {
  const key = random.pick(keys)
  const value = String(random.below(1_000_000))
  const sync = random.below(30) === 0
  switch (random.below(6)) {
    case 0: {
      const [from, to] = [key, random.pick(keys)].sort() as [string, string]
      for (const each of model.keys()) if (each >= from && each < to) model.delete(each)
      return store.write([deleteRange(from, to)], { sync })
    }
    case 1:
      model.delete(key)
      return store.write([del(key)], { sync })
    case 2: {
      const before = model.get(key)
      if (before === undefined) model.set(key, value)
      const decided = store.decide(
        {
          keys: [bytes(key)],
          decide: (view) => {
            const entry = view.get(bytes(key))
            if (entry === undefined) view.put(bytes(key), bytes(value))
            return text(entry?.value)
          }
        },
        { sync }
      )
      return decided.then((seen) => expect(seen).toBe(before))
    }
    default: {
      const other = random.pick(keys)
      model.set(key, value)
      model.delete(other)
      return store.write([put(key, value), del(other)], { sync })
    }
  }
}
