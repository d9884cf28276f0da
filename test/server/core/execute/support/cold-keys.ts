// ColdKeys: makes a seeded share of a store's keys and pages behave as if they were on disk. A read of one throws a
// CacheMiss until it is fetched, which takes some turns of the event loop.
import { setImmediate } from 'node:timers/promises'
import { textOf } from '../../../../../lib/base/key-text.ts'
import { DiskMiss, type Source } from '../../../../../lib/base/source.ts'
import type { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import { hashText } from '../../../../../server/simulation/random.ts'

/** As for a stored source, the miss of a longer page is long. */
const shortPageEntriesMax = 64

export class ColdKeys {
  /** Counts the sources that were made, so that it stands still while the server does nothing. */
  sources = 0
  /** The number of running fetches. */
  fetches = 0
  onMiss = (): void => {}
  /** Each fetch waits for it first. */
  stall: Promise<void> | undefined
  #percent = 0
  #salt = 0
  #turnsMax = 3
  readonly #fetched = new Set<string>()

  constructor({ databases, reads }: Pick<DatabaseStore, 'databases' | 'reads'>) {
    const sourceOf = databases.source.bind(databases)
    databases.source = (...args) => {
      const source = sourceOf(...args)
      this.sources++
      if (args[1] !== 'blocking') this.#wrap(source)
      return source
    }
    const getRespEncoded = reads.getRespEncoded.bind(reads)
    reads.getRespEncoded = (keys, output) => {
      const { source, spans, from } = keys
      const keyAt = (at: number) => source.subarray(spans[at], (spans[at] as number) + (spans[at + 1] as number))
      let count = from
      while (count < keys.count && !this.#isCold(nameOf(0, keyAt(2 * count)))) count++
      return count === from ? undefined : getRespEncoded({ ...keys, count }, output)
    }
  }

  /** Chooses the cold keys anew. */
  cool(percent: number, salt = 0, turnsMax = 3): void {
    this.#turnsMax = turnsMax
    this.#percent = percent
    this.#salt = salt
    this.#fetched.clear()
  }

  /** No key is cold during the call. */
  warm<Result>(call: () => Result): Result {
    const percent = this.#percent
    this.#percent = 0
    try {
      return call()
    } finally {
      this.#percent = percent
    }
  }

  #wrap(source: Source): void {
    const [get, page] = [source.get.bind(source), source.page.bind(source)]
    const [getMany, prefetch] = [source.getMany?.bind(source), source.prefetch.bind(source)]
    source.get = (space, key, ...rest) => {
      if (this.#percent > 0) this.#check(nameOf(space, key), false)
      return get(space, key, ...rest)
    }
    source.page = (space, range, limits) => {
      this.#check(`page ${nameOf(space, range.gte)}`, limits.entriesMax > shortPageEntriesMax)
      return page(space, range, limits)
    }
    source.getMany = (space, keys, ...rest) =>
      getMany?.(space, keys, ...rest)?.map((item, i) => (this.#isCold(nameOf(space, keys.at(i))) ? null : item))
    source.prefetch = (space, keys) => {
      const cold = keys.map((key) => nameOf(space, key)).filter((name) => this.#isCold(name))
      return Promise.all([prefetch(space, keys), ...cold.map((name) => this.#fetch(name))])
    }
  }

  #hashOf(name: string): number {
    return hashText(`${name} ${this.#salt}`) >>> 8
  }

  #isCold(name: string): boolean {
    return this.#percent > 0 && !this.#fetched.has(name) && this.#hashOf(name) % 100 < this.#percent
  }

  #check(name: string, isLong: boolean): void {
    if (!this.#isCold(name)) return
    this.onMiss()
    throw new DiskMiss(() => this.#fetch(name), isLong)
  }

  async #fetch(name: string): Promise<void> {
    this.fetches++
    if (this.stall !== undefined) await this.stall
    for (let turns = 1 + ((this.#hashOf(name) >>> 8) % this.#turnsMax); turns > 0; turns--) await setImmediate()
    this.#fetched.add(name)
    this.fetches--
  }
}

const nameOf = (space: number, key: Uint8Array | undefined): string => `${space} ${key && textOf(key)}`
