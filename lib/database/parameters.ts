// What the calls of spaces and transactions take where they select entries (base/selection.ts).

import { invalid } from '../base/errors.ts'
import { type OperationParameters, type Parameter, parameter, rangeNames, type Selected } from '../base/selection.ts'
import { batchOptions, encodingOptions, entryOptions, writeOptions } from './space-options.ts'

const lookup = ['snapshot', ...encodingOptions]
const scan = [...rangeNames, 'limit', 'reverse', ...encodingOptions, 'keys', 'values', 'collections']
const iteration = [...scan, 'snapshot', 'signal', 'fillCache']
const count = [...rangeNames, 'where', 'range', 'filter', 'orderBy', 'nearest', 'collections', ...encodingOptions]

const deleting = (call: string, names: readonly string[], of: Selected = 'keys'): Parameter =>
  parameter(call, names, { of, invalid })

/** @internal */
export const ofSpace = {
  get: parameter('a read of keys', lookup),
  iterator: parameter('iterator', iteration),
  keys: parameter('keys', iteration),
  values: parameter('values', iteration),
  first: parameter('first', [...rangeNames, ...lookup]),
  last: parameter('last', [...rangeNames, ...lookup]),
  count: parameter('count', [...count, 'snapshot', 'signal']),
  estimateCount: parameter('estimateCount', [...rangeNames, 'collections']),
  approximateSize: parameter('approximateSize', rangeNames),
  compact: parameter('compact', rangeNames),
  del: deleting('del', writeOptions),
  delSync: deleting('delSync', writeOptions),
  delIf: deleting('delIf', writeOptions),
  batch: deleting('batch', batchOptions),
  batchSync: deleting('batchSync', batchOptions),
  range: deleting('the range of deleteRange', [...rangeNames, 'keyEncoding'], 'range'),
  deleteRange: deleting('deleteRange', writeOptions, 'options'),
  clear: deleting('clear', [...rangeNames, 'limit', 'reverse', ...writeOptions], 'all'),
  dropSpace: deleting('dropSpace', batchOptions)
} as const

/** @internal */
export const ofTransaction = {
  get: parameter('a read of keys in a transaction', encodingOptions),
  iterator: parameter('an iterator of a transaction', scan),
  count: parameter('count of a transaction', [...count, 'signal']),
  del: deleting('del of a transaction', encodingOptions),
  deleteRange: deleting('deleteRange of a transaction', encodingOptions, 'options')
} as const

/** @internal */
export const ofOperation: OperationParameters = {
  put: parameter("the operation 'put' of a batch", ['space', ...entryOptions]),
  del: deleting("the operation 'del' of a batch", ['space', ...encodingOptions]),
  deleteRange: deleting("the operation 'deleteRange' of a batch", ['space', ...encodingOptions]),
  range: ofSpace.range
}
