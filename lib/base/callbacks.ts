// Checks the results of the synchronous functions that programs pass to the library and the client.

import { noop } from './empty.ts'
import { fieldsOf } from './fields.ts'
import { warnOfIgnored, warnOfOption } from './known-options.ts'

const isPromise = (value: unknown): value is PromiseLike<unknown> => typeof fieldsOf(value)['then'] === 'function'

const isOperation = (value: unknown): boolean =>
  Array.isArray(value) ? value.some(isOperation) : fieldsOf(value)['type'] !== undefined

const decidedNames = ['operations', 'result']

/** Returns what the function of `decide` has returned, unless operations in it would be lost. */
export function checkedDecision<Decided>(decided: Decided, invalid: (message: string) => Error): Decided {
  if (isPromise(decided)) {
    // The error below is the outcome of the call.
    decided.then(undefined, noop)
    throw invalid(
      'The function of decide has returned a promise, and nothing was written. Remove async, and await other calls before decide.'
    )
  }
  if (decided === undefined || decided === null || (Array.isArray(decided) && decided.some(isOperation)))
    throw invalid('The function of decide must return { operations, result }. Nothing was written.')
  if (Array.isArray(decided) && decided.length > 0)
    warnOfOption('decide', ' result', () => 'the array that its function returns. Return { result }')
  else if (typeof decided === 'object') warnOfIgnored('decide', decided, decidedNames)
  else warnOfOption('decide', ' result', () => `the ${typeof decided} that its function returns. Return { result }`)
  return decided
}

/** Throws unless `update` was given a function. */
export function checkUpdater(change: unknown, invalid: (message: string) => Error): void {
  if (typeof change !== 'function')
    throw invalid('update takes a key and a function that returns the new value. To store a value as it is, call put.')
}

/** Returns what the function of `update` has returned, unless that is a promise. */
export function checkedUpdate<Value>(value: Value, invalid: (message: string) => Error): Value {
  if (!isPromise(value)) return value
  // The error below is the outcome of the call.
  value.then(undefined, noop)
  throw invalid(
    'The function of update has returned a promise, and nothing was written. Remove async, and await other calls before update.'
  )
}

/** Whether an entry passes, given what the `filter` of a query has returned for it. */
export function passes(verdict: unknown): boolean {
  if (verdict !== true && isPromise(verdict))
    warnOfOption('a query', 'filter', () => 'a filter that returns a promise, so every entry passes. Remove async')
  return Boolean(verdict)
}
