// Wire: a connection to the owner of a shared database. The owner's own calls take one that stays in memory.

import { noop } from '../../base/empty.ts'
import { timers } from '../../base/timers.ts'
import type { Channel } from './channel.ts'

export type Wire = Pick<
  Channel,
  'peerPid' | 'isWritable' | 'queuedBytes' | 'start' | 'send' | 'pause' | 'resume' | 'keepAlive' | 'end' | 'destroy'
>

/**
 * Returns the ends of the caller and of the owner. Answers arrive in the next turn of the event loop, so the owner's own
 * program does not crowd out the other processes. REQUIRES: both are started at once, and sent bytes do not change.
 */
export function localWires(): [Wire, Wire] {
  const settled = Promise.resolve()
  const receivers: Parameters<Wire['start']>[] = []
  const end = async (): Promise<void> => {
    await new Promise<void>((resolve) => timers.nextTurn(resolve))
    for (const [, onClose] of receivers.splice(0)) onClose(true)
  }
  const wire = (side: 0 | 1): Wire => ({
    peerPid: process.pid,
    isWritable: true,
    queuedBytes: 0,
    start: (...receiver) => {
      receivers[side] = receiver
    },
    send: (text, { buffer, byteOffset, length }) => {
      const deliver = () => receivers[1 - side]?.[0](text, Buffer.from(buffer, byteOffset, length))
      if (side === 0) void settled.then(deliver)
      else timers.nextTurn(deliver)
      return true
    },
    pause: noop,
    resume: noop,
    keepAlive: noop,
    end,
    destroy: end
  })
  return [wire(0), wire(1)]
}
