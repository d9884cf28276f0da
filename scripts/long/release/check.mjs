// Runs the steps of the release check side by side, and gives the verdict.

/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {import('./results.mjs').Results} Results */
/** @typedef {import('./step.mjs').Result} Result */

/**
 * Starts the steps in their order.
 *
 * @param {Iterable<Step>} steps
 * @param {number} runningMax
 * @param {(step: Step) => Promise<void>} run
 */
export async function runSideBySide(steps, runningMax, run) {
  const running = new Set()
  for (const step of steps) {
    if (step.isAlone) await Promise.all(running)
    const ended = run(step).finally(() => running.delete(ended))
    running.add(ended)
    if (step.isAlone || running.size >= runningMax) await Promise.race(running)
  }
  await Promise.all(running)
}

/**
 * The time during which at least one step ran. The pause before a check resumes does not count.
 *
 * @param {Result[]} results
 */
function minutesOf(results) {
  let totalMs = 0
  let countedUntilMs = 0
  for (const { startedMs, seconds } of results.toSorted((a, b) => a.startedMs - b.startedMs)) {
    const endMs = Math.max(countedUntilMs, startedMs + seconds * 1000)
    totalMs += endMs - Math.max(countedUntilMs, startedMs)
    countedUntilMs = endMs
  }
  return totalMs / 60_000
}

/**
 * @param {Step[]} steps
 * @param {Results} results
 */
export function verdictOf(steps, results) {
  const counted = steps.flatMap((step) => results.of(step) ?? [])
  const failed = counted.filter(({ faults }) => faults.length > 0)
  const missing = steps.filter((step) => results.isDue(step)).map(({ name }) => name)
  return {
    hasPassed: missing.length === 0 && failed.length === 0,
    minutes: minutesOf(counted),
    steps: steps.length - missing.length,
    passedTests: counted.reduce((sum, { counts }) => sum + (counts?.passed ?? 0), 0),
    skips: [...new Set(counted.flatMap(({ skips }) => skips))],
    remarks: counted.flatMap(({ remarks }) => remarks),
    missing,
    failed,
    incomplete: counted.filter(({ faults, omissions }) => faults.length === 0 && omissions.length > 0)
  }
}
