// Simulates what a node answers at one moment of its start, which a test cannot hit with real timing.
import { onTestFinished, vi } from 'vitest'
import type { Answer } from '../../../../server/cluster/transport/exchange.ts'
import { Transport } from '../../../../server/cluster/transport/transport.ts'

export type ChangeAnswer = (answer: Answer) => Answer

/** Until the test ends, each node of this process receives the answers to its statements through `change`. */
export function changeAnswers(change: ChangeAnswer): void {
  const { exchange } = Transport.prototype
  const spy = vi.spyOn(Transport.prototype, 'exchange').mockImplementation(function (this: Transport, ...args) {
    return exchange.apply(this, args).then(change)
  })
  onTestFinished(() => spy.mockRestore())
}
