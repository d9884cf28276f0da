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

const ownWriteText =
  'The function of update cannot write to its key, because its result would replace that. Return the new value, or call decide.'
const replacedWriteText =
  'The operations of decide would replace what its function has written to the same key, and are refused. Return all writes as operations.'

function runWatched<Value, Result>(update: RunningUpdate, run: (value: Value) => Result, value: Value): Result {
  runningUpdates.push(update)
  try {
    return run(value)
  } finally {
    runningUpdates.pop()
  }
}

const refusing = (scope: unknown, keys: RunningUpdate['keys'], invalid: Invalid, text: string): RunningUpdate => ({
  scope,
  keys,
  onWrite() {
    throw invalid(text)
  }
})

/**
 * Returns what the function of `decide` returns, unless a part of that, or a write of the function, would be lost.
 * `scope` owns the keys, and `checkOperation` calls `checkNotUpdating` for an operation.
 */
export function runDecider<Operation, Decided extends { readonly operations?: readonly Operation[] | undefined }>(
  { scope, keys }: Omit<RunningUpdate, 'onWrite'>,
  decide: () => Decided,
  checkOperation: (operation: Operation) => void,
  invalid: Invalid
): Decided {
  const written: RunningUpdate['keys'][number][] = []
  const decided = runWatched({ scope, keys, onWrite: (key) => written.push(key) }, decide, undefined)
  refusePromise(decided, invalid, asyncDecideText)
  if (
    faultIn(decided, decidedNames) !== undefined ||
    !(decided.operations === undefined || Array.isArray(decided.operations))
  )
    throw invalid(
      'The function of decide must return { operations, result }, and no other field. No operation was written.'
    )
  if (written.length > 0)
    for (const operation of decided.operations ?? [])
      runWatched(refusing(scope, written, invalid, replacedWriteText), checkOperation, operation)
  return decided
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
  const result = runWatched(refusing(scope, [key], invalid, ownWriteText), change, value)
  refusePromise(result, invalid, asyncUpdateText)
  return result
}

/** Whether an entry passes, given what the `filter` of a query has returned for it. */
export function passes(verdict: unknown, invalid: Invalid): boolean {
  if (typeof verdict === 'boolean') return verdict
  refusePromise(verdict, invalid, asyncFilterText)
  return Boolean(verdict)
}
