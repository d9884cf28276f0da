// SteppedDisk: a file system in memory, with executors that run a task only when `step` is called.
import native from '#native'
import { type Environment, settleJobs } from '../../../lib/internal/tools.ts'

export class SteppedDisk {
  readonly fs = native.memoryFileSystem()
  #executors: native.Executor[] = []

  get hasExecutors(): boolean {
    return this.#executors.length > 0
  }

  /** The mask of the lanes that have a task. */
  get queuedLanes(): number {
    let lanes = 0
    this.#each((executor) => {
      lanes |= native.queuedLanes(executor)
    })
    return lanes
  }

  /** With order 0, jobs run in the order in which they were submitted. Another number seeds the choice among lanes. */
  environment(order: number, randomByte: () => number): Environment {
    const executor = native.steppedExecutor(order)
    this.#executors.push(executor)
    return { fs: this.fs, executor, random: (length) => Uint8Array.from({ length }, randomByte) }
  }

  /** Executes one task of each executor that has any in these lanes. Returns false if there was none. */
  step(lanes?: number): boolean {
    let worked = false
    this.#each((executor) => {
      if (native.step(executor, lanes)) worked = true
    })
    if (worked) settleJobs()
    return worked
  }

  #each(use: (executor: native.Executor) => void): void {
    this.#executors = this.#executors.filter((executor) => {
      try {
        use(executor)
        return true
      } catch {
        // The database has released this executor, which has no more tasks.
        return false
      }
    })
  }
}
