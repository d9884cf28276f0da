// Whether varve offers a command of Redis, and why not.

import { commandNamed } from '../../base/protocol/description.ts'
import { redisRelease } from '../../base/protocol/redis-version.ts'
import { refusalNamed } from '../../base/protocol/refusals.ts'
import { commands } from './table.ts'

/** `reason` completes "… is not supported, because". */
export type Support = { readonly isOffered: true } | { readonly isOffered: false; readonly reason: string }

/** `name` is written as in INFO commandstats, in any case: `get`, `object|freq`, `json.set`. */
export function supportOf(name: string): Support {
  const refusal = refusalNamed(name)
  if (refusal === undefined && commandNamed(commands, name) !== undefined) return { isOffered: true }
  return { isOffered: false, reason: refusal?.reason ?? `it is no command of ${redisRelease}` }
}
