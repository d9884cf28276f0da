// Waits for new entries of a stream, for a call that only reads them.
//
// In a writable database the call becomes an ordinary waiter (waits.ts). A read-only database has no writes of its own
// that could wake one. There the call learns of the writer's progress as change feeds do, and reads again each time.
import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { afterAnyTime } from '../../base/clock.ts'
import { keepAliveTimers } from '../../base/timers.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { CollectionRequest } from '../api/backend.ts'
import type { CollectionCalls } from './calls.ts'
import { unlessEmpty, type WaitLimits } from './waits.ts'

export interface ReadWaitContext {
  readonly collections: CollectionCalls
  readonly settings: { readonly readOnly: boolean }
  /** The source of change feeds: `now` is the last sequence, and `wait` resolves when there may be a later one. */
  readonly dispatcher: { readonly source: { now(): number; wait(sequence: number): Promise<void> } }
  checkOpen(): void
}

/** All calls of a database share one wait for the next write, because that wait may poll files. */
const sourceWaits = new WeakMap<ReadWaitContext, Promise<void>>()

function nextWrite(context: ReadWaitContext, sequence: number): Promise<void> {
  const { source } = context.dispatcher
  if (source.now() > sequence) return Promise.resolve()
  const waiting = sourceWaits.get(context) ?? source.wait(sequence).finally(() => sourceWaits.delete(context))
  sourceWaits.set(context, waiting)
  return waiting
}

/** @see Backend.wait. Here `waitMs` may be 0. */
export async function waitToRead(
  context: ReadWaitContext,
  space: KnownSpace,
  request: CollectionRequest,
  limits: WaitLimits
): Promise<unknown> {
  const { waitMs, signal } = limits
  const read = async (): Promise<unknown> => {
    context.checkOpen()
    checkNotDropped(space)
    checkSignal('The call', signal)
    return unlessEmpty(await context.collections.read(space, request, undefined))
  }
  if (waitMs === 0) return read()
  if (!context.settings.readOnly) {
    // A waiter runs as a write. Reading first keeps a long answer from blocking the writes of its key.
    const found = await read()
    context.checkOpen()
    return found ?? context.collections.wait(space, request, false, limits)
  }
  let isOver = false
  let wake = (): void => {}
  const cancelTimer = afterAnyTime(keepAliveTimers, waitMs, () => {
    isOver = true
    wake()
  })
  try {
    for (;;) {
      context.checkOpen()
      // The sequence is taken before the read, so that a write during the read is not missed.
      const sequence = context.dispatcher.source.now()
      const found = await read()
      if (found !== undefined || isOver) return found
      const written = new Promise<void>((resolve, reject) => {
        wake = resolve
        nextWrite(context, sequence).then(resolve, reject)
      })
      await unlessAborted('The wait', signal, written)
    }
  } finally {
    cancelTimer()
  }
}
