// The head of a collection: the entry under its key. Numbers are big-endian.
//
//   packed   type u8 · flags u8 · size u32 · content
//   large    type u8 · flags u8 · size u32 · id (12 bytes) · next number of a page u48 · content
//
// A packed collection has all its members in the content. A large one keeps them in subkeys (subkeys.ts).
import { VarveError } from '../../base/errors.ts'
import type { Entry } from '../../base/source.ts'
import { shownKey } from '../../bytes/explained.ts'
import { numberBytes, uint32At } from './items.ts'
import { viewOf } from './memory.ts'

/** Stored heads contain the position in this list plus one. */
export const collectionTypes = ['hash', 'list', 'set', 'sortedSet', 'stream'] as const
export type CollectionType = (typeof collectionTypes)[number]

/**
 * The type of a string that is stored in pages (bitmaps/pages.ts). The engine knows it too
 * (native/core/entry/format.h).
 */
export const pagedType = 6

export const headFlags = {
  large: 1,
  /** Redis would keep it as a listpack or an intset. */
  compact: 2,
  /** It is a hash in which fields expire (field-expiry/trailer.ts). */
  expiring: 4
} as const

export const idBytes = 12
export const sizeAt = 2
export const idAt = 6
export const nextPageAt = idAt + idBytes
export const packedHeaderBytes = idAt
export const largeHeaderBytes = nextPageAt + numberBytes

export const sizeMax = 2 ** 32 - 1
/** The limit for the fields of hashes, and for the members of sets and sorted sets. */
export const memberBytesMax = 512 * 2 ** 20

/** The latest expiry time of a field, as in Redis. It is in the year 4199. */
export const fieldExpiryMax: number = 2 ** 46 - 1

export const isLarge = (head: Uint8Array): boolean => ((head[1] as number) & headFlags.large) !== 0

export const hasFieldExpiry = (head: Uint8Array): boolean =>
  head[0] === 1 && ((head[1] as number) & headFlags.expiring) !== 0

/** The number of elements. */
export const sizeOf = (head: Buffer): number => uint32At(head, sizeAt)

export const idOf = (head: Buffer): Buffer | undefined => (isLarge(head) ? viewOf(head, idAt, nextPageAt) : undefined)

/** Whether it is the head of a paged string. REQUIRES: the entry was read with its value. */
export const isPaged = ({
  value,
  isTyped
}: {
  readonly value: Uint8Array
  readonly isTyped?: true | undefined
}): boolean => isTyped === true && value[0] === pagedType && value.length === largeHeaderBytes && isLarge(value)

/** Undefined for a paged string, and if this version cannot read the head. */
export const knownTypeOf = (head: Uint8Array): CollectionType | undefined =>
  head.length >= (isLarge(head) ? largeHeaderBytes : packedHeaderBytes)
    ? collectionTypes[(head[0] as number) - 1]
    : undefined

/** REQUIRES: the entry was read with its value. */
export function typeOf({ value, isTyped }: Pick<Entry, 'value' | 'isTyped'>): CollectionType | 'string' {
  if (isTyped !== true) return 'string'
  const type = knownTypeOf(value)
  if (type !== undefined) return type
  if (isPaged({ value, isTyped })) return 'string'
  throw new VarveError('VARVE_UNSUPPORTED', `A collection has the unknown type ${value[0]}. Use a later varve.`)
}

export const typeNames = {
  string: 'string',
  hash: 'hash',
  list: 'list',
  set: 'set',
  sortedSet: 'sorted set',
  stream: 'stream'
} as const

export function wrongType(key: Uint8Array, entry: Entry, wanted: CollectionType | 'string'): VarveError {
  const found = typeOf(entry)
  const call = found === 'string' ? 'get(key)' : `${found}(key)`
  return new VarveError(
    'VARVE_WRONG_TYPE',
    `The key ${shownKey(key)} holds a ${typeNames[found]}, not a ${typeNames[wanted]}. Use ${call}, or delete the key.`
  )
}

const damagedSubject = 'The collection at the key'

/** Whether the error is one of `damaged`, and not that of a damaged file. */
export const isDamagedCollection = (error: unknown): boolean =>
  error instanceof VarveError && error.message.startsWith(damagedSubject)

export const damaged = (key: Uint8Array, fault: string): VarveError =>
  new VarveError(
    'VARVE_CORRUPTION',
    `${damagedSubject} ${shownKey(key)} is damaged: ${fault}. Restore a backup, run varve repair, or delete the key.`
  )
