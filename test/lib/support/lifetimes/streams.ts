// The data set of `stream`: a trim removes the oldest generation from each stream that has a part of it. The ids of a
// stream always rise, so the order of the keys decides which stream gets the entries of a step.
//
//   rising     always the same stream
//   falling    a new stream after every few generations, whose name is before those of the others
//   random     one of many streams at random
//   prefixes   many streams in turn
import type { KeyOrder } from './cells.ts'
import { type DataSet, differenceOf } from './data-set.ts'
import { keyOf, prefixCount, scrambled, type Value, valueAt } from './keys.ts'
import { generationOf, periodSteps, stepEntries } from './scale.ts'
import type { Site } from './site.ts'

const streamAt: Record<KeyOrder, (step: number) => string> = {
  rising: () => 'events',
  falling: (step) => keyOf('falling', Math.floor(step / (4 * periodSteps))),
  random: (step) => `events ${scrambled(step) % prefixCount}`,
  prefixes: (step) => `events ${step % prefixCount}`
}

export function trimmedStreams(site: Site): DataSet {
  /** The id and the serial of each entry, by stream. */
  const models = new Map<string, (readonly [string, number])[]>()
  const streamOf = (name: string) => site.session.db.stream<{ event: Value }>(name)
  return {
    async put(serials) {
      const name = streamAt[site.cell.keys]((serials[0] ?? 0) / stepEntries)
      const added = await site.session.db.transaction((transaction) => {
        const stream = transaction.stream<{ event: Value }>(name)
        return Promise.all(
          serials.map(async (serial) => [await stream.add({ event: valueAt(serial) }), serial] as const)
        )
      })
      models.set(name, [...(models.get(name) ?? []), ...added])
    },

    async remove(generation) {
      for (const [name, model] of models) {
        const kept = model.filter(([, serial]) => generationOf(serial) > generation)
        if (kept.length < model.length) await streamOf(name).trim({ maxSize: kept.length })
        models.set(name, kept)
      }
    },

    async compare() {
      const differences: string[] = []
      for (const [name, model] of models) {
        const found = (await streamOf(name).toArray()).map(({ id, fields }) => [id, fields.event] as const)
        differences.push(...differenceOf(name, found, model))
      }
      return differences
    }
  }
}
