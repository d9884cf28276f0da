// A small database with known entries on a Machine, for copies during disk faults.
import { expect } from 'vitest'
import native from '#native'
import type { Database } from '../../../lib/database/database.ts'
import { openIn } from '../../../lib/database/open.ts'
import { outcome } from '../../../lib/disk/jobs.ts'
import { type OpenOptions, VarveError } from '../../../lib/index.ts'
import { layoutAt } from '../../support/layouts.ts'
import { closeAsItIs } from './databases.ts'
import { type Files, filesOf, Machine, machineWith } from './machine.ts'

export const options: OpenOptions = { memtableBytes: 16 << 10, tableBytes: 32 << 10, blockCacheBytes: 0 }
export type Entries = readonly [string, string][]

const clock = (): number => 1_700_000_000_000

export function openAt(machine: Machine, path: string, more: OpenOptions = {}): Promise<Database> {
  return machine.run(openIn<string, string>(path, { clock, ...options, ...more }, machine.environment))
}

/** Returns the files and entries of a closed database with a few tables, and a value file of each compression. */
export async function smallDatabase(seed: number): Promise<{ files: Files; entries: Entries }> {
  const machine = new Machine(seed)
  let db = await openAt(machine, '/data', layoutAt(0))
  for (let round = 0; round < 3; round++) {
    for (let i = round; i < 60; i += 1 + round) void db.put(`key${i}`, `${round} ${'v'.repeat(2 * i)}`)
    await machine.run(db.flush())
    await machine.run(closeAsItIs(db))
    db = await openAt(machine, '/data', layoutAt(round + 1))
  }
  expect(db.stats().values.files).toBe(3)
  await machine.run(db.put('last', 'in the log', { sync: true }))
  const entries = await machine.run(db.iterator().all())
  await machine.run(closeAsItIs(db))
  const files = await filesOf(machine)
  machine.release()
  return { files, entries }
}

/** Opens a database with these files on a new machine. */
export async function opened(files: Files): Promise<{ machine: Machine; db: Database }> {
  const machine = machineWith(files)
  const db = await openAt(machine, '/data')
  // No background work of the database may overlap with the copy.
  await machine.run(db.flush())
  await machine.run(db.drain())
  return { machine, db }
}

/** Returns the VarveError that the work rejected with, or undefined if it succeeded. */
export async function failure(machine: Machine, work: () => Promise<unknown>): Promise<VarveError | undefined> {
  try {
    await machine.run(work())
    return undefined
  } catch (error) {
    if (error instanceof VarveError) return error
    throw error
  }
}

/** Returns the entries of a copy, or undefined if it does not open. */
export async function contentOf(machine: Machine, path: string): Promise<Entries | undefined> {
  let db: Database
  try {
    db = await openAt(machine, path, { createIfMissing: false })
  } catch (error) {
    expect(error).toBeInstanceOf(VarveError)
    return undefined
  }
  const entries = await machine.run(db.iterator().all())
  await machine.run(db.close())
  return entries
}

/** The file names in a directory. */
export async function namesIn(machine: Machine, path: string): Promise<string[]> {
  const { executor, fs } = machine.environment()
  try {
    return await machine.run(outcome(native.list(executor, fs, path)))
  } finally {
    native.release(executor)
  }
}

export interface Fault {
  readonly name: string
  readonly errno: number
  readonly forever: boolean
}

/** The faults that are injected at the n-th disk call. */
export const faults: readonly Fault[] = [
  { name: 'EIO, once', errno: 5, forever: false },
  { name: 'EIO, for ever', errno: 5, forever: true },
  { name: 'ENOSPC, once', errno: 28, forever: false }
]

/** Runs `one` for n = 1, 2, … until the run has fewer than n disk calls. Returns how many runs had a fault. */
export async function forEachCall(
  { errno, forever }: Fault,
  step: () => number,
  one: (fail: (machine: Machine) => void) => Promise<Machine>
): Promise<number> {
  for (let n = 1, runs = 0; ; n += step(), runs++) {
    try {
      const machine = await one((failing) => native.memoryFaults(failing.fs, { atCall: n, errno, forever }))
      const calls = callsOf.get(machine)
      expect(calls).toBeDefined()
      machine.release()
      if ((calls ?? 0) < n) return runs
    } catch (error) {
      throw new Error(`call ${n} fails: ${String(error)}`, { cause: error })
    }
  }
}

const callsOf = new WeakMap<Machine, number>()

/** Ends the fault, and records the number of disk calls. */
export function heal(machine: Machine): void {
  callsOf.set(machine, native.memoryCalls(machine.fs))
  native.memoryFaults(machine.fs, null)
}
