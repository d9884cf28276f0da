// The data set of `collection`: each generation is in large collections of its own, which are removed whole.
//
//   rising     a list that grows at its end
//   falling    a list that grows at its start
//   random     a hash
//   prefixes   several lists that grow in turn
//
// `clear` removes the even generations, and deletes their elements at once. `del` removes the odd ones, and leaves
// their elements to the background.
import { type DataSet, differenceOf } from './data-set.ts'
import { keyOf, type Value, valueAt } from './keys.ts'
import { generationOf, stepEntries } from './scale.ts'
import type { Site } from './site.ts'

const listsInTurn = 4

const fieldOf = (serial: number): string => keyOf('random', serial)

export function removedCollections(site: Site): DataSet {
  const { keys } = site.cell
  /** The serials of each collection, in the order of a list. */
  const models = new Map<string, number[]>()
  const hashAt = (name: string) => site.session.db.hash(name)
  const listAt = (name: string) => site.session.db.list(name)

  function add(name: string, serials: readonly number[]): Promise<unknown> {
    if (keys === 'random') return hashAt(name).setMany(serials.map((serial) => [fieldOf(serial), valueAt(serial)]))
    return listAt(name)[keys === 'falling' ? 'unshiftMany' : 'pushMany'](serials.map(valueAt))
  }

  async function compareOne(name: string, serials: readonly number[]): Promise<string[]> {
    if (keys !== 'random') {
      const found = (await listAt(name).toArray()).map((value, at): [string, Value] => [`${at}`, value])
      return differenceOf(
        name,
        found,
        serials.map((serial, at) => [`${at}`, serial])
      )
    }
    const byField = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]) => (a < b ? -1 : 1)
    const expected = serials.map((serial) => [fieldOf(serial), serial] as const)
    return differenceOf(name, (await hashAt(name).toArray()).sort(byField), expected.sort(byField))
  }

  return {
    async put(serials) {
      const [first = 0] = serials
      const name = `${generationOf(first)}/${keys === 'prefixes' ? (first / stepEntries) % listsInTurn : 0}`
      await add(name, serials)
      const before = models.get(name) ?? []
      models.set(name, keys === 'falling' ? [...serials, ...before] : [...before, ...serials])
    },

    async remove(generation) {
      for (const name of [...models.keys()].filter((one) => one.startsWith(`${generation}/`))) {
        if (generation % 2 === 1) await site.session.db.del(name)
        else await (keys === 'random' ? hashAt(name) : listAt(name)).clear()
        models.set(name, [])
      }
    },

    async compare() {
      const differences: string[] = []
      for (const [name, serials] of models) differences.push(...(await compareOne(name, serials)))
      return differences
    }
  }
}
