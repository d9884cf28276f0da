// Entries that move between the shards of a cluster are written and deleted without changing for clients. In a record of
// the log, such operations stand between the deletes of two keys of the system space that never exist.
import type { LoggedOperation } from '../bytes/batch-reader.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'

export const movedBrackets: { readonly begin: Buffer; readonly end: Buffer } = {
  begin: Buffer.from('move:begin'),
  end: Buffer.from('move:end')
}

/** Whether the operation after this one is moved. `isMoved` says so of this one. */
export function isMovedAfter(operation: LoggedOperation, isMoved: boolean): boolean {
  if (operation.space !== systemSpace || operation.type !== 'del') return isMoved
  return isMoved ? !movedBrackets.end.equals(operation.key) : movedBrackets.begin.equals(operation.key)
}

export const mayHaveMoved = ({ buffer, byteOffset, length }: Uint8Array): boolean =>
  Buffer.from(buffer, byteOffset, length).includes(movedBrackets.begin)
