// The options of single calls: their encodings, and the names that each kind of call takes.
import { advice, type OperationParameters, type Parameter, rangeNames } from '../../lib/internal/base.ts'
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
export type Encodings = { readonly keyEncoding: KeyEncoding; readonly valueEncoding: ValueEncoding }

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
  throw invalid(`The ${option} of the client must be one of '${names.join("', '")}'.`)
}

const encodings = Object.keys(encodingNames)
const expiry = ['ttl', 'expiresAt']

const callNames = ['timeoutMs', 'signal']
const batchNames = ['sync', ...callNames]
const writeNames = [...batchNames, ...encodings]
const putNames = [...expiry, ...writeNames]
const lookup = [...encodings, ...callNames]
const iteration = [...rangeNames, 'limit', 'reverse', 'collections', ...lookup]

const of = (call: string, names: readonly string[], rest: Partial<Parameter> = {}): Parameter => ({
  call,
  names,
  invalid,
  ...rest
})
const reading = { advice: advice.read, isFirst: true }
const deleting = { advice: advice.deletion, deletesRange: true }
const deletedRange = { ...deleting, isFirst: true }
const takesIndex = true

/** The options that each call takes. @internal */
export const ofClient = {
  get: of('A read of keys', lookup, { takesIndex }),
  iterator: of('An iterator', iteration, reading),
  first: of('first', [...rangeNames, ...lookup], reading),
  last: of('last', [...rangeNames, ...lookup], reading),
  count: of('count', [...iteration, 'where', 'range', 'filter', 'orderBy', 'nearest'], reading),
  changes: of('changes', [...rangeNames, 'since', 'follow', 'collections', ...lookup], { isFirst: true }),
  put: of('put', putNames, { advice: advice.put }),
  putIf: of('putIf', putNames),
  increment: of('increment', putNames),
  update: of('update', putNames),
  touch: of('touch', putNames),
  persist: of('persist', writeNames, { takesIndex }),
  decide: of('decide', batchNames),
  del: of('del', writeNames, { advice: advice.del, takesIndex }),
  delIf: of('delIf', writeNames),
  batch: of('batch', batchNames, { advice: advice.batch, takesIndex }),
  range: of('The range of deleteRange', [...rangeNames, 'keyEncoding'], deletedRange),
  deleteRange: of('deleteRange', writeNames, deleting),
  clear: of('clear', [...rangeNames, 'limit', 'reverse', ...writeNames], deletedRange),
  clearOptions: of('The second argument of clear', ['limit', 'reverse', ...writeNames], deleting),
  call: of('call', callNames, { advice: "Pass a command as one array, as in call(['GET', key]).", takesIndex }),
  dropIndex: of('dropIndex', callNames, { takesIndex }),
  indexes: of('indexes', callNames),
  ping: of('ping', callNames),
  status: of('status', callNames)
} as const

/** @internal */
export const ofOperation: OperationParameters = {
  put: of("The operation 'put' of a batch", [...expiry, ...encodings]),
  del: of("The operation 'del' of a batch", encodings),
  deleteRange: of("The operation 'deleteRange' of a batch", encodings, deleting),
  range: ofClient.range
}
