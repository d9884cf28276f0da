// The data sets in the default space: those of `del`, `range`, `ttl` and `overwrite`.
import { type DataSet, differenceOf, type Model, sorted } from './data-set.ts'
import { compareIndex, createIndex } from './indexes.ts'
import { keyOf, prefixCount, scrambled, valueAt } from './keys.ts'
import { generationEntries, generationOf, serialsFrom } from './scale.ts'
import { encodings, type Operation } from './session.ts'
import type { Site } from './site.ts'

class PlainEntries {
  readonly #site: Site
  readonly model: Model = new Map()

  constructor(site: Site) {
    this.#site = site
  }

  readonly keyAt = (serial: number): string => keyOf(this.#site.cell.keys, serial)

  keysOf(generation: number): string[] {
    return serialsFrom(generation * generationEntries, generationEntries).map(this.keyAt)
  }

  async put(serials: readonly number[], keyAt = this.keyAt, expiry: { readonly ttl?: number } = {}): Promise<void> {
    const { cell, session } = this.#site
    if (cell.variant === 'index' && this.model.size === 0) await createIndex(session.db)
    await session.write(
      serials.map((serial) => ({ type: 'put', key: keyAt(serial), value: valueAt(serial), ...expiry }))
    )
    for (const serial of serials) this.model.set(keyAt(serial), serial)
  }

  /** Writes operations that remove these keys. */
  async delete(keys: readonly string[], operations = keys.map((key): Operation => ({ type: 'del', key }))) {
    await this.#site.session.write(operations)
    this.forget(keys)
  }

  forget(keys: readonly string[]): void {
    for (const key of keys) this.model.delete(key)
  }

  readonly reads: Pick<DataSet, 'scanOldest' | 'compare'> = {
    scanOldest: async (limit) => {
      const { cell, session } = this.#site
      await session.db.keys({ limit, reverse: cell.keys === 'falling' }).all()
    },
    compare: async () => {
      const { cell, session } = this.#site
      const found = await session.db.iterator(encodings).all()
      const ofIndex = cell.variant === 'index' ? await compareIndex(session.db, this.model) : []
      return [...differenceOf('the default space', found as never, sorted(this.model)), ...ofIndex]
    }
  }
}

export function deletedEntries(site: Site): DataSet {
  const entries = new PlainEntries(site)
  return {
    ...entries.reads,
    put: (serials) => entries.put(serials),
    remove: (generation) => entries.delete(entries.keysOf(generation))
  }
}

/** Each generation expires one day after the previous one. */
export function expiringEntries(site: Site): DataSet {
  const entries = new PlainEntries(site)
  return {
    ...entries.reads,
    put: (serials) => entries.put(serials, entries.keyAt, { ttl: site.ttlUntil(generationOf(serials[0] ?? 0) + 1) }),
    async remove(generation) {
      site.passDay()
      entries.forget(entries.keysOf(generation))
    }
  }
}

/**
 * Each range begins at the first key that its prefix has ever had, as that of a log with retention does. Random keys
 * have no range of old entries. There the ranges go round the key space, while new keys arrive everywhere.
 */
export function deletedRanges(site: Site): DataSet {
  const entries = new PlainEntries(site)
  const rangeOf = (a = '', b = ''): Operation => ({
    type: 'deleteRange',
    range: a < b ? { gte: a, lte: b } : { gte: b, lte: a }
  })
  let lastDeleted = ''

  function removeNext(): Promise<void> {
    const all = [...entries.model.keys()].sort()
    const ahead = all.filter((key) => key > lastDeleted).slice(0, generationEntries)
    const parts = [ahead, all.slice(0, generationEntries - ahead.length)].filter((keys) => keys.length > 0)
    lastDeleted = parts.flat().at(-1) ?? ''
    return entries.delete(
      parts.flat(),
      parts.map((keys) => rangeOf(keys[0], keys.at(-1)))
    )
  }

  function removeOldest(generation: number): Promise<void> {
    const keys = entries.keysOf(generation)
    const lastKeys = keys.slice(site.cell.keys === 'prefixes' ? -prefixCount : -1)
    return entries.delete(
      keys,
      lastKeys.map((last, prefix) => rangeOf(entries.keyAt(prefix), last))
    )
  }

  return {
    ...entries.reads,
    put: (serials) => entries.put(serials),
    remove: site.cell.keys === 'random' ? removeNext : removeOldest
  }
}

/**
 * From the first `remove` on, each put overwrites a key: a random one, or else the one with the oldest value. A full
 * disk refuses an overwrite like any put. So the program first deletes some keys there, and then overwrites the others.
 */
export function overwrittenEntries(site: Site): DataSet {
  const entries = new PlainEntries(site)
  let keys: readonly string[] | undefined
  let firstSerial = 0

  function keyAt(serial: number): string {
    if (keys === undefined) return entries.keyAt(serial)
    return keys[(site.cell.keys === 'random' ? scrambled(serial) : serial - firstSerial) % keys.length] as string
  }

  return {
    ...entries.reads,
    put: (serials) => entries.put(serials, keyAt),
    async remove() {
      if (keys !== undefined) return
      keys = [...entries.model.keys()]
      firstSerial = Math.max(...entries.model.values()) + 1
    },
    makeRoom: (generation) => entries.delete(entries.keysOf(generation))
  }
}
