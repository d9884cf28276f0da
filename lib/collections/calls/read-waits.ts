// The wait of a call that only reads. A read-only database sees no write, so there it learns of them as change feeds do.
import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { afterAnyTime } from '../../base/deadline.ts'
import type { Parts } from '../../components/components.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { Request } from '../api/backend.ts'
import { after, somethingOf, type WaitLimits } from './waits.ts'

/** All waits of a database share one wait for its source, which may poll files. */
const sourceWaits = new WeakMap<Parts, Promise<void>>()

function nextWrite(parts: Parts, sequence: number): Promise<void> {
  const { source } = parts.dispatcher
  if (source.now() > sequence) return Promise.resolve()
  const waiting = sourceWaits.get(parts) ?? source.wait(sequence).finally(() => sourceWaits.delete(parts))
  sourceWaits.set(parts, waiting)
  return waiting
}

/** @see Backend.wait. Here `waitMs` may be 0. */
export async function waitToRead(
  parts: Parts,
  space: KnownSpace,
  request: Request,
  limits: WaitLimits
): Promise<unknown> {
  const { waitMs, signal } = limits
  const read = async (): Promise<unknown> => {
    parts.checkOpen()
    checkNotDropped(space)
    checkSignal('The call', signal)
    return somethingOf(await parts.collections.read(space, request, undefined))
  }
  if (waitMs === 0) return read()
  if (!parts.settings.readOnly) {
    // A long answer then does not hold up the writes of its key.
    const found = await read()
    parts.checkOpen()
    return found ?? parts.collections.wait(space, request, false, limits)
  }
  let isOver = false
  let wake = (): void => {}
  const cancelTimer = afterAnyTime(after, waitMs, () => {
    isOver = true
    wake()
  })
  try {
    for (;;) {
      parts.checkOpen()
      const sequence = parts.dispatcher.source.now()
      const found = await read()
      if (found !== undefined || isOver) return found
      const written = new Promise<void>((resolve, reject) => {
        wake = resolve
        nextWrite(parts, sequence).then(resolve, reject)
      })
      await unlessAborted('The wait', signal, written)
    }
  } finally {
    cancelTimer()
  }
}
