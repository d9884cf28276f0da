// The data set of `space`: each generation has a space of its own, and the oldest one is dropped.
import { type DataSet, differenceOf, type Model, sorted } from './data-set.ts'
import { compareIndex, createIndex } from './indexes.ts'
import { keyOf, valueAt } from './keys.ts'
import { generationOf } from './scale.ts'
import type { Site } from './site.ts'

const nameOf = (generation: number): string => `day ${generation}`

export function droppedSpaces(site: Site): DataSet {
  const { keys, variant } = site.cell
  const models = new Map<string, Model>()
  return {
    async put(serials) {
      const name = nameOf(generationOf(serials[0] ?? 0))
      const space = site.session.db.space(name)
      if (variant === 'index' && !models.has(name)) await createIndex(space)
      await space.batch(serials.map((serial) => ({ type: 'put', key: keyOf(keys, serial), value: valueAt(serial) })))
      const model: Model = models.get(name) ?? new Map()
      for (const serial of serials) model.set(keyOf(keys, serial), serial)
      models.set(name, model)
    },

    async remove(generation) {
      await site.session.db.dropSpace(nameOf(generation))
      models.delete(nameOf(generation))
    },

    async compare() {
      const { db } = site.session
      const differences: string[] = []
      for (const name of new Set([...db.spaces(), ...models.keys()])) {
        const model: Model = models.get(name) ?? new Map()
        differences.push(...differenceOf(name, await db.space(name).iterator().all(), sorted(model)))
        if (variant === 'index' && model.size > 0) differences.push(...(await compareIndex(db.space(name), model)))
      }
      return differences
    }
  }
}
