// Machine: an in-memory disk, jobs that are run step by step, and timers that advance only when no job is left. Runs
// with the same seed make the same disk calls in the same order, and work that can never end is detected at once.
//
//   const machine = new Machine(seed)
//   const db = await machine.run(machine.open({ memtableBytes: 16 << 10 }))
import { vi } from 'vitest'
import native from '#native'
import { type Timers, timers } from '../../../lib/base/timers.ts'
import type { Database } from '../../../lib/database/database.ts'
import { openIn } from '../../../lib/database/open.ts'
import { outcome, settleJobs } from '../../../lib/disk/jobs.ts'
import type { Environment, OpenOptions } from '../../../lib/options/options.ts'
import { type Verification, verifyIn } from '../../../lib/repair/verify.ts'
import { randomOf } from '../../support/random.mjs'

export const directory = '/data'
const idleTurnsMax = 50
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Each reading advances the clock, so that long work still yields to the event loop. */
const msPerReading = 1 / 32

/** How many calls of the engine wait for the next turn of the event loop. */
let yields = 0
const { nextTurn } = timers
timers.nextTurn = (call) => {
  yields++
  nextTurn(() => {
    yields--
    call()
  })
}

/** Replaces the timers by fake ones that a Machine advances. Called once per test file, which has a process of its own. */
export function useMachineTime(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  // The engine yields and delays writers by its clock, so that is replaced together with its timers.
  let clockMs = Math.ceil(timers.monotonicMs())
  const monotonicMs = (): number => (clockMs += msPerReading)
  const after: Timers['after'] = (ms, call, keepsAlive = false) => {
    const dueMs = clockMs + ms
    const timer = setTimeout(() => {
      clockMs = Math.max(clockMs, dueMs)
      call()
    }, ms)
    if (!keepsAlive) timer.unref()
    return () => clearTimeout(timer)
  }
  Object.assign(timers, { monotonicMs, after })
}

/** Thrown by `run` when the work cannot end: there is no job and no timer left, or there were too many timers. */
export class Waits extends Error {}

export class Machine {
  readonly fs = native.memoryFileSystem()
  readonly #order: number
  readonly #random: () => number
  #executors: native.Executor[] = []

  /** With order 0, jobs run in the order in which they were submitted. Otherwise the lanes take turns at random. */
  constructor(seed: number, order = 0) {
    this.#random = randomOf(seed)
    this.#order = order
  }

  readonly environment = (): Environment => {
    const executor = native.steppedExecutor(this.#order)
    this.#executors.push(executor)
    return {
      fs: this.fs,
      executor,
      random: (bytes) => Uint8Array.from({ length: bytes }, () => 1 + Math.floor(this.#random() * 255))
    }
  }

  /** Releases the disk with its files. */
  release(): void {
    native.release(this.fs)
  }

  open(options: OpenOptions): Promise<Database> {
    return openIn<string, string>(directory, { clock: () => 1_700_000_000_000, ...options }, this.environment)
  }

  verify(): Promise<Verification> {
    return verifyIn(directory, {}, this.environment)
  }

  #step(): boolean {
    let worked = false
    this.#executors = this.#executors.filter((executor) => {
      try {
        if (native.step(executor)) worked = true
        return true
      } catch {
        // The database has released the executor, and no work was left.
        return false
      }
    })
    return worked
  }

  /** Runs one task of each executor and everything that follows from it. Returns false if there was no work. */
  async advance(): Promise<boolean> {
    const worked = this.#step()
    settleJobs()
    const hasYielded = yields > 0
    await turn()
    return worked || hasYielded || yields > 0
  }

  /** Runs jobs, and timers when there are no jobs, until the work ends. Throws Waits if it never does. */
  async run<Result>(work: Promise<Result>, timersMax = 1000): Promise<Result> {
    let over = false
    const note = (): void => {
      over = true
    }
    work.then(note, note)
    let timers = 0
    for (let idle = 0; !over; ) {
      if (await this.advance()) idle = 0
      else if (!over && ++idle > 2 && vi.isFakeTimers() && vi.getTimerCount() > 0) {
        if (++timers > timersMax) throw new Waits(`It still waits after ${timers} timers.`)
        vi.advanceTimersToNextTimer()
        idle = 0
      } else if (idle > idleTurnsMax) throw new Waits('It waits, and there is nothing left to do.')
    }
    return work
  }
}

/** The files of an in-memory directory by name. */
export type Files = ReadonlyMap<string, Buffer>

export async function filesOf(machine: Machine): Promise<Files> {
  const { executor, fs } = machine.environment()
  const job = native.list(executor, fs, directory)
  const names = await machine.run(outcome(job))
  native.release(executor)
  return new Map(names.sort().map((name) => [name, native.memoryDump(fs, `${directory}/${name}`)]))
}

/** Creates another machine with these files, all of them synced. */
export function machineWith(files: Files): Machine {
  const machine = new Machine(1)
  const { fs } = machine
  const { executor } = machine.environment()
  native.makeDirectory(executor, fs, directory)
  for (const [name, bytes] of files) native.writeFile(executor, fs, `${directory}/${name}`, bytes)
  native.syncDirectory(executor, fs, directory)
  native.syncDirectory(executor, fs, '/')
  while (native.step(executor));
  settleJobs()
  native.release(executor)
  return machine
}
