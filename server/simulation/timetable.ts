// Timetable: starts the faults of a plan at their time and ends them after their duration.
import type { NodeId } from '../cluster/raft/types.ts'
import type { Fault } from './plan.ts'
import type { Scheduler } from './scheduler.ts'
import type { Trace } from './trace.ts'

/**
 * The result of starting a fault: a function that ends it, undefined if there is nothing to end, or 'nothing' if it had
 * no effect.
 */
export type FaultEffect = (() => void) | undefined | 'nothing'

export interface TimetableContext<Kind extends string, Target> {
  readonly scheduler: Scheduler
  readonly trace: Trace
  /** Selects the affected node when a fault starts, from the numbers of the fault. */
  readonly targetOf: (fault: Fault<Kind>) => Target | undefined
  readonly make: (fault: Fault<Kind>, target: Target) => FaultEffect
}

export class Timetable<Kind extends string, Target extends { readonly id: NodeId }> {
  readonly #context: TimetableContext<Kind, Target>
  readonly #undos = new Set<() => void>()
  readonly #begun: Fault<Kind>[] = []
  #happened = 0
  #isOver = false

  constructor(plan: readonly Fault<Kind>[], context: TimetableContext<Kind, Target>) {
    this.#context = context
    for (const fault of plan) context.scheduler.after(fault.atMs, () => this.#begin(fault))
  }

  /** The faults that have started. A simulation with this plan is identical. */
  get begun(): readonly Fault<Kind>[] {
    return this.#begun
  }

  /** The number of faults that had an effect. */
  get happened(): number {
    return this.#happened
  }

  /** Ends all faults and starts no new ones. */
  end(): void {
    this.#isOver = true
    for (const undo of this.#undos) undo()
    this.#undos.clear()
  }

  #begin(fault: Fault<Kind>): void {
    // Faults after the end of the faulty part are recorded too: they are events, so a repeated simulation needs them to
    // be identical.
    this.#begun.push(fault)
    if (this.#isOver) return
    const target = this.#context.targetOf(fault)
    if (target !== undefined) this.start(fault, target)
  }

  /** Starts a fault at once, for example one that had no target at its time. */
  start(fault: Fault<Kind>, target: Target): void {
    if (this.#isOver) return
    const { scheduler, trace, make } = this.#context
    const made = make(fault, target)
    if (made === 'nothing') return
    trace.note(fault.kind, target.id, fault.forMs)
    this.#happened++
    if (made === undefined) return
    const undo = made
    this.#undos.add(undo)
    scheduler.after(fault.forMs, () => {
      if (this.#undos.delete(undo)) undo()
    })
  }
}
