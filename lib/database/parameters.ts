// The options that the calls of spaces and transactions take (base/arguments.ts).

import { advice, type OperationParameters, type Parameter } from '../base/arguments.ts'
import { isOptions, withInherited } from '../base/known-options.ts'
import { rangeNames } from '../base/selection.ts'
import { batchOptions, encodingOptions, entryOptions, putOptions, writeOptions } from './space-options.ts'

const lookup = ['snapshot', ...encodingOptions]
const scan = [...rangeNames, 'limit', 'reverse', ...encodingOptions, 'keys', 'values', 'collections']
const iteration = [...scan, 'snapshot', 'signal', 'fillCache']
const oneEntry = [...rangeNames, ...lookup, 'signal', 'fillCache']
const count = [
  ...rangeNames,
  'where',
  'range',
  'filter',
  'orderBy',
  'nearest',
  'collections',
  'reverse',
  ...encodingOptions
]

const ofRange = (call: string, names: readonly string[]): Parameter => ({
  call,
  names,
  advice: advice.read,
  isFirst: true
})
const ofDeletion = (call: string, names: readonly string[]): Parameter => ({
  call,
  names,
  advice: advice.deletion,
  deletesRange: true
})

/** @internal */
export const ofSpace = {
  get: { call: 'A read of keys', names: lookup, takesIndex: true },
  getInto: { call: 'getInto', names: lookup },
  iterator: ofRange('iterator', iteration),
  keys: ofRange('keys', iteration),
  values: ofRange('values', iteration),
  first: ofRange('first', oneEntry),
  last: ofRange('last', oneEntry),
  count: ofRange('count', [...count, 'snapshot', 'signal']),
  estimateCount: ofRange('estimateCount', [...rangeNames, 'collections']),
  approximateSize: ofRange('approximateSize', rangeNames),
  compact: ofRange('compact', rangeNames),
  put: { call: 'put', names: putOptions, advice: advice.put },
  putSync: { call: 'putSync', names: putOptions, advice: advice.put },
  putIf: { call: 'putIf', names: putOptions },
  increment: { call: 'increment', names: putOptions },
  update: { call: 'update', names: putOptions },
  touch: { call: 'touch', names: putOptions },
  persist: { call: 'persist', names: writeOptions, takesIndex: true },
  decide: { call: 'decide', names: batchOptions },
  del: { call: 'del', names: writeOptions, advice: advice.del, takesIndex: true },
  delSync: { call: 'delSync', names: writeOptions, advice: advice.del, takesIndex: true },
  delIf: { call: 'delIf', names: writeOptions },
  batch: { call: 'batch', names: batchOptions, advice: advice.batch, takesIndex: true },
  batchSync: { call: 'batchSync', names: batchOptions, advice: advice.batch, takesIndex: true },
  range: { ...ofDeletion('The range of deleteRange', [...rangeNames, 'keyEncoding']), isFirst: true },
  deleteRange: ofDeletion('deleteRange', writeOptions),
  clear: { ...ofDeletion('clear', [...rangeNames, 'limit', 'reverse', ...writeOptions]), isFirst: true },
  dropIndex: { call: 'dropIndex', names: [], takesIndex: true }
} as const

/** @internal */
export const ofDatabase = {
  space: {
    call: 'space',
    names: [...encodingOptions, 'compression', 'maxBytes'],
    advice: 'An expiry is an option of each put. Encryption and durability are options of open.',
    takesIndex: true
  },
  dropSpace: { call: 'dropSpace', names: batchOptions, takesIndex: true },
  transaction: { call: 'transaction', names: ['retries', 'sync'], takesIndex: true }
} as const

/** @internal */
export const ofTransaction = {
  get: { call: 'A read of keys in a transaction', names: encodingOptions, takesIndex: true },
  iterator: ofRange('An iterator of a transaction', scan),
  count: ofRange('count of a transaction', [...count, 'signal']),
  put: { call: 'put of a transaction', names: entryOptions },
  increment: { call: 'increment of a transaction', names: entryOptions },
  update: { call: 'update of a transaction', names: entryOptions },
  touch: { call: 'touch of a transaction', names: entryOptions },
  persist: { call: 'persist of a transaction', names: encodingOptions, takesIndex: true },
  del: { call: 'del of a transaction', names: encodingOptions, takesIndex: true },
  deleteRange: ofDeletion('deleteRange of a transaction', encodingOptions),
  index: { call: 'index of a transaction', names: [], advice: 'Declare an index on its space.', takesIndex: true },
  space: { call: 'space of a transaction', names: [], advice: 'Pass the options to db.space.', takesIndex: true }
} as const

/** @internal */
export const ofOperation: OperationParameters = {
  put: { call: "The operation 'put' of a batch", names: ['space', ...entryOptions] },
  del: { call: "The operation 'del' of a batch", names: ['space', ...encodingOptions] },
  deleteRange: ofDeletion("The operation 'deleteRange' of a batch", ['space', ...encodingOptions]),
  range: ofSpace.range
}

/**
 * `count` takes the query of `page`, also one without conditions, and counts all its pages. Options with a bound are no
 * such query.
 * @internal
 */
export function withoutPaging(options: unknown): unknown {
  if (!isOptions(options) || rangeNames.some((name) => name in options)) return options
  if ((options['limit'] ?? options['cursor']) === undefined) return options
  const { limit, cursor, ...others } = withInherited(options)
  return others
}
