// KnownSpaces: the spaces of a database by name. All users of a name share one object. Spaces that were written into
// are kept. The others are only referenced weakly, so that unused names take no memory.

import type { Turn } from '../../read/turn.ts'

export class KnownSpaces<Space extends { readonly name: string }> {
  readonly #turn: Turn
  readonly #written = new Map<string, Space>()
  readonly #unwritten = new Map<string, WeakRef<Space>>()
  // Watches a dummy object, which is garbage-collected at about the same time as unused spaces. The names of these
  // spaces are then removed.
  readonly #finalizer = new FinalizationRegistry<undefined>(() => void this.#prune())
  #isWatching = false

  constructor(turn: Turn) {
    this.#turn = turn
  }

  get(name: string): Space | undefined {
    return this.#written.get(name) ?? this.#unwritten.get(name)?.deref()
  }

  /** Holds the space weakly. */
  addUnwritten(space: Space): void {
    this.#unwritten.set(space.name, new WeakRef(space))
    this.#watch()
  }

  /** Keeps the space. */
  add(space: Space): void {
    if (this.#written.get(space.name) === space) return
    this.#unwritten.delete(space.name)
    this.#written.set(space.name, space)
  }

  delete({ name }: Space): void {
    this.#written.delete(name)
    this.#unwritten.delete(name)
  }

  written(): Iterable<Space> {
    return this.#written.values()
  }

  all(): Space[] {
    const unwritten = [...this.#unwritten.values()].flatMap((reference) => reference.deref() ?? [])
    return [...this.#written.values(), ...unwritten]
  }

  #watch(): void {
    if (this.#isWatching) return
    this.#isWatching = true
    this.#finalizer.register({}, undefined)
  }

  async #prune(): Promise<void> {
    for (const [name, reference] of this.#unwritten) {
      if (reference.deref() === undefined) this.#unwritten.delete(name)
      const pause = this.#turn.spend(2)
      if (pause !== undefined) await pause
    }
    this.#isWatching = false
    if (this.#unwritten.size > 0) this.#watch()
  }
}
