// The results of the release check. They are stored whenever a step ends, and each holds for as long as its step has the
// same fingerprint.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** @typedef {import('./plan.mjs').Step} Step */
/** @typedef {import('./step.mjs').Result} Result */

export class Results {
  /** @type {Record<string, Result>} */
  #byFingerprint
  /** @type {Map<Step, string>} */
  #fingerprints
  #path

  /**
   * @param {string} directory
   * @param {Map<Step, string>} fingerprints
   */
  constructor(directory, fingerprints) {
    this.directory = directory
    this.#fingerprints = fingerprints
    this.#path = join(directory, 'results.json')
    mkdirSync(directory, { recursive: true })
    this.#byFingerprint = existsSync(this.#path) ? JSON.parse(readFileSync(this.#path, 'utf8')) : {}
  }

  /**
   * A failure stays: a step that passes only when it is repeated has a fault that shows now and then.
   *
   * @param {Step} step
   * @param {Result} result
   */
  add(step, result) {
    if (this.of(step)?.faults.length > 0) return
    this.#byFingerprint[this.#fingerprints.get(step)] = result
    writeFileSync(`${this.#path}.new`, `${JSON.stringify(this.#byFingerprint, null, 2)}\n`, { flush: true })
    renameSync(`${this.#path}.new`, this.#path)
  }

  /**
   * @param {Step} step
   * @returns {Result | undefined}
   */
  of(step) {
    return this.#byFingerprint[this.#fingerprints.get(step)]
  }

  /**
   * Whether the step has neither passed nor failed.
   *
   * @param {Step} step
   */
  isDue(step) {
    const result = this.of(step)
    return result === undefined || (result.faults.length === 0 && result.omissions.length > 0)
  }
}
