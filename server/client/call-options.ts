// The options of single calls: their encodings, and the names that each kind of write takes.
import { type OperationOptions, rangeNames, warnOfOption } from '../../lib/internal/base.ts'
import type { KeyEncoding, KeyOf, ValueEncoding, ValueOf } from './encoding.ts'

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
/** @internal */
export const clearOptions: readonly string[] = [...rangeNames, 'limit', 'reverse', ...writeOptions]
/** @internal */
export const operationOptions: OperationOptions = {
  put: [...expiry, ...encodings],
  del: encodings,
  deleteRange: encodings
}
