// Keeps the write that follows the function of `update` or `decide` from replacing what that function has written to the
// keys that it was given. The function is synchronous, so each write that is called while it runs comes from it.
//
// The result of `update` replaces its key, so such a write is refused. The operations of `decide` may leave its keys
// alone, so the write goes ahead, and the operations are refused if they concern the same key.

import type { Bounds } from './selection.ts'

type Key = string | Uint8Array

export interface RunningUpdate {
  /** The space, the space of a transaction, or the client. */
  readonly scope: unknown
  readonly keys: readonly Key[]
  /** Is called before a write to one of the keys, and may refuse it. */
  readonly onWrite: (key: Key) => void
}

/** The functions that are running; a nested one comes last. A hot path tests its length before it calls a check. */
export const runningUpdates: RunningUpdate[] = []

const bytesOf = (key: Key): Uint8Array => (typeof key === 'string' ? Buffer.from(key) : key)

function report(scope: unknown, isWritten: (key: Uint8Array) => boolean): void {
  for (const { keys, onWrite } of runningUpdates.filter((update) => update.scope === scope))
    for (const key of keys) if (isWritten(bytesOf(key))) onWrite(key)
}

/** Precedes a write to a key. Throws if a running update would replace it. */
export function checkNotUpdating(scope: unknown, key: Key): void {
  const bytes = bytesOf(key)
  report(scope, (other) => Buffer.compare(other, bytes) === 0)
}

/** `checkNotUpdating` for all keys of a range. */
export function checkNoneUpdating(scope: unknown, { start, end }: Bounds): void {
  report(
    scope,
    (key) => (start === null || Buffer.compare(start, key) <= 0) && (end === null || Buffer.compare(key, end) < 0)
  )
}
