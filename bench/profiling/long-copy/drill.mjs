// The drill of `long_copy`: the first base of an archive beside overwrites, and then its restore. Each of the two meets an
// outage after a third of its bytes, and a kill after two thirds.

import { rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { withProcess } from '../../support/contained.mjs'
import { Link } from './link.mjs'

/**
 * @typedef {object} Plan
 * @property {{ url: string, options: object }} store
 * @property {string} disk the directory at which the disk is mounted
 * @property {number} entries
 * @property {object} options of the database
 * @property {number} outageMs
 * @property {import('../../support/container.mjs').Container} [container]
 * @property {(text: string) => void} [say]
 */

export const steps = new URL('process.mjs', import.meta.url)
export const sizes = { keyBytes: 16, valueBytes: 984 }
export const entryBytes = sizes.keyBytes + sizes.valueBytes
const overwritesPerMs = 3
/** The shares of the entries that are overwritten before the backup, to fill the upper levels, and at most in all. */
const overwritten = { before: 0.05, most: 0.25 }
const tickMs = 50

export const rateOf = (bytes, ms) => Math.round((1000 * bytes) / ms / 2 ** 20)

class Drill {
  fullestBytes = 0
  peakBytes = 0
  #plan
  #link
  #store
  #path
  #bytes
  #overwrites = 0

  /** @param {Plan} plan */
  constructor(plan, link, store) {
    this.#plan = plan
    this.#link = link
    this.#store = store
    this.#path = join(plan.disk, 'data')
    this.#bytes = plan.entries * entryBytes
  }

  /** Runs the work in a new process, which is killed afterwards. */
  #stage(name, work) {
    const { container, disk, say } = this.#plan
    say?.(name)
    const sampler = setInterval(() => {
      const { blocks, bfree, bsize } = statfsSync(disk)
      this.fullestBytes = Math.max(this.fullestBytes, (blocks - bfree) * bsize)
    }, tickMs)
    return withProcess(container, steps, async (child) => {
      const result = await work(child)
      say?.(`  at most ${child.peakBytes() >> 20} MiB of memory`)
      this.peakBytes = Math.max(this.peakBytes, child.peakBytes())
      return result
    }).finally(() => clearInterval(sampler))
  }

  #open(child, more = {}) {
    const { entries, options } = this.#plan
    return child.call('open', { path: this.#path, shape: { entries, ...sizes }, options: { ...options, ...more } })
  }

  async #overwriteUpTo(child, count) {
    const end = Math.floor(Math.min(count, overwritten.most * this.#plan.entries))
    const state = await child.call('write', { start: this.#overwrites, end, version: 1 })
    this.#overwrites = end
    return state
  }

  load() {
    return this.#stage('load', async (child) => {
      await this.#open(child)
      await child.call('write', { start: 0, end: this.#plan.entries, version: 0 })
      await this.#overwriteUpTo(child, overwritten.before * this.#plan.entries)
      await child.call('drain')
      await child.call('close')
    })
  }

  /** `transfer` has to resolve when it is complete, or soon after the promise that it gets. */
  async #interrupted(name, transfer) {
    const link = this.#link
    link.reset()
    const startMs = performance.now()
    let rate = 0
    const killed = link.goDownAt(this.#bytes / 3).then(async () => {
      rate = rateOf(link.bytes, performance.now() - startMs)
      this.#plan.say?.(`  outage, after ${rate} MiB/s`)
      await sleep(this.#plan.outageMs)
      link.isDown = false
      await link.goDownAt((2 * this.#bytes) / 3)
    })
    await this.#stage(name, (child) => transfer(child, killed))
    link.isDown = false
    await this.#stage(`${name}, after the kill`, (child) => transfer(child, new Promise(() => {})))
    const seconds = Math.round((performance.now() - startMs) / 1000)
    return { rate, seconds, sentBytes: link.bytes, repeatedBytes: link.repeatedBytes }
  }

  backup() {
    const { url, options } = this.#store
    return this.#interrupted('backup', async (child, killed) => {
      await this.#open(child, { archive: { url: `${url}/archive`, ...options } })
      const startMs = performance.now() - this.#overwrites / overwritesPerMs
      for (let said; ;) {
        const { bases, state, error } = await this.#overwriteUpTo(
          child,
          overwritesPerMs * (performance.now() - startMs)
        )
        if (bases > 0) break
        if (error !== said) this.#plan.say?.(`  the archive is ${state}: ${error ?? 'no error'}`)
        said = error
        if ((await Promise.race([killed, sleep(tickMs, 'tick')])) !== 'tick') return
      }
      await child.call('close')
    })
  }

  restore() {
    const { url, options } = this.#store
    rmSync(this.#path, { recursive: true })
    return this.#interrupted('restore', (child, killed) =>
      Promise.race([killed, child.call('restore', { url: `${url}/archive`, path: this.#path, options })])
    )
  }

  /** Resolves to the number of entries, all of which have their last value. */
  check() {
    return this.#stage('check', async (child) => {
      await this.#open(child, { readOnly: true })
      return await child.call('check', this.#overwrites)
    })
  }
}

/**
 * Rejects if a write, the backup or the restore fails. Rates are in MiB/s, up to the outage.
 *
 * @param {Plan} plan
 */
export async function drill(plan) {
  const link = new Link()
  const store = await link.start(plan.store)
  try {
    const run = new Drill(plan, link, store)
    await run.load()
    const backup = await run.backup()
    const restore = await run.restore()
    const checked = await run.check()
    const { fullestBytes, peakBytes } = run
    return { backup, restore, baseBytes: restore.sentBytes - restore.repeatedBytes, checked, fullestBytes, peakBytes }
  } finally {
    store.stop()
  }
}
