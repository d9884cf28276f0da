// Keeps the function of `update` or `decide` from writing to the keys that it has been given, because the write that
// follows the function would replace such a write. The function is synchronous, so each write that is called while it
// runs comes from it.

import type { Invalid } from './arguments.ts'
import type { Bounds } from './selection.ts'

type Key = string | Uint8Array

export interface RunningUpdate {
  readonly call: 'update' | 'decide'
  /** The space, the space of a transaction, or the client. */
  readonly scope: unknown
  readonly keys: readonly Key[]
  readonly invalid: Invalid
}

/** The functions that are running; a nested one comes last. A hot path tests its length before it calls a check. */
export const runningUpdates: RunningUpdate[] = []

const bytesOf = (key: Key): Uint8Array => (typeof key === 'string' ? Buffer.from(key) : key)

function refusalOf({ call, invalid }: RunningUpdate): Error {
  const cure = call === 'update' ? 'Return the new value, or call decide' : 'Return the write among its operations'
  return invalid(`The function of ${call} cannot write to a key that it has been given. ${cure} instead.`)
}

/** Throws if a running function has been given this key. */
export function checkNotUpdating(scope: unknown, key: Key): void {
  const bytes = bytesOf(key)
  const isSame = (other: Key): boolean => Buffer.compare(bytesOf(other), bytes) === 0
  const update = runningUpdates.find((one) => one.scope === scope && one.keys.some(isSame))
  if (update !== undefined) throw refusalOf(update)
}

/** `checkNotUpdating` for all keys of a range. */
export function checkNoneUpdating(scope: unknown, { start, end }: Bounds): void {
  const isInside = (key: Uint8Array): boolean =>
    (start === null || Buffer.compare(start, key) <= 0) && (end === null || Buffer.compare(key, end) < 0)
  const update = runningUpdates.find((one) => one.scope === scope && one.keys.map(bytesOf).some(isInside))
  if (update !== undefined) throw refusalOf(update)
}
