// The options of single calls: their encodings, and the names that each kind of call takes.
import {
  type OperationParameters,
  type Parameter,
  parameter,
  rangeNames,
  type Selected,
  warnOfOption
} from '../../lib/internal/base.ts'
import type { KeyEncoding, KeyOf, ValueEncoding, ValueOf } from './encoding.ts'
import { invalid } from './errors.ts'

/** The encodings of one call or operation. Default: those of the client. */
export interface CallEncodings<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding> {
  readonly keyEncoding?: K
  readonly valueEncoding?: V
}

/** The type of the keys of a call; `Otherwise` if it names no encoding. */
export type KeyIn<K extends KeyEncoding, Otherwise> = [KeyEncoding] extends [K] ? Otherwise : KeyOf<K>
/** The type of the values of a call; `Otherwise` if it names no encoding. */
export type ValueIn<V extends ValueEncoding, Otherwise> = [ValueEncoding] extends [V] ? Otherwise : ValueOf<V>

/** @internal */
export type Encodings = Required<CallEncodings>

/** @internal */
export const encodingNames: Readonly<Record<keyof Encodings, readonly unknown[]>> = {
  keyEncoding: ['utf8', 'buffer'],
  valueEncoding: ['utf8', 'json', 'buffer']
}

/** @internal */
export function encodingsOf(given: CallEncodings | undefined, otherwise: Encodings): Encodings {
  if (given?.keyEncoding === undefined && given?.valueEncoding === undefined) return otherwise
  return {
    keyEncoding: supported('keyEncoding', given.keyEncoding) ?? otherwise.keyEncoding,
    valueEncoding: supported('valueEncoding', given.valueEncoding) ?? otherwise.valueEncoding
  }
}

function supported<Asked>(option: keyof Encodings, asked: Asked): Asked | undefined {
  const names = encodingNames[option]
  if (asked === undefined || names.includes(asked)) return asked
  warnOfOption('the client', option, () => `a ${option} that is not one of '${names.join("', '")}'`)
  return undefined
}

const encodings = Object.keys(encodingNames)
const expiry = ['ttl', 'expiresAt']

/** @internal */
export const batchOptions: readonly string[] = ['sync', 'timeoutMs', 'signal']
/** @internal */
export const writeOptions: readonly string[] = [...batchOptions, ...encodings]
/** @internal */
export const putOptions: readonly string[] = [...expiry, ...writeOptions]

const lookup = [...encodings, 'timeoutMs', 'signal']
const iteration = [...rangeNames, 'limit', 'reverse', 'collections', ...lookup]

const deleting = (call: string, names: readonly string[], of: Selected = 'keys'): Parameter =>
  parameter(call, names, { of, invalid })

/** What the calls take where they select entries. @internal */
export const ofClient = {
  get: parameter('a read of keys of the client', lookup),
  iterator: parameter('an iterator of the client', iteration),
  first: parameter('first of the client', [...rangeNames, ...lookup]),
  last: parameter('last of the client', [...rangeNames, ...lookup]),
  count: parameter('count of the client', [...iteration, 'where', 'range', 'filter', 'orderBy', 'nearest']),
  changes: parameter('changes of the client', [...rangeNames, 'since', 'follow', 'collections', ...lookup]),
  del: deleting('del of the client', writeOptions),
  delIf: deleting('delIf of the client', writeOptions),
  batch: deleting('batch of the client', batchOptions),
  range: deleting('the range of deleteRange', [...rangeNames, 'keyEncoding'], 'range'),
  deleteRange: deleting('deleteRange of the client', writeOptions, 'options'),
  clear: deleting('clear of the client', [...rangeNames, 'limit', 'reverse', ...writeOptions], 'all'),
  clearOptions: deleting('the second argument of clear', ['limit', 'reverse', ...writeOptions], 'options')
} as const

/** @internal */
export const ofOperation: OperationParameters = {
  put: parameter("the operation 'put' of a batch", [...expiry, ...encodings]),
  del: deleting("the operation 'del' of a batch", encodings),
  deleteRange: deleting("the operation 'deleteRange' of a batch", encodings),
  range: ofClient.range
}
