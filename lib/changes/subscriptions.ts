// Subscription: the operations that the dispatcher has found for one reader. Subscriptions: finds the readers that an
// operation concerns.

import { textOf } from '../base/key-text.ts'
import type { LoggedOperation } from '../bytes/batch-reader.ts'
import type { Bounds } from '../engine/read/bounds.ts'
import { firstProvisionalId } from '../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { Logged } from './cursor.ts'
import { noEnd, RangeTree, type TextRange } from './range-tree.ts'
import type { Position } from './source.ts'

/** All subscribers of a space pass the same object. */
export interface WatchedSpace {
  /** It is read again for each slice of the log, as long as it is undefined or provisional. */
  readonly id: number | undefined
  readonly state?: KnownSpace['state']
}

export interface Subscriber {
  readonly space: WatchedSpace
  readonly bounds: Bounds
  /** The subscription has an operation that is on disk, or its space was dropped. */
  onReady(): void
  /**
   * The subscription has ended, because it has fallen behind or the log could not be read. The log keeps the records
   * after the position until this function returns.
   */
  onEnded(position: Position): void
}

export class Subscription implements TextRange {
  readonly subscriber: Subscriber
  readonly start: string
  readonly end: string
  /** The subscription gets the operations after this sequence. */
  readonly after: number
  readonly queue: Logged[] = []

  constructor(subscriber: Subscriber, after: number) {
    const { start, end } = subscriber.bounds
    this.subscriber = subscriber
    this.start = start === null ? '' : textOf(start)
    this.end = end === null ? noEnd : textOf(end)
    this.after = after
  }
}

const none: readonly Subscription[] = []

export class Subscriptions {
  readonly #bySpace = new Map<WatchedSpace, RangeTree<Subscription>>()
  readonly #byId = new Map<number, Set<WatchedSpace>>()
  /** The spaces that are in `#byId`, with the ids that they have there. */
  readonly #ids = new Map<WatchedSpace, number>()
  readonly #withoutId = new Set<WatchedSpace>()

  get isEmpty(): boolean {
    return this.#bySpace.size === 0
  }

  all(isOf: (space: WatchedSpace) => boolean = () => true): Subscription[] {
    return [...this.#bySpace].flatMap(([space, tree]) => (isOf(space) ? tree.items() : []))
  }

  add(subscription: Subscription): void {
    const { space } = subscription.subscriber
    const tree = this.#bySpace.get(space) ?? new RangeTree()
    if (tree.size === 0) this.#withoutId.add(space)
    this.#bySpace.set(space, tree)
    tree.add(subscription)
  }

  delete(subscription: Subscription): void {
    const { space } = subscription.subscriber
    const tree = this.#bySpace.get(space)
    tree?.delete(subscription)
    if (tree?.size !== 0) return
    this.#bySpace.delete(space)
    this.#withoutId.delete(space)
    const id = this.#ids.get(space)
    if (id === undefined) return
    this.#ids.delete(space)
    const spaces = this.#byId.get(id) as Set<WatchedSpace>
    spaces.delete(space)
    if (spaces.size === 0) this.#byId.delete(id)
  }

  /** Must precede the calls of `concerning` for a slice. */
  findIds(): void {
    for (const space of this.#withoutId) {
      const { id } = space
      if (id === undefined || id >= firstProvisionalId) continue
      this.#withoutId.delete(space)
      this.#ids.set(space, id)
      this.#byId.set(id, (this.#byId.get(id) ?? new Set()).add(space))
    }
  }

  concerning(operation: LoggedOperation): readonly Subscription[] {
    const spaces = this.#byId.get(operation.space)
    if (spaces === undefined) return none
    let found = none
    for (const space of spaces) {
      const some = concerned(this.#bySpace.get(space) as RangeTree<Subscription>, operation)
      found = found === none ? some : found.concat(some)
    }
    return found
  }
}

function concerned(tree: RangeTree<Subscription>, operation: LoggedOperation): Subscription[] {
  if (operation.type !== 'deleteRange')
    return tree.containing((operation.key as Buffer).latin1Slice(0, operation.key.length))
  const { gte, lt } = operation.range
  return tree.overlapping({ start: textOf(gte), end: lt === undefined ? noEnd : textOf(lt) })
}
