// The types of operations and conditions, and their encoding as arguments of APPLY.

import { checkOperation } from '../../lib/internal/base.ts'
import { refuseSeconds } from '../../lib/internal/client.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { ifWithEpoch } from '../base/protocol/shard-scopes.ts'
import { type CallEncodings, type Encodings, encodingsOf, ofOperation } from './call-options.ts'
import {
  encodeKey,
  encodeValue,
  type Input,
  type KeyEncoding,
  type KeyOf,
  type ValueEncoding,
  type ValueOf
} from './encoding.ts'
import { invalid } from './errors.ts'
import { boundsOf, type RangeOptions, rangeOf } from './ranges.ts'

export interface ExpiryOptions {
  /** Lifetime of the entry in milliseconds, from the moment when the server executes the write. */
  readonly ttl?: number | undefined
  /** Expiry time of the entry, in milliseconds since 1970 or as a Date. */
  readonly expiresAt?: number | Date | undefined
}

export type Operation<Key, Value> =
  | ({ readonly type: 'put'; readonly key: Input<Key>; readonly value: Input<Value> } & ExpiryOptions)
  | { readonly type: 'del'; readonly key: Input<Key> }
  | { readonly type: 'deleteRange'; readonly range: RangeOptions<Key> }

/** The condition of a conditional write: the entry is absent, has this sequence, or has this value. */
export type Condition<Value> =
  | { readonly absent: true }
  | { readonly sequence: number; readonly epoch?: number | undefined }
  | { readonly value: Input<Value> }

type WithValueEncoding<Key, Value> =
  | Operation<Key, Value>
  | { [V in ValueEncoding]: Operation<Key, ValueOf<V>> & { readonly valueEncoding: V } }[ValueEncoding]

/** An operation that may name its own encodings. */
export type EncodedOperation<Key, Value> =
  | WithValueEncoding<Key, Value>
  | { [K in KeyEncoding]: WithValueEncoding<KeyOf<K>, Value> & { readonly keyEncoding: K } }[KeyEncoding]

/** @internal */
export interface Expiry {
  readonly word: 'PX' | 'PXAT'
  readonly ms: number
}

/** `wordsOf` for the operations that a program has passed. @internal */
export const wordsOfBatch = (
  operations: readonly (Operation<unknown, unknown> & CallEncodings)[],
  encodings: Encodings
): RequestArgument[] =>
  operations.flatMap((operation) => {
    checkOperation(operation, ofOperation)
    return wordsOf(operation, encodingsOf(operation, encodings))
  })

/** @internal */
export function wordsOf(operation: Operation<unknown, unknown>, encodings: Encodings): RequestArgument[] {
  const { keyEncoding, valueEncoding } = encodings
  if (operation.type === 'del') return ['DEL', encodeKey(keyEncoding, operation.key)]
  if (operation.type === 'deleteRange') {
    const range = rangeOf(operation.range, encodingsOf(operation.range as CallEncodings, encodings).keyEncoding)
    return range === undefined ? [] : ['DELRANGE', ...boundsOf(range)]
  }
  if (operation.type !== 'put') {
    const { type } = operation as { type: unknown }
    throw invalid(`An operation's type must be 'put', 'del' or 'deleteRange', not ${String(type)}.`)
  }
  const expiry = expiryOf(operation)
  return wordsOfPut(encodeKey(keyEncoding, operation.key), encodeValue(valueEncoding, operation.value), expiry)
}

/** @internal */
export const wordsOfPut = (key: RequestArgument, value: RequestArgument, expiry?: Expiry): RequestArgument[] =>
  expiry === undefined ? ['PUT', key, value] : [`PUT${expiry.word}`, key, value, expiry.ms]

/** @internal */
export function conditionOf(key: unknown, condition: Condition<unknown>, encodings: Encodings): RequestArgument[] {
  const { epoch, ...given } = (typeof condition === 'object' && condition !== null ? condition : {}) as Record<
    string,
    unknown
  >
  const keyed = encodeKey(encodings.keyEncoding, key)
  const { sequence } = given as { sequence?: unknown }
  if (Object.keys(given).length === 1) {
    if (given['absent'] === true) return ['IF', keyed, 0]
    if (typeof sequence === 'number' && Number.isSafeInteger(sequence) && sequence > 0) {
      if (epoch === undefined) return ['epoch' in condition ? ifWithEpoch : 'IF', keyed, sequence]
      if (Number.isSafeInteger(epoch)) return ['EPOCH', epoch as number, 'IF', keyed, sequence]
    }
    if ('value' in given) return ['IFVALUE', keyed, encodeValue(encodings.valueEncoding, given['value'])]
  }
  throw invalid('A condition is { absent: true }, { sequence } or { value }.')
}

/**
 * The expiry as an option of SET and APPLY; undefined if the entry does not expire.
 * @internal
 */
export function expiryOf({ ttl, expiresAt }: ExpiryOptions): Expiry | undefined {
  if (ttl !== undefined && expiresAt !== undefined) throw invalid('Give either ttl or expiresAt, not both.')
  if (expiresAt !== undefined) {
    const ms = Math.floor(expiresAt instanceof Date ? expiresAt.getTime() : expiresAt)
    refuseSeconds(ms, Date.now())
    if (Number.isSafeInteger(ms) && ms >= 1 && ms <= timeMsMax) return { word: 'PXAT', ms }
    throw invalid(`expiresAt must be a time in milliseconds since 1970 or a Date, not ${String(expiresAt)}.`)
  }
  if (ttl === undefined || ttl === Number.POSITIVE_INFINITY) return undefined
  const ms = Math.ceil(ttl)
  if (Number.isSafeInteger(ms) && ms >= 1 && ms <= spanMsMax) return { word: 'PX', ms }
  throw invalid(`ttl must be a number of milliseconds above 0, not ${String(ttl)}.`)
}

const timeMsMax = 8.64e15 / 2
const spanMsMax = timeMsMax / 2
