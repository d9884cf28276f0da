// Load: overwrites random keys at a constant rate, whether or not earlier writes are answered, and notes when writes are
// acknowledged. The clients of the simulation work beside it, and their histories are the ones that are checked.
import { noop } from '../../../../lib/internal/base.ts'
import type { Random } from '../../random.ts'
import type { ProductionCluster } from '../cluster.ts'

export const valueBytes = 8 << 10
/** The number of values in a write of the first data. */
const filledAtOnce = 8
/** Further writes are left out while this many are not answered. */
const openMax = 32
const keptKeys = 4

const keyOf = (key: number): Buffer => Buffer.from(`load ${key}`)

export class Load {
  /** The bytes of all acknowledged values of the usual size. */
  writtenBytes = 0
  acknowledgedAtMs = 0
  /** The error of the last write that has failed. */
  lastError = ''
  isStopped = false
  /** Each write adds a key, until `shrink`. */
  isGrowing = false
  readonly #cluster: ProductionCluster
  readonly #random: Random
  #keys: number
  #serial = 0
  #filled = 0
  #open = 0

  constructor(cluster: ProductionCluster, random: Random, dataBytes: number) {
    this.#cluster = cluster
    this.#random = random
    this.#keys = filledAtOnce * Math.ceil(dataBytes / valueBytes / filledAtOnce)
  }

  get isFilled(): boolean {
    return this.#filled >= this.#keys
  }

  /** Writes each key once, as fast as the cluster allows. */
  async fill(): Promise<void> {
    while (!this.isFilled) {
      const keys = Array.from({ length: filledAtOnce }, (_, at) => this.#filled + at)
      if (await this.#write(keys)) this.#filled += filledAtOnce
      await this.#cluster.scheduler.pass(10)
    }
  }

  start(bytesPerSecond: number): void {
    if (this.isStopped) return
    if (this.#open < openMax) void this.#write([this.isGrowing ? this.#keys++ : this.#random.below(this.#keys)])
    this.#cluster.scheduler.after(Math.round((1_000 * valueBytes) / bytesPerSecond), () => this.start(bytesPerSecond))
  }

  /** Deletes all keys but the first few, to which the later writes go. Resolves once that is acknowledged. */
  async shrink(): Promise<void> {
    const deletes = Array.from({ length: this.#keys }, (_, key) => ({ type: 'del', key: keyOf(key) }) as const)
    this.#keys = keptKeys
    this.isGrowing = false
    for (let isDone = false; !isDone; await this.#cluster.scheduler.pass(10)) {
      const { leader } = this.#cluster
      const written = leader?.store?.write(deletes.slice(keptKeys))
      leader?.host.wake()
      isDone = (await written?.then(() => true, noop)) === true
    }
  }

  /** Resolves to whether the value was acknowledged. */
  writeLarge(bytes: number): Promise<boolean> {
    return this.#write([this.#keys], bytes)
  }

  async #write(keys: readonly number[], bytes = valueBytes): Promise<boolean> {
    const { leader, scheduler } = this.#cluster
    if (leader?.store === undefined) return false
    const value = Buffer.alloc(bytes, `${++this.#serial} `)
    const written = leader.store.write(keys.map((key) => ({ type: 'put', key: keyOf(key), value })))
    leader.host.wake()
    this.#open++
    try {
      await written
      if (bytes === valueBytes) this.writtenBytes += keys.length * valueBytes
      this.acknowledgedAtMs = scheduler.nowMs
      return true
    } catch (error) {
      this.lastError = (error as Error).message
      return false
    } finally {
      this.#open--
    }
  }
}
