// What the reads of the view of keys share: their context, and the summary of a key.

import type { Entry, Source, Steps } from '../../../../lib/internal/base.ts'
import {
  type CollectionStore,
  fetched,
  keyExpiryOf,
  StoredHash,
  sizeOf,
  trailerOf,
  typeOf
} from '../../../../lib/internal/collections.ts'
import { type Glob, globOf } from '../../../base/protocol/glob.ts'
import { type RedisType, redisNameOf } from '../../../base/protocol/type-names.ts'
import { trueTime } from '../../../core/store/true-times.ts'
import { HttpError } from '../../answer.ts'
import type { Fields } from '../request.ts'
import type { Rights } from './key-spaces.ts'

export interface Reading {
  readonly source: Source
  readonly space: number
  /** The collections of the space. It also counts the work of a slice. */
  readonly store: CollectionStore
  readonly rights: Rights
}

export type Read<Result> = (reading: Reading, fields: Fields) => Steps<Result>

export type KeyType = RedisType | 'string'

export interface Summary {
  readonly type: KeyType
  /** The bytes of a string, or the elements of a collection. */
  readonly size: number | undefined
  readonly expiresAt: number | undefined
}

const sizeCommands = { string: 'STRLEN', hash: 'HLEN', list: 'LLEN', set: 'SCARD', zset: 'ZCARD', stream: 'XLEN' }

export const keyTypeOf = (entry: Entry): KeyType => redisNameOf(typeOf(entry))

/** It leaves out what the visitor could not ask for with commands. REQUIRES: the entry was read with its value. */
export function* summaryOf(
  { store, rights }: Pick<Reading, 'store' | 'rights'>,
  key: Buffer,
  entry: Entry
): Steps<Summary> {
  const type = keyTypeOf(entry)
  let size = entry.isTyped === true ? sizeOf(entry.value) : entry.value.length
  // The head also counts the fields that have expired.
  if (trailerOf(entry) !== undefined) size = yield* fetched(store, () => new StoredHash(store, key, entry).size)
  return {
    type,
    size: rights.mayRun(sizeCommands[type]) ? size : undefined,
    expiresAt:
      rights.mayRun('PTTL') || rights.mayRun('PEXPIRETIME')
        ? yield* fetched(store, () => trueTime(store, keyExpiryOf(entry), 'key'))
        : undefined
  }
}

const patternBytesMax = 256

export function patternOf(bytes: Buffer): Glob | undefined {
  if (bytes.length > patternBytesMax) throw new HttpError(400, `A pattern has at most ${patternBytesMax} bytes.`)
  return bytes.length === 0 ? undefined : globOf(bytes)
}
