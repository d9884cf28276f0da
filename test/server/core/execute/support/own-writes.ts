// OwnWrites: holds back the decisions that a server makes by itself, for eviction and for the removal of expired fields.
// Both servers of a run begin them in the same state, between two rounds. One releases them among the requests of its
// clients, and the reference at the place that they got there.
//
// The test chooses the victims of an eviction, because the choice of the evictor depends on its threads. The server's
// own code then spares or removes them.
import type { Victim } from '../../../../../lib/eviction/types.ts'
import type { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import type { Decision, DecisionView } from '../../../../../server/core/store/store.ts'

interface Held {
  readonly decision: Decision
  readonly resolve: (result: Promise<unknown>) => void
}

/** Has to call `decide` and return its result. `index` counts the decisions that were held under one name. */
export type Around = (decide: () => unknown, view: DecisionView, index: number) => unknown

export class OwnWrites {
  /** Is called after any other decision has entered the store's queue. */
  onDecision = (): void => {}
  /** The number of released names whose decisions are not stored yet. */
  running = 0
  readonly #store: DatabaseStore
  readonly #decide: DatabaseStore['decide']
  readonly #held = new Map<string, Held[]>()
  #holding: Held[] | undefined
  #remove: ((victims: readonly Victim[]) => Promise<number>) | undefined

  constructor(store: DatabaseStore) {
    this.#store = store
    this.#decide = store.decide.bind(store)
    store.decide = <Result>(...[decision, ...rest]: Parameters<typeof store.decide<Result>>): Promise<Result> => {
      const holding = this.#holding
      if (holding !== undefined) return new Promise((resolve) => holding.push({ decision, resolve } as Held))
      const decided = this.#decide(decision, ...rest)
      this.onDecision()
      return decided
    }
    const newEvictor = store.databases.newEvictor.bind(store.databases)
    store.databases.newEvictor = (options) => {
      this.#remove = options.remove
      return newEvictor(options)
    }
  }

  get names(): string[] {
    return [...this.#held.keys()]
  }

  /** Holds back the decisions that `begin` makes within its call. */
  hold(name: string, begin: () => void): void {
    const held: Held[] = []
    this.#holding = held
    try {
      begin()
    } finally {
      this.#holding = undefined
    }
    if (held.length > 0) this.#held.set(name, held)
  }

  /** Begins to evict those of the keys that exist. REQUIRES: the server has an evicting policy. */
  evict(database: number, keys: readonly string[]): void {
    const { databases } = this.#store
    const source = databases.source(false, 'blocking')
    const victims = keys.flatMap((text): Victim[] => {
      const key = Buffer.from(text)
      const entry = source.get(database, key, false)
      if (entry === undefined) return []
      const chosen = { space: databases.nameOf(database), key, sequence: entry.sequence, bytes: 1 }
      // With these, the evictor cannot vouch that the key is unchanged, so the decision reads it.
      return [{ ...chosen, hasSubkeys: entry.isTyped === true, hash: 0, pageNumber: 0, expiresAt: 0 }]
    })
    void this.#remove?.(victims)
  }

  /** Passes the decisions to the store, unless that has happened. Resolves when they are stored. */
  async release(name: string, around: Around = (decide) => decide()): Promise<void> {
    const all = (this.#held.get(name) ?? []).map(({ decision, resolve }, i) => {
      const decided = this.#decide({ ...decision, decide: (view) => around(() => decision.decide(view), view, i) })
      resolve(decided)
      return decided
    })
    this.#held.delete(name)
    this.running++
    await Promise.all(all).finally(() => this.running--)
  }
}
