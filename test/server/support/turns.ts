// Waiting that is counted in turns of the event loop, and so does not depend on the speed of the machine.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { onTestFinished, vi } from 'vitest'
import { type Environment, realEnvironment } from '../../../server/client/environment.ts'

/** Waits until the bytes that were sent over loopback have arrived, and then for this number of turns. */
export async function turns(count: number): Promise<void> {
  await loopbackDelivered()
  for (let i = 0; i < count; i++) await new Promise((resolve) => setImmediate(resolve))
}

/** Linux delivers within the call that sends. macOS queues the packets, so this one follows the earlier ones. */
async function loopbackDelivered(): Promise<void> {
  const socket = createSocket('udp4')
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  socket.send('last', socket.address().port, '127.0.0.1')
  await once(socket, 'message')
  socket.close()
}

/** For clients: a millisecond of a short delay takes one turn, and time limits never end. */
export const turnEnvironment: Environment = {
  dial: realEnvironment.dial,
  monotonicMs: () => 0,
  dateMs: () => 0,
  random: () => 0.5,
  after: (ms, call) => {
    let isCancelled = ms >= 1_000
    const next = (left: number): void => {
      if (isCancelled) return
      if (left < 0) call()
      else setImmediate(next, left - 1)
    }
    next(ms)
    return () => {
      isCancelled = true
    }
  }
}

/** Stops `performance.now` until the end of the test, so that a pause of the machine ends no turn of a server early. */
export function stopTurnClock(): void {
  const monotonicMs = performance.now()
  const now = vi.spyOn(performance, 'now').mockReturnValue(monotonicMs)
  onTestFinished(() => now.mockRestore())
}
