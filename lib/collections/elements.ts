// The elements of a collection of any type, in portions, for programs that copy it.
import type { Pair, Steps } from '../base/source.ts'
import type { Collection } from './collection.ts'
import type { Scored } from './scores.ts'
import { Sequence } from './sequence.ts'
import { fetched, type Scanned } from './store.ts'

/** A value of a list or a member of a set, a field with its value, or a member with its score. */
export type AnyElement = Buffer | Pair | Scored

export const itemsOf = (element: AnyElement): readonly (Buffer | number)[] =>
  element instanceof Uint8Array ? [element] : 'score' in element ? [element.member, element.score] : element

const portionMax = { elements: 1_000, bytes: 2 ** 18 } as const
const scannedAtOnce = 256

/**
 * The next elements from a cursor on, which begins with 0. Those of a list or sorted set are in their order. Each comes
 * once if the collection does not change meanwhile.
 */
export function* portionOf(collection: Collection<unknown>, from: number): Steps<Scanned<AnyElement>> {
  const { store, size } = collection
  const reader = collection instanceof Sequence ? collection.reader({ start: from, end: size }) : undefined
  const elements: unknown[] = []
  let [cursor, bytes] = [from, 0]
  do {
    let some: readonly unknown[]
    if (reader === undefined)
      ({ elements: some, cursor } = yield* fetched(store, () => collection.scan(cursor, scannedAtOnce)))
    else {
      some = (yield* reader()) ?? []
      cursor = cursor + some.length < size ? cursor + some.length : 0
    }
    for (const element of some) bytes += collection.bytesOf(element)
    elements.push(...some)
  } while (cursor !== 0 && elements.length < portionMax.elements && bytes < portionMax.bytes)
  return { elements: elements as AnyElement[], cursor }
}
