// Position: how far a member is in the log. It sends this to all others once a second, as a peer message.
import { type Fields, fieldsOf, isCount } from '../../../lib/internal/base.ts'

export interface ReportedSnapshot {
  /** The id of the member that sends it. */
  readonly source: number
  /** The last entry that its tables contain. */
  readonly index: number
  readonly bytes: number
  readonly receivedBytes: number
}

export interface Position {
  /** The applied entries are on the member's disk, so it never needs them again. */
  readonly applied: number
  readonly firstIndex: number
  /** How fast the member applies entries and receives tables. On the leader, this is how fast the cluster writes. */
  readonly bytesPerSecond: number
  /** The first entry that it keeps for members that catch up. A member that has restarted may not have heard of them. */
  readonly heldFrom: number | undefined
  /** The last entry that it has fetched ahead of the applied ones (snapshots/spool.ts); 0 if there is none. */
  readonly spooled: number
  readonly snapshot: ReportedSnapshot | undefined
}

/** Returns undefined if the message is invalid. */
export function positionOf(body: unknown): Position | undefined {
  const { applied, firstIndex, bytesPerSecond, heldFrom, spooled, snapshot } = fieldsOf(body)
  if (!isCount(applied) || !isCount(firstIndex) || !isCount(bytesPerSecond) || !isCount(spooled)) return undefined
  const optional = { heldFrom: isCount(heldFrom) ? heldFrom : undefined, snapshot: snapshotOf(fieldsOf(snapshot)) }
  return { applied, firstIndex, bytesPerSecond, spooled, ...optional }
}

function snapshotOf({ source, index, bytes, receivedBytes }: Fields): ReportedSnapshot | undefined {
  const isValid = isCount(source) && isCount(index) && isCount(bytes) && isCount(receivedBytes)
  return isValid ? { source, index, bytes, receivedBytes } : undefined
}
