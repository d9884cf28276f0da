// The wait of a call that only reads. A read-only database sees no write, so there it learns of them as change feeds do.
import { checkSignal, unlessAborted } from '../../base/abort.ts'
import { afterAnyTime } from '../../base/clock.ts'
import { keepAliveTimers } from '../../base/timers.ts'
import type { Components } from '../../components/components.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { CollectionRequest } from '../api/backend.ts'
import { somethingOf, type WaitLimits } from './waits.ts'

/** All waits of a database share one wait for its source, which may poll files. */
const sourceWaits = new WeakMap<Components, Promise<void>>()

function nextWrite(components: Components, sequence: number): Promise<void> {
  const { source } = components.dispatcher
  if (source.now() > sequence) return Promise.resolve()
  const waiting = sourceWaits.get(components) ?? source.wait(sequence).finally(() => sourceWaits.delete(components))
  sourceWaits.set(components, waiting)
  return waiting
}

/** @see Backend.wait. Here `waitMs` may be 0. */
export async function waitToRead(
  components: Components,
  space: KnownSpace,
  request: CollectionRequest,
  limits: WaitLimits
): Promise<unknown> {
  const { waitMs, signal } = limits
  const read = async (): Promise<unknown> => {
    components.checkOpen()
    checkNotDropped(space)
    checkSignal('The call', signal)
    return somethingOf(await components.collections.read(space, request, undefined))
  }
  if (waitMs === 0) return read()
  if (!components.settings.readOnly) {
    // A long answer then does not hold up the writes of its key.
    const found = await read()
    components.checkOpen()
    return found ?? components.collections.wait(space, request, false, limits)
  }
  let isOver = false
  let wake = (): void => {}
  const cancelTimer = afterAnyTime(keepAliveTimers, waitMs, () => {
    isOver = true
    wake()
  })
  try {
    for (;;) {
      components.checkOpen()
      const sequence = components.dispatcher.source.now()
      const found = await read()
      if (found !== undefined || isOver) return found
      const written = new Promise<void>((resolve, reject) => {
        wake = resolve
        nextWrite(components, sequence).then(resolve, reject)
      })
      await unlessAborted('The wait', signal, written)
    }
  } finally {
    cancelTimer()
  }
}
