// WaitQueues: the waiters of each key, in the order of their arrival. A key has one queue for each thing that is
// awaited there, such as an element of a list or an entry for one consumer group. So if the first waiter of a queue
// finds nothing, the others need not be tried. A queue is a doubly linked list, because a timeout removes a waiter from
// its middle.
import { fnv1a } from '../../base/hash.ts'

export interface WaitedKey<Waiter> {
  readonly space: string
  readonly key: Buffer
  readonly queues: Map<string, WaitQueue<Waiter>>
  /** The number of its waiters that need the key to exist. */
  needing: number
}

export interface WaitQueue<Waiter> {
  readonly at: WaitedKey<Waiter>
  readonly name: string
  first: QueueNode<Waiter> | undefined
  last: QueueNode<Waiter> | undefined
}

export interface QueueNode<Waiter> {
  readonly waiter: Waiter
  readonly queue: WaitQueue<Waiter>
  before: QueueNode<Waiter> | undefined
  after: QueueNode<Waiter> | undefined
}

export class WaitQueues<Waiter extends { readonly number: number; readonly wait: { readonly needsKey: boolean } }> {
  /** The numbers of all awaited keys, and of those that a waiter needs to exist. */
  readonly keyCounts = { all: 0, needed: 0 }
  /** The keys by their hash. A map by the keys themselves would need a string for each written key. */
  readonly #byHash = new Map<number, WaitedKey<Waiter>[]>()

  /** A quick filter for the key from `start` to `end`. False means that it has no queue in any space. */
  mayHave(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#byHash.has(hashOf(bytes, start, end))
  }

  /** The awaited keys of all spaces that have the same hash as this one. */
  candidates(key: Uint8Array): readonly WaitedKey<Waiter>[] | undefined {
    return this.#byHash.get(hashOf(key, 0, key.length))
  }

  find(space: string, key: Uint8Array): WaitedKey<Waiter> | undefined {
    return this.candidates(key)?.find((at) => at.space === space && at.key.equals(key))
  }

  *keys(): Generator<WaitedKey<Waiter>, void> {
    for (const bucket of this.#byHash.values()) yield* bucket
  }

  /** Inserts the waiter by its `number`, which is its order of arrival. `key` is not copied. */
  add(waiter: Waiter, space: string, key: Buffer, name: string): QueueNode<Waiter> {
    const at = this.find(space, key) ?? this.#addKey(space, key)
    const queue = at.queues.get(name) ?? { at, name, first: undefined, last: undefined }
    at.queues.set(name, queue)
    if (waiter.wait.needsKey && at.needing++ === 0) this.keyCounts.needed++
    // A new waiter goes to the end. One that is put back, as after a failed batch, belongs near the front, so the
    // search begins there.
    let after = (queue.last?.waiter.number ?? -1) <= waiter.number ? undefined : queue.first
    while (after !== undefined && after.waiter.number <= waiter.number) after = after.after
    const node = { waiter, queue, before: after === undefined ? queue.last : after.before, after }
    if (node.before === undefined) queue.first = node
    else node.before.after = node
    if (after === undefined) queue.last = node
    else after.before = node
    return node
  }

  /** Also removes the queue and its key if they become empty. */
  remove({ waiter, queue, before, after }: QueueNode<Waiter>): void {
    if (waiter.wait.needsKey && --queue.at.needing === 0) this.keyCounts.needed--
    if (before === undefined) queue.first = after
    else before.after = after
    if (after === undefined) queue.last = before
    else after.before = before
    if (queue.first !== undefined) return
    const { key, queues } = queue.at
    queues.delete(queue.name)
    if (queues.size > 0) return
    this.keyCounts.all--
    const others = this.candidates(key)?.filter((at) => at !== queue.at) ?? []
    if (others.length === 0) this.#byHash.delete(hashOf(key, 0, key.length))
    else this.#byHash.set(hashOf(key, 0, key.length), others)
  }

  #addKey(space: string, key: Buffer): WaitedKey<Waiter> {
    const at = { space, key, queues: new Map(), needing: 0 }
    this.keyCounts.all++
    this.#byHash.set(hashOf(key, 0, key.length), [...(this.candidates(key) ?? []), at])
    return at
  }
}

const hashOf = (bytes: Uint8Array, start: number, end: number): number => fnv1a(bytes, start, end) >> 2
