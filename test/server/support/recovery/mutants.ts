// Faults that turn a short disturbance into a lasting outage, as patches of the sources. The recovery campaign must detect them.
import type { Mutant } from '../../../support/mutants/patches.ts'

const keepsOrder = {
  file: 'server/core/services/closed-connections.ts',
  find: 'this.isOverloaded = true',
  replace: ''
}

const waitsForEachReply = {
  file: 'server/core/connection/write-order.ts',
  find: 'delay(needs, Math.min(this.#decoded.last, ',
  replace: 'delay({ ...needs, phase: phases.answered }, Math.min(this.#all.arrival.last, '
}

export const recoveryMutants: readonly Mutant[] = [
  { name: 'runs one closed connection for each sync', seedClass: 'server', edits: [waitsForEachReply, keepsOrder] },
  { name: 'keeps the order of any backlog of closed connections', seedClass: 'cluster', edits: [keepsOrder] }
]
