// A database on a Machine whose clock advances with its timers.
import type { Database } from '../../../lib/database/database.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { Machine } from './machine.ts'

export interface Running {
  readonly machine: Machine
  readonly db: Database
  /** Lets time pass, and runs all work that becomes due. */
  sleep(ms: number): Promise<void>
}

const stepMs = 100

export async function running(options: OpenOptions, seed = 1): Promise<Running> {
  const machine = new Machine(seed)
  const time = { ms: 1_700_000_000_000 }
  const db = await machine.run(machine.open({ ...options, clock: () => time.ms }))
  const sleep = async (ms: number): Promise<void> => {
    // Advances in steps, so that each timer sees the right time.
    for (let slept = 0; slept < ms; slept += stepMs) {
      time.ms += stepMs
      await machine.sleep(stepMs)
    }
  }
  return { machine, db, sleep }
}
