// Machine: an in-memory disk, jobs that are run step by step, and timers that advance only when no job is left. Runs
// with the same seed make the same disk calls in the same order, and work that can never end is detected at once.
//
//   const machine = new Machine(seed)
//   const db = await machine.run(machine.open({ memtableBytes: 16 << 10 }))
import native from '#native'
import { sleep } from '../../../lib/base/clock.ts'
import { timers } from '../../../lib/base/timers.ts'
import type { Database } from '../../../lib/database/database.ts'
import { openIn } from '../../../lib/database/open.ts'
import { outcome, settleJobs } from '../../../lib/disk/jobs.ts'
import type { Environment, OpenOptions } from '../../../lib/options/options.ts'
import { type Verification, verifyIn } from '../../../lib/repair/verify.ts'
import { EngineTime } from '../../../server/simulation/production/engine-time.ts'
import { SteppedDisk } from '../../../server/simulation/production/stepped-disk.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { randomOf } from '../../support/random.mjs'

export const directory = '/data'
const idleTurnsMax = 50
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** How many calls of the engine wait for the next turn of the event loop. */
let yields = 0
let countsYields = false

function countYields(): void {
  if (countsYields) return
  countsYields = true
  const { nextTurn } = timers
  timers.nextTurn = (call) => {
    yields++
    nextTurn(() => {
      yields--
      call()
    })
  }
  atEndOfFile(() => {
    timers.nextTurn = nextTurn
    countsYields = false
  })
}

/** Virtual time that continues the engine's present clock. Its owner has to end it. */
export const startEngineTime = (): EngineTime =>
  new EngineTime({ startMs: Math.ceil(timers.monotonicMs()), msPerReading: 1 / 32 })

let time: EngineTime | undefined

/** Until the end of the file, the engine has virtual time, which each Machine advances when it has no job left. */
export function useMachineTime(): void {
  if (time !== undefined) return
  time = startEngineTime()
  atEndOfFile(() => {
    time?.end()
    time = undefined
  })
}

export function machineTime(): EngineTime {
  if (time === undefined) throw new Error('The file has not called useMachineTime.')
  return time
}

/** The option that all machines pass to their databases. `encryptMachines` in encryption.ts sets it. */
export const machineKey: { encryptionKey?: Uint8Array } = {}

/** Thrown by `run` when the work cannot end: there is no job and no timer left, or there were too many timers. */
export class Waits extends Error {}

export class Machine {
  readonly #disk = new SteppedDisk()
  readonly fs = this.#disk.fs
  readonly #order: number
  readonly #random: () => number

  /** `order`: see SteppedDisk.environment. */
  constructor(seed: number, order = 0) {
    this.#random = randomOf(seed)
    this.#order = order
    countYields()
  }

  readonly environment = (): Environment => {
    return this.#disk.environment(this.#order, () => 1 + Math.floor(this.#random() * 255))
  }

  /** Releases the disk with its files. */
  release(): void {
    native.release(this.fs)
  }

  open(options: OpenOptions): Promise<Database> {
    return openIn<string, string>(
      directory,
      { clock: () => 1_700_000_000_000, ...machineKey, ...options },
      this.environment
    )
  }

  verify(): Promise<Verification> {
    return verifyIn(directory, machineKey, this.environment)
  }

  /** Runs one task of each executor and everything that follows from it. Returns false if there was no work. */
  async advance(): Promise<boolean> {
    const worked = this.#disk.step()
    if (!worked) settleJobs()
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
    for (let idle = 0; !over;) {
      if (await this.advance()) idle = 0
      else if (!over && ++idle > 2 && time !== undefined && time.timerCount > 0) {
        if (++timers > timersMax) throw new Waits(`It still waits after ${timers} timers.`)
        time.passToNextTimer()
        idle = 0
      } else if (idle > idleTurnsMax) throw new Waits('It waits, and there is nothing left to do.')
    }
    return work
  }

  /** Runs the background work of this much virtual time. */
  sleep(ms: number): Promise<void> {
    return this.run(sleep(machineTime(), ms))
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
