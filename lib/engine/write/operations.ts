// The types of the operations of a batch. Keys and values are checked against the target space and the encodings of
// each operation.

import type { carried, KeyEncoding, KeyOf, ValueEncoding, ValueOf } from '../../bytes/encodings.ts'
import type { Input, RangeKey } from '../../bytes/input.ts'
import type { RangeOptions } from '../read/bounds.ts'
import type { ExpiryOptions } from './expiry.ts'

/** A Space or Database, with the types of its keys and values. */
export interface InSpace<Key, Value> {
  readonly name: string
  readonly [carried]: readonly [Key, Value]
}

interface Destination {
  /** Default: the space on which `batch` is called. */
  readonly space?: InSpace<unknown, unknown> | undefined
  /** Default: the encodings of the target space. */
  readonly keyEncoding?: KeyEncoding | undefined
  readonly valueEncoding?: ValueEncoding | undefined
}

export interface AnyPut extends Destination, ExpiryOptions {
  readonly type: 'put'
  readonly key: unknown
  readonly value: unknown
}

export interface AnyDel extends Destination {
  readonly type: 'del'
  readonly key: unknown
}

export interface AnyDeleteRange extends Destination {
  readonly type: 'deleteRange'
  readonly range: RangeOptions<unknown>
}

/** An operation of a batch, in any space and with any encodings. */
export type AnyOperation = AnyPut | AnyDel | AnyDeleteRange

/** A put or delete of one key in the space on which `batch` is called. */
export type KeyOperation<Key, Value> =
  | ({ readonly type: 'put'; readonly key: Input<Key>; readonly value: Input<Value> } & ExpiryOptions)
  | { readonly type: 'del'; readonly key: Input<Key> }

/** An operation in the space on which `batch` is called. */
export type BatchOperation<Key, Value> =
  KeyOperation<Key, Value> | { readonly type: 'deleteRange'; readonly range: RangeOptions<RangeKey<Key>> }

type AskedKey<Operation> = Operation extends { readonly keyEncoding: infer Asked extends KeyEncoding } ? Asked : never
type AskedValue<Operation> = Operation extends { readonly valueEncoding: infer Asked extends ValueEncoding }
  ? Asked
  : never

type CheckedIn<Operation, Key, Value> = Operation extends { readonly type: 'del' }
  ? Destination & { readonly type: 'del'; readonly key: Input<KeyOf<AskedKey<Operation>, Key>> }
  : Operation extends { readonly type: 'deleteRange' }
    ? Destination & {
        readonly type: 'deleteRange'
        readonly range: RangeOptions<RangeKey<KeyOf<AskedKey<Operation>, Key>>>
      }
    : Destination &
        ExpiryOptions & {
          readonly type: 'put' | 'del'
          readonly key: Input<KeyOf<AskedKey<Operation>, Key>>
          readonly value: Input<ValueOf<AskedValue<Operation>, Value>>
        }

type Checked<Operation, Key, Value> = Operation extends { readonly space: InSpace<infer ItsKey, infer ItsValue> }
  ? CheckedIn<Operation, ItsKey, ItsValue>
  : CheckedIn<Operation, Key, Value>

/** The operations, each checked against its target space. */
export type CheckedOperations<Operations extends readonly AnyOperation[], Key, Value> = Operations & {
  readonly [Index in keyof Operations]: Checked<Operations[Index], Key, Value>
}
