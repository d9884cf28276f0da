// SlowSyncs: runs the tasks of a disk on which each sync takes a while. As with threads, only the lane of the sync waits
// (native/core/util/executor.h), so reads go on. A sync of the log ends after its time. Whether another task syncs is
// known only once it has run, so its lane waits afterwards.
import native from '#native'
import type { Scheduler } from '../scheduler.ts'
import type { SteppedDisk } from './stepped-disk.ts'

const logLane = 1

export class SlowSyncs {
  /** The duration of a sync; 0: it takes no longer than other tasks. */
  syncMs = 0
  readonly #disk: SteppedDisk
  readonly #scheduler: Scheduler
  readonly #wake: () => void
  #waitingLanes = 0
  #isLogDue = false

  /** REQUIRES: the file system counts its syncs, and no other calls. */
  constructor(disk: SteppedDisk, scheduler: Scheduler, wake: () => void) {
    this.#disk = disk
    this.#scheduler = scheduler
    this.#wake = wake
  }

  /** Executes one task. Returns false if none may run. */
  step(): boolean {
    const disk = this.#disk
    if (this.syncMs === 0) return disk.step()
    if ((disk.queuedLanes & ~this.#waitingLanes & logLane) !== 0) {
      this.#isLogDue = !this.#isLogDue
      if (!this.#isLogDue) return disk.step(logLane)
      this.#hold(logLane, this.syncMs)
    }
    const lanes = disk.queuedLanes & ~this.#waitingLanes
    if (lanes === 0) return false
    const lane = lanes & -lanes
    const before = native.memoryCalls(disk.fs)
    disk.step(lane)
    const syncs = native.memoryCalls(disk.fs) - before
    if (syncs > 0) this.#hold(lane, syncs * this.syncMs)
    return true
  }

  #hold(lane: number, ms: number): void {
    this.#waitingLanes |= lane
    this.#scheduler.after(ms, () => {
      this.#waitingLanes &= ~lane
      this.#wake()
    })
  }
}
