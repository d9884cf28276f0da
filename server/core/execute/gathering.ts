// Gathering: collects what the connections of a turn want from the same target, and runs it together. That happens when
// the last of them is served, or else when the read barrier for which they all wait has passed.

import { turn } from '../../base/net/turn.ts'

export interface Gathered {
  /** The read barrier has failed. It must not throw. */
  reject(error: unknown): void
}

export type Barrier = Promise<unknown> | undefined

interface Group<Item, Target> {
  items: Item[]
  readonly target: Target
  readonly barrier: Barrier
}

export class Gathering<Item extends Gathered, Target> {
  readonly #run: (items: Item[], target: Target) => void
  /** The last group, until it runs. */
  #open: Group<Item, Target> | undefined

  /** `run` must not throw. */
  constructor(run: (items: Item[], target: Target) => void) {
    this.#run = run
  }

  /** Without a barrier, the turn has to be serving its connections. */
  add(item: Item, target: Target, barrier?: Barrier): void {
    const open = this.#open
    if (open?.target === target && open.barrier === barrier) open.items.push(item)
    else this.#begin({ items: [item], target, barrier })
  }

  /** Runs the last group at once, unless it waits for a barrier. */
  flush(): void {
    const open = this.#open
    if (open !== undefined && open.barrier === undefined) this.#end(open)
  }

  #begin(group: Group<Item, Target>): void {
    const run = (): void => this.#end(group)
    const reject = (error: unknown): void => {
      for (const item of this.#take(group)) item.reject(error)
    }
    this.#open = group
    if (group.barrier === undefined) turn.whenServed(run)
    else group.barrier.then(run, reject)
  }

  #end(group: Group<Item, Target>): void {
    const items = this.#take(group)
    if (items.length > 0) this.#run(items, group.target)
  }

  #take(group: Group<Item, Target>): Item[] {
    const { items } = group
    if (this.#open === group) this.#open = undefined
    group.items = []
    return items
  }
}
