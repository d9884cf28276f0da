// The sizes of writes, for the bounds of a cluster.
import type { Spans } from '../../lib/base/spans.ts'
import type { Operation } from './store.ts'

/** The most that the encoding adds to an operation: its kind, lengths, space and expiry. */
const operationBytes = 32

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
