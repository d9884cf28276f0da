// The loads: what a program does between its steps, and after the last one. A refused step counts like any other, so
// the program keeps its rhythm on a full disk.
import type { Load } from './cells.ts'
import { periodSteps } from './scale.ts'
import type { Site } from './site.ts'

export interface Rhythm {
  /** The number of steps that are put as one batch. Default: 1. */
  readonly batchSteps?: number
  /** Follows each step. `steps` counts them from 1. */
  afterStep(site: Site, steps: number): Promise<void>
  afterAll(site: Site): Promise<void>
}

/** Each second has several steps, so the database never counts as idle. */
const stepMs = 250
const burst = { steps: 4 * periodSteps, stepMs: 50, pauseMs: 20_000 } as const
/** The manual gives an idle database a minute and a half to free expired entries. */
export const restMs = 90_000

/**
 * `busy` is never idle, `bursts` has pauses, `idle` rests only after its last step, and `short` restarts often. `batches`
 * puts a whole period at once, and gives sweeps no time unless the database makes it wait.
 */
export const rhythms: Record<Load, Rhythm> = {
  busy: {
    afterStep: (site) => site.sleep(stepMs),
    afterAll: async () => {}
  },
  batches: {
    batchSteps: periodSteps,
    afterStep: (site) => site.settleDisk(),
    afterAll: async () => {}
  },
  bursts: {
    afterStep: (site, steps) => site.sleep(steps % burst.steps === 0 ? burst.pauseMs : burst.stepMs),
    afterAll: (site) => site.sleep(burst.pauseMs)
  },
  idle: {
    afterStep: (site) => site.sleep(stepMs),
    afterAll: (site) => site.sleep(restMs)
  },
  // A run lasts for two periods, and is never idle.
  short: {
    afterStep: (site, steps) => (steps % (2 * periodSteps) === 0 ? site.restart() : site.sleep(stepMs)),
    afterAll: (site) => site.restart()
  }
}
