// The entries that the decisions of one batch see.
import { expect, test } from 'vitest'
import { Overlay } from '../../../server/store/overlay.ts'
import type { DecisionView } from '../../../server/store/store.ts'
import { seedOf } from '../../support/campaign.ts'
import { randomOf } from '../support/random.ts'

const random = randomOf(seedOf('overlay'))
const keys = ['a', 'b', 'c'].map((key) => Buffer.from(key))
type Values = (string | undefined)[]

/** Makes a random call, also on the model. Returns false if a read differs from the model. */
function step(own: DecisionView, model: Values[]): boolean {
  const [database, at, kind] = [random.below(2), random.below(3), random.below(8)]
  const [view, key, values] = [own.in(database), keys[at] as Buffer, model[database] as Values]
  if (kind < 2) return view.get(key)?.value.toString() === values[at]
  if (kind === 2) {
    view.del(key)
    values[at] = undefined
  } else if (kind === 3) {
    view.deleteRange({ gte: key })
    values.fill(undefined, at)
  } else if (kind === 4) {
    view.swap(1 - database)
    model.reverse()
  } else {
    values[at] = String(random.below(1_000))
    view.put(key, Buffer.from(values[at]))
  }
  return true
}

test('a decision sees all earlier writes, except those of decisions that threw', () => {
  let wrongReads = 0
  for (let batch = 0; batch < 200; batch++) {
    const overlay = new Overlay([...keys, ...keys], [], 0, [0, 0, 0, 1, 1, 1])
    let model: Values[] = [[], []]
    for (let i = 0; i < 20; i++) {
      const throws = random.below(3) === 0
      const decide = (view: DecisionView): void => {
        const changed = model.map((values) => [...values])
        for (let left = random.below(6); left > 0; left--) if (!step(view, changed)) wrongReads++
        if (throws) throw new Error('refused')
        model = changed
      }
      expect('error' in overlay.run({ keys, decide })).toBe(throws)
    }
  }
  expect(wrongReads).toBe(0)
})
