// The results of the release check for one commit. They are stored whenever a step ends, so that the check can resume.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** @typedef {import('./step.mjs').Result} Result */

export class Results {
  /**
   * In the order in which the steps have ended. A step that was repeated has several.
   *
   * @type {Result[]}
   */
  all
  #path

  /**
   * @param {string} parent has a directory for each commit
   * @param {string} commit
   */
  constructor(parent, commit) {
    this.commit = commit
    this.directory = join(parent, commit)
    this.#path = join(this.directory, 'results.json')
    mkdirSync(this.directory, { recursive: true })
    this.all = existsSync(this.#path) ? JSON.parse(readFileSync(this.#path, 'utf8')).results : []
  }

  /** @param {Result} result */
  add(result) {
    this.all.push(result)
    const text = JSON.stringify({ commit: this.commit, results: this.all }, null, 2)
    writeFileSync(`${this.#path}.new`, `${text}\n`, { flush: true })
    renameSync(`${this.#path}.new`, this.#path)
  }

  /** @param {{ name: string, seed?: number }} step */
  latestOf({ name, seed }) {
    return this.all.findLast((result) => result.name === name && result.seed === seed)
  }

  /** @param {{ name: string, seed?: number }} step */
  hasPassed(step) {
    return this.latestOf(step)?.faults.length === 0
  }

  /** The latest result of each step. */
  get latest() {
    return this.all.filter((result) => this.latestOf(result) === result)
  }

  /** The time during which at least one step ran. The pause before a check resumes does not count. */
  get minutes() {
    let totalMs = 0
    let countedUntilMs = 0
    for (const { startedMs, seconds } of this.all.toSorted((a, b) => a.startedMs - b.startedMs)) {
      const endMs = Math.max(countedUntilMs, startedMs + seconds * 1000)
      totalMs += endMs - Math.max(countedUntilMs, startedMs)
      countedUntilMs = endMs
    }
    return totalMs / 60_000
  }
}
