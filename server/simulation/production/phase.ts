// Runs the events of one phase of a run. All promises are settled between two events.
import type { Scheduler } from '../scheduler.ts'
import { Violation } from '../violation.ts'
import type { VirtualTime } from './time.ts'

interface Run {
  readonly scheduler: Scheduler
  readonly time: VirtualTime
  readonly cluster: { finishEvent(): Promise<void> }
  readonly steps: number
}

const phaseMsMax = 30_000
// A run with this many times the requested events has an endless exchange of messages. Short runs are measured as if
// they had `stormStepsMin` steps.
const stormFactor = 60
const stormStepsMin = 3_000
const checkEvery = 16

/** Runs events until `isThere` holds, or throws a liveness violation after a time limit. */
export async function runUntil(run: Run, what: string, isThere: () => boolean, withinMs = phaseMsMax): Promise<void> {
  const { scheduler, time, cluster, steps } = run
  const endMs = scheduler.nowMs + withinMs
  const eventsMax = Math.max(steps, stormStepsMin) * stormFactor
  const eventsBefore = scheduler.events
  for (let looked = 0; looked % checkEvery !== 0 || !isThere(); looked++) {
    if (!scheduler.step()) throw new Violation('liveness', `Waiting for ${what}, nothing is left to happen.`)
    await time.settle()
    await cluster.finishEvent()
    if (scheduler.nowMs > endMs) throw new Violation('liveness', `There was not ${what} within ${withinMs} ms.`)
    if (scheduler.events - eventsBefore > eventsMax)
      throw new Violation('liveness', `There was not ${what} after ${eventsMax} events.`)
  }
}
