// Lines: the waiters of each key, in the order of their arrival. A key has one line for each thing that is awaited there,
// such as the element of a list or an entry for one consumer group. If the first of a line finds nothing, so would the rest.
import { fnv1a } from '../../base/hash.ts'

export interface WaitedKey<Waiter> {
  readonly space: string
  readonly key: Buffer
  readonly lines: Map<string, Line<Waiter>>
}

export interface Line<Waiter> {
  readonly at: WaitedKey<Waiter>
  readonly name: string
  first: Place<Waiter> | undefined
  last: Place<Waiter> | undefined
}

export interface Place<Waiter> {
  readonly waiter: Waiter
  readonly line: Line<Waiter>
  before: Place<Waiter> | undefined
  after: Place<Waiter> | undefined
}

export class Lines<Waiter extends { readonly number: number }> {
  /** By a small integer, which spares each write the string that a map by keys would need. */
  readonly #byHash = new Map<number, WaitedKey<Waiter>[]>()

  /** False if no space has a line for the key in this part of the bytes. */
  mayHave(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#byHash.has(hashOf(bytes, start, end))
  }

  /** The key in all spaces, and perhaps other keys. */
  candidates(key: Uint8Array): readonly WaitedKey<Waiter>[] | undefined {
    return this.#byHash.get(hashOf(key, 0, key.length))
  }

  find(space: string, key: Uint8Array): WaitedKey<Waiter> | undefined {
    return this.candidates(key)?.find((at) => at.space === space && at.key.equals(key))
  }

  *keys(): Generator<WaitedKey<Waiter>, void> {
    for (const bucket of this.#byHash.values()) yield* bucket
  }

  /** Puts the waiter behind those with lower numbers. The line keeps `key`. */
  add(waiter: Waiter, space: string, key: Buffer, name: string): Place<Waiter> {
    const at = this.find(space, key) ?? this.#addKey(space, key)
    const line = at.lines.get(name) ?? { at, name, first: undefined, last: undefined }
    at.lines.set(name, line)
    // A waiter is either new, or returns to the front.
    let after = (line.last?.waiter.number ?? -1) <= waiter.number ? undefined : line.first
    while (after !== undefined && after.waiter.number <= waiter.number) after = after.after
    const place = { waiter, line, before: after === undefined ? line.last : after.before, after }
    if (place.before === undefined) line.first = place
    else place.before.after = place
    if (after === undefined) line.last = place
    else after.before = place
    return place
  }

  remove({ line, before, after }: Place<Waiter>): void {
    if (before === undefined) line.first = after
    else before.after = after
    if (after === undefined) line.last = before
    else after.before = before
    if (line.first !== undefined) return
    const { key, lines } = line.at
    lines.delete(line.name)
    if (lines.size > 0) return
    const others = this.candidates(key)?.filter((at) => at !== line.at) ?? []
    if (others.length === 0) this.#byHash.delete(hashOf(key, 0, key.length))
    else this.#byHash.set(hashOf(key, 0, key.length), others)
  }

  #addKey(space: string, key: Buffer): WaitedKey<Waiter> {
    const at = { space, key, lines: new Map() }
    this.#byHash.set(hashOf(key, 0, key.length), [...(this.candidates(key) ?? []), at])
    return at
  }
}

const hashOf = (bytes: Uint8Array, start: number, end: number): number => fnv1a(bytes, start, end) >> 2
