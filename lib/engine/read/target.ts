// The caller's buffer of `getInto`: its checks, and the copy of a value that was not read straight into it.

import { invalid, VarveError } from '../../base/errors.ts'
import { describeType } from '../../bytes/codec.ts'
import { shownKey } from '../../bytes/explained.ts'

type Key = string | Uint8Array

export function checkTarget(target: unknown): void {
  if (!(target instanceof Uint8Array))
    throw invalid(`The target must be a Uint8Array or Buffer, not ${describeType(target)}.`)
  if (target.length === 0 && (target.buffer as ArrayBuffer).detached)
    throw invalid('The memory of the target was transferred. Pass a buffer that this thread still owns.')
}

/** Returns the size, or throws if the target is shorter. */
export function fitting(key: Key, size: number | undefined, target: Uint8Array): number | undefined {
  if (size === undefined || size <= target.length) return size
  throw new VarveError(
    'VARVE_TOO_LARGE',
    `The value of the key ${shownKey(key)} has ${size} bytes, and the target only ${target.length}. Pass a larger buffer.`,
    { valueBytes: size }
  )
}

/** Returns the size of the value. */
export function copyInto(key: Key, value: Uint8Array | undefined, target: Uint8Array): number | undefined {
  if (value === undefined) return undefined
  checkTarget(target)
  fitting(key, value.length, target)
  target.set(value)
  return value.length
}
