// The two ways to run an operation (operations.ts). `runAtOnce` is synchronous, and gives up if the operation needs the
// disk or too much time. `runInSlices` waits for the disk, and lets the event loop continue. A slice is the work
// between two yields of the operation's generator.

import { assert } from '../../base/assert.ts'
import { checkHeap } from '../../base/heap.ts'
import { CacheMiss, type Steps } from '../../base/source.ts'
import { runSteps, type StepResult } from '../../base/steps.ts'
import type { Turn } from '../../engine/read/turn.ts'
import { isSteps } from './operations.ts'
import type { LocalStore } from './store.ts'

/** The operation is too long for one turn of the event loop. */
export const tooLong: unique symbol = Symbol('too long')

/** Together about a millisecond: these slices (store.ts) are shorter than those of a server. */
export const slicesAtOnceMax = 4
/** The cost of a slice in point reads. */
const sliceWeight = 150

/**
 * Returns the answer, a CacheMiss, or `tooLong` after `slicesMax` slices. Unless it returns the answer, its writes are
 * rolled back. `mayBlock`: the store reads the disk synchronously.
 */
export function runAtOnce(store: LocalStore, begin: () => unknown, slicesMax: number, mayBlock = false): unknown {
  const savepoint = store.workspace.savepoint()
  try {
    const steps = begin()
    if (!isSteps(steps)) return steps
    for (let slices = 1, step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value
      assert(!(step.value instanceof Promise), 'an operation on a collection may wait only for a CacheMiss')
      // A workspace also uses a CacheMiss to pause while it sorts many keys. With `mayBlock` there is no other cause,
      // so the operation can continue.
      if (step.value instanceof CacheMiss && !mayBlock) throw step.value
      if (++slices > slicesMax) throw tooLong
      store.units = 0
    }
  } catch (error) {
    store.workspace.rollback(savepoint)
    if (error instanceof CacheMiss || error === tooLong) return error
    throw error
  }
}

/**
 * An error rolls the writes back. REQUIRES: the workspace reads from a snapshot, because other writes go on meanwhile.
 */
export async function runInSlices(store: LocalStore, turn: Turn, begin: () => unknown): Promise<unknown> {
  const savepoint = store.workspace.savepoint()
  for (;;) {
    try {
      const outcome = begin()
      return isSteps(outcome) ? await finish(store, turn, outcome) : outcome
    } catch (error) {
      store.workspace.rollback(savepoint)
      if (!(error instanceof CacheMiss)) throw error
      await error.fetch()
    }
  }
}

/** `runSteps` for the steps of a store. */
export function finish<Result>(
  store: LocalStore,
  turn: Turn,
  steps: Steps<Result>,
  latest?: StepResult<Result>,
  onResume?: () => void
): Promise<Result> {
  const resume = (): void => {
    checkHeap('call', store.workspace.heapBytes)
    store.units = 0
    onResume?.()
  }
  return runSteps(steps, () => turn.spend(sliceWeight), resume, latest)
}
