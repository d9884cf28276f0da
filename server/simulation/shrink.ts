// Shrinks a failing simulation: removes faults, then steps, while the simulation still violates the same guarantee. The
// random numbers of the other parts do not depend on the removed faults (see random.ts), so most of the simulation
// stays the same.
import type { Fault } from './plan.ts'
import type { ViolationReport } from './violation.ts'

/** The part of an outcome that shrinking needs. */
export interface Shrinkable<Kind extends string> {
  readonly steps: number
  readonly plan: readonly Fault<Kind>[]
  readonly violation?: ViolationReport
}

export interface Shrunk<Outcome> {
  readonly outcome: Outcome
  /** Number of simulations that were needed. */
  readonly runs: number
}

const runsMax = 300
const stepsMin = 100

/**
 * Returns a smaller simulation that fails like `outcome`, or `outcome` itself if there is none. `run` repeats the
 * simulation with other faults or fewer steps.
 */
export async function shrink<Kind extends string, Outcome extends Shrinkable<Kind>>(
  outcome: Outcome,
  run: (changed: { readonly plan: readonly Fault<Kind>[]; readonly steps: number }) => Outcome | Promise<Outcome>
): Promise<Shrunk<Outcome>> {
  let smallest = outcome
  let runs = 0
  const fails = async (plan: readonly Fault<Kind>[], steps: number): Promise<boolean> => {
    if (runs >= runsMax) return false
    runs++
    const tried = await run({ plan, steps })
    if (tried.violation?.promised !== outcome.violation?.promised) return false
    smallest = tried
    return true
  }
  if (outcome.violation === undefined) return { outcome, runs }
  await fails(outcome.plan, outcome.steps)
  await fewerFaults(smallest.plan, (plan) => fails(plan, smallest.steps))
  // With fewer steps the faulty part is shorter, so more faults may become unnecessary.
  while (smallest.steps / 2 >= stepsMin && (await fails(smallest.plan, Math.floor(smallest.steps / 2))));
  await fewerFaults(smallest.plan, (plan) => fails(plan, smallest.steps))
  return { outcome: smallest, runs }
}

// Removes halves, quarters, … and single faults while the simulation still fails.
async function fewerFaults<Kind extends string>(
  faults: readonly Fault<Kind>[],
  fails: (plan: readonly Fault<Kind>[]) => Promise<boolean>
): Promise<void> {
  let plan = faults
  for (let size = Math.ceil(plan.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < plan.length;) {
      const without = [...plan.slice(0, at), ...plan.slice(at + size)]
      if (await fails(without)) plan = without
      else at += size
    }
  }
}
