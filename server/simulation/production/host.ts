// Host: the machine of a node. It has a disk in memory that can lose power, fail and be slow, and it executes the I/O
// jobs of the node's process. Each job runs some virtual time after it was requested, task by task, so other events can
// happen between two tasks.
//
// 1. `wake` must be called after every action that may have requested a job.
// 2. A power cut or the end of a process takes effect immediately. `drain` then executes the clean-up of the dead
//    process without virtual time passing.
import native from '#native'
import type { Environment } from '../../../lib/internal/tools.ts'
import type { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import { Violation } from '../violation.ts'
import type { DiskSettings } from './settings.ts'
import { SlowSyncs } from './slow-syncs.ts'
import { SteppedDisk } from './stepped-disk.ts'
import type { VirtualTime } from './time.ts'

export interface HostContext {
  readonly scheduler: Scheduler
  readonly time: VirtualTime
  readonly random: Random
  readonly settings: DiskSettings
}

/** Bits of the disk operations that can fail (native/testing/memory_disk.h). */
export const diskOperations = { write: 4, sync: 8, names: 32, directorySync: 64, all: 255 } as const

export interface DiskFault {
  /** The fault starts with this call, counted from now on among the selected operations. */
  readonly atCall: number
  readonly operations: number
  readonly forever: boolean
}

/** No call fails. */
const countsSyncs = { atCall: 0, operations: diskOperations.sync | diskOperations.directorySync }
const ioError = 5
const idleMax = 200

export class Host {
  readonly #disk = new SteppedDisk()
  readonly fs = this.#disk.fs
  readonly syncs: SlowSyncs
  readonly #context: HostContext
  #isAwake = false
  /** Factor by which the disk is slower than normal. */
  slowness = 1
  /** The process is paused and does not notice completed I/O. */
  isPaused = false
  #fault: DiskFault | undefined
  #isFaulty = false

  constructor(context: HostContext) {
    this.#context = context
    this.syncs = new SlowSyncs(this.#disk, context.scheduler, () => this.wake())
    this.#setFault(undefined)
    this.resize(context.settings.capacityBytes ?? 0)
  }

  /** Sets the size of the disk; 0: it has no limit. */
  resize(bytes: number): void {
    native.memoryCapacity(this.fs, bytes)
  }

  get freeBytes(): number {
    return native.diskSpaceNow(this.fs, '/').freeBytes
  }

  readonly environment = (): Environment => {
    const { random, settings } = this.#context
    return this.#disk.environment(settings.isOrdered ? 0 : random.between(1, 2 ** 31), () => random.between(1, 255))
  }

  /** Whether disk operations fail, or have failed since the process was started. */
  get isFaulty(): boolean {
    return this.#isFaulty
  }

  /** A process starts on this host. */
  begin(): void {
    this.isPaused = false
    this.#isFaulty = this.#fault !== undefined
  }

  /** Schedules the execution of jobs, if there are any. */
  wake(): void {
    if (this.#isAwake || this.isPaused || !this.#disk.hasExecutors) return
    this.#isAwake = true
    const { scheduler, random, settings } = this.#context
    const delayMs = random.between(settings.msMin, settings.msMax) * this.slowness
    scheduler.after(delayMs, () => {
      this.#isAwake = false
      if (this.isPaused) return
      const tasks = random.between(1, settings.tasksMax)
      let done = 0
      while (done < tasks && this.syncs.step()) done++
      // Their completion may have requested more jobs.
      if (done > 0) this.wake()
    })
  }

  /** @see SteppedDisk.step */
  step(): boolean {
    return this.#disk.step()
  }

  /** Executes jobs until `work` is settled, without virtual time passing. */
  async drain<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false
    const note = (): void => {
      isOver = true
    }
    work.then(note, note)
    for (let idle = 0; ; idle++) {
      // No task may be left behind: closing a database releases its executor, and a job on that would never end.
      while (this.step()) idle = 0
      await this.#context.time.runPending()
      if (isOver) return work
      if (idle > idleMax) throw new Violation('liveness', 'A database that is opened or closed waits for ever.')
    }
  }

  /** Executes all jobs and those that follow from them, without virtual time passing. */
  async finishJobs(): Promise<void> {
    do await this.#context.time.runPending()
    while (this.step())
  }

  cutPower(): void {
    const { random } = this.#context
    // With seed 0 all unsynced data is lost.
    native.memoryCrash(this.fs, random.chance(25) ? 0 : random.between(1, 2 ** 31))
  }

  /** Ends the process but not the machine, so written data stays in the page cache. */
  kill(): void {
    native.memoryKill(this.fs)
  }

  fail(fault: DiskFault): void {
    this.#fault = fault
    this.#isFaulty = true
    this.#setFault(fault)
  }

  heal(): void {
    this.#fault = undefined
    this.#setFault(undefined)
  }

  /** Runs the clean-up of a dead process while all its disk operations fail, so that it cannot change the disk. */
  async cleanUpDeadProcess(work: Promise<void>): Promise<void> {
    this.#setFault({ atCall: 1, operations: diskOperations.all, forever: true })
    await this.drain(work)
    this.#setFault(this.#fault)
  }

  #setFault(fault: DiskFault | undefined): void {
    native.memoryFaults(this.fs, fault === undefined ? countsSyncs : { ...fault, errno: ioError })
  }

  release(): void {
    native.release(this.fs)
  }
}
