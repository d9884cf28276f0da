// Wire: a connection to the owner of a shared database. The owner's own calls take one that stays in memory.

import { noop } from '../base/empty.ts'
import type { Channel } from './channel.ts'

export type Wire = Pick<
  Channel,
  'peerPid' | 'isWritable' | 'queuedBytes' | 'start' | 'send' | 'keepAlive' | 'end' | 'destroy'
>

/** Returns both ends. REQUIRES: both are started before the next microtask after a `send`, and sent bytes do not change. */
export function localWires(): [Wire, Wire] {
  const settled = Promise.resolve()
  const receivers: Parameters<Wire['start']>[] = []
  const end = (): Promise<void> =>
    settled.then(() => {
      for (const [, onClose] of receivers.splice(0)) onClose(true)
    })
  const wire = (side: 0 | 1): Wire => ({
    peerPid: process.pid,
    isWritable: true,
    queuedBytes: 0,
    start: (...receiver) => {
      receivers[side] = receiver
    },
    send: (text, { buffer, byteOffset, length }) => {
      void settled.then(() => receivers[1 - side]?.[0](text, Buffer.from(buffer, byteOffset, length)))
      return true
    },
    keepAlive: noop,
    end,
    destroy: end
  })
  return [wire(0), wire(1)]
}
