// Finds out why the main thread of another process sleeps, by sampling its state in /proc. Only Linux has these files.

import { readFileSync } from 'node:fs'

const samplingMs = 10

/**
 * @typedef {object} Sleep
 * @property {number} atMs On the clock of `performance.now()` in the watched process.
 * @property {boolean} isDisk The sleep is uninterruptible, as that for a disk or a file system's lock is.
 * @property {string} where The function of the kernel, such as `ep_poll` for an idle event loop.
 */

export class SleepWatch {
  /** @type {Sleep[]} */
  #sleeps = []
  #timer

  /** @param {{ pid: number, timeOrigin: number }} watched */
  constructor({ pid, timeOrigin }) {
    const read = (name) => readFileSync(`/proc/${pid}/task/${pid}/${name}`, 'latin1')
    const sample = () => {
      const atMs = performance.timeOrigin - timeOrigin + performance.now()
      try {
        const [, state] = /^.*\) (\w)/s.exec(read('stat'))
        if (state !== 'R')
          this.#sleeps.push({ atMs, isDisk: state === 'D', where: read('wchan').replace(/^0$/, 'unknown') })
      } catch {
        // The process has ended, or the system has no such files.
        this.stop()
      }
    }
    this.#timer = setInterval(sample, samplingMs).unref()
  }

  /** Ends the sampling, and returns the sleeps that it has seen. */
  stop() {
    clearInterval(this.#timer)
    return this.#sleeps
  }
}

/**
 * Divides the `blockedMs` of a gap among the sleeps that were sampled within it. Returns the part that was spent on
 * the disk, and the parts by the kernel's function.
 *
 * @param {{ startMs: number, endMs: number, blockedMs?: number }} gap
 * @param {readonly Sleep[]} sampled
 */
export function sleepsIn({ startMs, endMs, blockedMs = 0 }, sampled) {
  const sleeps = sampled.filter(({ atMs }) => atMs >= startMs && atMs <= endMs)
  const eachMs = blockedMs / sleeps.length
  /** @type {Record<string, number>} */
  const sleptIn = {}
  let diskMs = 0
  for (const { isDisk, where } of sleeps) {
    sleptIn[where] = (sleptIn[where] ?? 0) + eachMs
    if (isDisk) diskMs += eachMs
  }
  return { diskMs, sleptIn }
}
