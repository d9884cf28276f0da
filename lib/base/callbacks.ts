// Runs the synchronous functions that programs pass to the library and the client, and checks their results.

import { asyncFilterText, type Invalid } from './arguments.ts'
import { noop } from './empty.ts'
import { fieldsOf } from './fields.ts'
import { faultIn } from './known-options.ts'
import { type RunningUpdate, runningUpdates } from './running-updates.ts'

const isPromise = (value: unknown): value is PromiseLike<unknown> => typeof fieldsOf(value)['then'] === 'function'

function refusePromise(value: unknown, invalid: Invalid, text: string): void {
  if (!isPromise(value)) return
  // The error below is the outcome of the call.
  value.then(undefined, noop)
  throw invalid(text)
}

const asyncText = (call: string): string =>
  `The function of ${call} has returned a promise, and nothing was written. Remove async, and await other calls before ${call}.`
const asyncDecideText = asyncText('decide')
const asyncUpdateText = asyncText('update')

const decidedNames = ['operations', 'result']

/** Returns what the function of `decide` returns, unless a part of that would be lost. `scope` owns the keys. */
export function runDecider<Decided extends { readonly operations?: readonly unknown[] }>(
  scope: unknown,
  keys: RunningUpdate['keys'],
  decide: () => Decided,
  invalid: Invalid
): Decided {
  runningUpdates.push({ call: 'decide', scope, keys, invalid })
  try {
    const decided = decide()
    refusePromise(decided, invalid, asyncDecideText)
    if (
      faultIn(decided, decidedNames) !== undefined ||
      !(decided.operations === undefined || Array.isArray(decided.operations))
    )
      throw invalid(
        'The function of decide must return { operations, result }, and no other field. Nothing was written.'
      )
    return decided
  } finally {
    runningUpdates.pop()
  }
}

/** Throws unless `update` was given a function. */
export function checkUpdater(change: unknown, invalid: Invalid): void {
  if (typeof change !== 'function')
    throw invalid('update takes a key and a function that returns the new value. To store a value as it is, call put.')
}

/** Returns what the function of `update` returns for a value, unless that is a promise. `scope` owns the key. */
export function runUpdater<Value, Result>(
  scope: unknown,
  key: string | Uint8Array,
  change: (value: Value) => Result,
  value: Value,
  invalid: Invalid
): Result {
  runningUpdates.push({ call: 'update', scope, keys: [key], invalid })
  try {
    const result = change(value)
    refusePromise(result, invalid, asyncUpdateText)
    return result
  } finally {
    runningUpdates.pop()
  }
}

/** Whether an entry passes, given what the `filter` of a query has returned for it. */
export function passes(verdict: unknown, invalid: Invalid): boolean {
  if (typeof verdict === 'boolean') return verdict
  refusePromise(verdict, invalid, asyncFilterText)
  return Boolean(verdict)
}
