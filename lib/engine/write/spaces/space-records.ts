// Writes and reads the entries of the system space that describe spaces. spaces.ts specifies them.

import { VarveError } from '../../../base/errors.ts'
import type { Batch } from '../../../bytes/batch.ts'
import type { TableFile } from '../../tree/version.ts'

export const systemSpace = 0
export const defaultSpaceId = 1
export const firstNamedId = defaultSpaceId + 1
/** A database that follows a writer uses ids from here on for the spaces that the writer has not created yet. */
export const firstProvisionalId = 2 ** 30
export const rootKey = 'spaces'
export const namePrefix = 'space:'
const formatVersion = 1

export const droppedKey = (name: string, id: number): string => `dropped:${id}:${name}`

export function putName(batch: Batch, name: string, id: number, nextId: number): void {
  batch.put(systemSpace, `${namePrefix}${name}`, JSON.stringify({ id }))
  putNextId(batch, nextId)
}

export function putNextId(batch: Batch, nextId: number): void {
  batch.put(systemSpace, rootKey, JSON.stringify({ formatVersion, nextId }))
}

export function nameAndId([key, value]: readonly [unknown, unknown]): [name: string, id: number] {
  const name = (key as string).slice(namePrefix.length)
  const { id } = (value ?? {}) as { readonly id?: unknown }
  if (!isId(id)) throw damaged(`space:${name}`, value)
  return [name, id]
}

function isId(id: unknown): id is number {
  return Number.isSafeInteger(id) && (id as number) > defaultSpaceId
}

// Whether the table may contain entries of named spaces. If a repair has lost the names, a reused id would show the
// entries of an older space.
export function reachesNamedSpaces({ keyLast, boundIsRangeEnd }: TableFile): boolean {
  const first = keyLast[0] ?? 0
  // If all of the default space was deleted, the table ends with the exclusive end of that space, which is not a key.
  const isEnd = boundIsRangeEnd && keyLast.length === 1 && first === defaultSpaceId + 1
  return first > defaultSpaceId && !isEnd
}

export function nextIdOf(root: unknown): number {
  const { formatVersion: found, nextId } = (root ?? {}) as {
    readonly formatVersion?: unknown
    readonly nextId?: unknown
  }
  if (typeof found === 'number' && found > formatVersion) {
    throw new VarveError(
      'VARVE_UNSUPPORTED',
      `The names of spaces have format ${found}; this version of varve reads format ${formatVersion}. Use a later one.`
    )
  }
  if (found !== formatVersion || !isId(nextId)) throw damaged(rootKey, root)
  return nextId
}

export function damaged(key: string, value: unknown): VarveError {
  return new VarveError(
    'VARVE_CORRUPTION',
    `The entry '${key}' of the system space is not valid: ${JSON.stringify(value)}.`
  )
}
