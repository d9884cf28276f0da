// Decides which steps of the release check are still to run, runs them side by side, and gives the verdict.
import { randomInt } from 'node:crypto'

/** @typedef {import('./plan.mjs').Plan} Plan */
/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {import('./results.mjs').Results} Results */

/**
 * Yields the steps that have not passed, then the seeds that have failed, and then new seeds.
 *
 * @type {(plan: Plan, results: Results) => Generator<Step>}
 */
export function* stepsLeft({ steps, campaigns, minutes }, results) {
  yield* steps.filter((step) => !results.hasPassed(step))
  const seeded = results.latest.filter(({ seed }) => seed !== undefined)
  for (const { name, seed, faults } of seeded)
    if (faults.length > 0) yield { ...campaigns.find((step) => step.name === name), seed }
  for (let turn = seeded.length; turn < campaigns.length || results.minutes < minutes; turn++)
    yield { ...campaigns[turn % campaigns.length], seed: randomInt(2 ** 32) }
}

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
 * @param {Plan} plan
 * @param {Results} results
 */
export function verdictOf(plan, results) {
  const { commit, all, latest, minutes } = results
  const missing = plan.steps.filter((step) => results.latestOf(step) === undefined).map(({ name }) => name)
  const failed = latest.filter(({ faults }) => faults.length > 0)
  const newSeeds = latest.filter(({ seed }) => seed !== undefined).length
  const isComplete = missing.length === 0 && newSeeds >= plan.campaigns.length && minutes >= plan.minutes
  return {
    commit,
    hasPassed: isComplete && failed.length === 0,
    minutes,
    steps: plan.steps.length - missing.length,
    newSeeds,
    passedTests: latest.reduce((sum, { counts }) => sum + (counts?.passed ?? 0), 0),
    skips: [...new Set(latest.flatMap(({ skips }) => skips))],
    missing,
    failed,
    /** These failures did not occur again when their step was repeated. */
    flaky: all.filter((result) => result.faults.length > 0 && results.hasPassed(result))
  }
}
