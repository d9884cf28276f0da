// The loop that runs long work (`Steps` of source.ts) and lets the event loop continue between its steps.

import { CacheMiss, type Steps } from './source.ts'

export type StepResult<Result> = ReturnType<Steps<Result>['next']>

/**
 * Takes all steps. After each but the last, it waits for what the step has yielded, and for `pause`. Both begin at once,
 * so `pause` may reject only if the steps never wait. `resume` directly precedes the next step: it renews the caller's
 * slice, and throws to end the work.
 *
 * A caller that has to answer short work synchronously takes the first step itself, and passes its result as `latest`.
 */
export async function runSteps<Result>(
  steps: Steps<Result>,
  pause: () => Promise<unknown> | undefined,
  resume?: () => void,
  latest: StepResult<Result> = steps.next()
): Promise<Result> {
  for (let step = latest; ; step = steps.next()) {
    if (step.done === true) return step.value
    const awaited = step.value instanceof CacheMiss ? step.value.fetch() : step.value
    const paused = pause()
    if (awaited !== undefined) await awaited
    if (paused !== undefined) await paused
    resume?.()
  }
}
