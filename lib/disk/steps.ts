// Steps: a long computation that yields where the event loop should continue.

import { timers } from '../base/timers.ts'
import { startTask, type Task, withShortcut } from './tasks.ts'

export type Steps<Result> = Generator<void, Result, void>

export function atOnce<Result>(steps: Steps<Result>): Result {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value
}

/** Makes one step in each turn of the event loop. A caller that finishes the task makes them all at once. */
export function* stepByStep<Result>(steps: Steps<Result>): Task<Result> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value
    yield withShortcut(new Promise<void>((resolve) => timers.nextTurn(resolve)), () => true)
  }
}

export const inTurns = <Result>(steps: Steps<Result>): Promise<Result> => startTask(stepByStep(steps))
