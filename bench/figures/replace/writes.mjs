// Writes: new keys at a constant rate, which lie scattered among the keys of the data. No write waits for the reply to
// another one, so a slow cluster does not lower the rate.

import { setTimeout as sleep } from 'node:timers/promises'
import { scattered } from '../../support/data.mjs'
import { Dataset } from '../../support/dataset.mjs'
import { hundredths } from '../../support/report.mjs'

/** @typedef {{ number: number, sentMs: number, endMs?: number, isAcknowledged?: boolean, isRefused?: boolean }} Write */

const connections = 4
const stepMs = 4
const keysPerRead = 500

export class Writes {
  /** @type {Write[]} */
  #all = []
  #nodes
  #shape
  #data
  #overwrites
  #isOver = false
  #running

  /**
   * @param {any} nodes of `withNodes`
   * @param {import('../../support/dataset.mjs').Shape} shape
   * @param {number} perSecond
   * @param {boolean} overwrites whether each key of the data is overwritten once before new keys are added
   */
  constructor(nodes, shape, perSecond, overwrites) {
    this.#overwrites = overwrites
    this.#nodes = nodes
    this.#shape = shape
    this.#data = new Dataset(shape)
    this.#running = Promise.all(Array.from({ length: connections }, () => this.#run((1000 * connections) / perSecond)))
    // `end` reports a failure.
    this.#running.catch(() => {})
  }

  async end() {
    this.#isOver = true
    await this.#running
  }

  /**
   * The time of the reply to the first write that was sent after `timeMs` and is acknowledged, if there is one.
   *
   * @param {number} timeMs
   */
  resumedMs(timeMs) {
    return this.#all.find(({ sentMs, isAcknowledged }) => sentMs > timeMs && isAcknowledged)?.endMs
  }

  /**
   * The times include those of the writes that have failed.
   *
   * @param {(write: Write) => boolean} isChosen
   */
  figures(isChosen) {
    const chosen = this.#all.filter(isChosen)
    const times = Float64Array.from(chosen, ({ sentMs, endMs }) => endMs - sentMs).sort()
    const at = (share) => hundredths(times[Math.ceil(times.length * share) - 1] ?? 0)
    const acknowledged = chosen.filter(({ isAcknowledged }) => isAcknowledged)
    return {
      acknowledged: acknowledged.length,
      failed: chosen.length - acknowledged.length,
      refused: chosen.filter(({ isRefused }) => isRefused).length,
      bytes: acknowledged.reduce((sum, { number }) => sum + this.#keyOf(number).length + this.#shape.valueBytes, 0),
      medianMs: at(0.5),
      p99Ms: at(0.99),
      longestMs: at(1)
    }
  }

  /**
   * Counts the acknowledged writes whose value this member lacks. A member answers reads from its own data.
   *
   * @param {number} id
   */
  lostAt(id) {
    const numbers = this.#all.filter(({ isAcknowledged }) => isAcknowledged).map(({ number }) => number)
    return this.#nodes.use(id, async (redis) => {
      let lost = 0
      for (let at = 0; at < numbers.length; at += keysPerRead) {
        const some = numbers.slice(at, at + keysPerRead)
        const values = await redis.mgetBuffer(some.map((number) => this.#keyOf(number)))
        lost += some.filter((number, i) => !values[i]?.equals(this.#data.value(number, 1))).length
      }
      return lost
    })
  }

  /** @param {number} number */
  #keyOf(number) {
    const { entries } = this.#shape
    const key = this.#data.key(scattered(number % entries, entries))
    return this.#overwrites && number < entries ? key : `${key}:${number}`
  }

  /**
   * Writes over one connection until it ends. The writes that are due without a leader are left out.
   *
   * @param {number} intervalMs
   */
  #run(intervalMs) {
    const write = async (redis) => {
      let last
      for (let dueMs = performance.now(); !this.#isOver && redis.status !== 'end'; await sleep(stepMs))
        for (; dueMs <= performance.now(); dueMs += intervalMs) last = this.#send(redis)
      await last
      if (!this.#isOver) throw new Error('The connection to the leader has ended.')
    }
    return this.#nodes.repeat(() => !this.#isOver, write)
  }

  /** @param {import('ioredis').Redis} redis */
  async #send(redis) {
    const number = this.#all.length
    /** @type {Write} */
    const write = { number, sentMs: performance.now() }
    this.#all.push(write)
    const reply = await redis.set(this.#keyOf(number), this.#data.value(number, 1)).catch(({ message }) => message)
    write.isRefused = reply.startsWith('MISCONF')
    write.isAcknowledged = reply === 'OK'
    write.endMs = performance.now()
  }
}
