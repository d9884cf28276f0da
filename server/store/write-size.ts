// The sizes of writes, for the bounds of a cluster's memory and disks.
import type { Spans } from '../../lib/base/spans.ts'
import type { Operation } from './store.ts'

/** The most that the encoding adds to an operation: its kind, lengths, space and expiry. */
export const operationBytes = 32

/** An upper bound for the size of a write in the log. */
export function bytesOf(write: readonly Operation[] | Spans): number {
  let bytes = 0
  if ('spans' in write) {
    const { spans, from, count } = write
    for (let i = from; i < count; i++) bytes += operationBytes + (spans[4 * i + 1] ?? 0) + (spans[4 * i + 3] ?? 0)
    return bytes
  }
  for (const operation of write) {
    if (operation.type === 'deleteRange')
      bytes += (operation.range.gte?.length ?? 0) + (operation.range.lt?.length ?? 0)
    else bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
  }
  return bytes + write.length * operationBytes
}

/** The error for writes of this total size; undefined if the disk has room for them. */
export type SizeRefusal = (bytes: number) => Error | undefined

/** Shares the free disk space among the writes of a batch, so that one for which it is too small fails alone. */
export class DiskRoom {
  readonly #refusalOf: SizeRefusal
  #takenBytes = 0
  /** This size is known to fit. It grows in large steps, because a check may have to measure the disk. */
  #checkedBytes = 0

  constructor(refusalOf: SizeRefusal) {
    this.#refusalOf = refusalOf
  }

  /** Takes the room for a write, or returns the error for it. Deletes are never refused here. */
  take(write: readonly Operation[] | Spans): Error | undefined {
    const bytes = this.#takenBytes + bytesOf(write)
    if (bytes > this.#checkedBytes && ('spans' in write || write.some(({ type }) => type === 'put'))) {
      const isAmple = this.#refusalOf(4 * bytes) === undefined
      const refusal = isAmple ? undefined : this.#refusalOf(bytes)
      if (refusal !== undefined) return refusal
      this.#checkedBytes = isAmple ? 4 * bytes : bytes
    }
    this.#takenBytes = bytes
    return undefined
  }
}
