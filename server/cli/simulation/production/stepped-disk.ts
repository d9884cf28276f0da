// SteppedDisk: a file system in memory, with executors that run a task only when `step` is called.
import native from '#native'
import { type Environment, settleJobs } from '../../../../lib/internal/tools.ts'

export class SteppedDisk {
  readonly fs = native.memoryFileSystem()
  #executors: native.Executor[] = []

  get hasExecutors(): boolean {
    return this.#executors.length > 0
  }

  /** With order 0, jobs run in the order in which they were submitted. Another number seeds the choice among lanes. */
  environment(order: number, randomByte: () => number): Environment {
    const executor = native.steppedExecutor(order)
    this.#executors.push(executor)
    return { fs: this.fs, executor, random: (length) => Uint8Array.from({ length }, randomByte) }
  }

  /** Executes one task of each executor that has any. Returns false if there was none. */
  step(): boolean {
    let worked = false
    this.#executors = this.#executors.filter((executor) => {
      try {
        if (native.step(executor)) worked = true
        return true
      } catch {
        // The database has released this executor, which has no more tasks.
        return false
      }
    })
    if (worked) settleJobs()
    return worked
  }
}
