// Claims: the keys of a space that blocked writes and sliced work (blocked-writes.ts) have claimed, and what a call has to
// wait for because of them.

import { textOfKey } from '../../bytes/codec.ts'

/** The blocked writes and the sliced work of one space. Each is represented by a promise of its end. */
export interface Blocked {
  /** Resolves when they have been submitted or refused. */
  last: Promise<void>
  /** For each key, the last of them that writes it. */
  readonly keys: Map<string, Promise<void>>
  /** The last of them that may write any key, such as the deletion of a range. */
  range: Promise<void> | undefined
  /** The last blocked write. Undefined if there is only sliced work, which writes of other keys may overtake. */
  write: Promise<void> | undefined
}

/** A space, as far as this file uses it. */
export interface Blockable {
  readonly id: number
  blocked: Blocked | undefined
}

/** What a call concerns whose operations are not known yet. */
export interface Target {
  readonly space: Blockable
  /** Undefined: any key of the space. */
  readonly keys: readonly (string | Uint8Array)[] | undefined
  /** It reads these keys, and may write any key of any space. */
  readonly isOpen?: true
}

/** Whether a write of the target has to wait. Blocked writes keep their order within their space. */
export const isWriteBehind = (target: Target): boolean =>
  target.space.blocked?.write !== undefined || lastWriteOf(target) !== undefined

/** `blockedAt` for a target. */
export function lastWriteOf({ space, keys }: Target): Promise<void> | undefined {
  if (space.blocked === undefined) return undefined
  if (keys?.length === 1) return blockedAt(space, keys[0] as string | Uint8Array)
  return keys?.some((key) => blockedAt(space, key) !== undefined) === false ? undefined : space.blocked.last
}

/** For a read of a key: resolves when the blocked writes to it have been submitted; undefined if there are none. */
export function blockedAt({ blocked }: Blockable, key: string | Uint8Array): Promise<void> | undefined {
  return blocked?.range === undefined ? blocked?.keys.get(textOfKey(key)) : blocked.last
}
