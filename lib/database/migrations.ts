// Runs the steps of `db.migrate`. One entry of the system space names those that have ended:
//
//   migrations     {"formatVersion":1,"names":["add roles","split name"]}
//
// 1. The entry follows the writes of its step in the log, so no crash or copy has it without them.
// 2. Only the holder of a lock file runs steps. The operating system ends that lock with its thread or process, and not
//    before. So it needs no timeout, and outlasts a change of the owner.
// 3. The owner lets the holder begin only after the last writes of an earlier one (components/migrating.ts).

import { AsyncLocalStorage } from 'node:async_hooks'
import type native from '#native'
import { type Interruption, onAbort, unlessInterrupted } from '../base/abort.ts'
import { sleep } from '../base/clock.ts'
import { noop } from '../base/empty.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { checkOptions, isOptions, kindOf } from '../base/known-options.ts'
import { threadState } from '../base/thread-state.ts'
import { keepAliveTimers } from '../base/timers.ts'
import type { Components } from '../components/components.ts'
import { localMigrating, rebuildIndexes } from '../components/migrating.ts'
import { releaseLock } from '../disk/directory.ts'
import { join, migrationLockName } from '../disk/files.ts'
import { damaged } from '../engine/write/spaces/space-records.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import type { Space } from './space.ts'

interface Migrated {
  readonly system: Space<string, unknown>
}

interface Step<Db> {
  readonly name: string
  readonly run: (db: Db) => unknown
}

/** A step while it runs. Timers that it has started keep its async context after its end. */
interface RunningStep {
  readonly directory: string
  readonly name: string
  hasEnded: boolean
}

const recordKey = 'migrations'
const formatVersion = 1
const lockPauseMs = { first: 2, most: 50 } as const

const callingSteps = (): AsyncLocalStorage<readonly RunningStep[]> =>
  threadState('migrations', () => new AsyncLocalStorage())

/** @internal */
export class Migrator<Db extends Migrated> {
  readonly #db: Db
  readonly #components: Components
  readonly #steps: readonly Step<Db>[]

  constructor(db: Db, components: Components, steps: readonly Step<Db>[]) {
    this.#db = db
    this.#components = components
    this.#steps = checkedSteps(steps)
  }

  /** Resolves to the names of the steps that it has run. */
  async run(): Promise<string[]> {
    const components = this.#components
    this.#checkNotInStep()
    const next = this.#steps[await this.#countRecorded()]
    if (next === undefined) {
      // Another process may have ended the steps since this one has declared its indexes.
      IndexedSpace.redeclareFailed(components)
      return []
    }
    this.#checkMayRun(next)
    const lock = await this.#lock()
    const names = await unlessInterrupted(this.#runLocked(), this.#byClosing).finally(() => releaseLock(lock))
    await rebuildIndexes(components)
    return names
  }

  #checkNotInStep(): void {
    const isHere = ({ directory, hasEnded }: RunningStep): boolean =>
      directory === this.#components.directory && !hasEnded
    const step = callingSteps().getStore()?.find(isHere)
    if (step === undefined) return
    throw invalid(
      `The migration '${step.name}' has called migrate, which would wait for it. Pass all steps in one call.`
    )
  }

  #checkMayRun({ name }: Step<Db>): void {
    const { settings, recovered, directory } = this.#components
    const lacks = `${directory} lacks the migration '${name}'`
    if (recovered.version.member !== undefined)
      throw new VarveError('VARVE_MEMBER', `${lacks}, but belongs to a cluster. Change its data through a client.`)
    if (settings.readOnly) {
      const text = `${lacks}, but was opened with readOnly. Call migrate in the process that writes, and then refresh() here.`
      throw new VarveError('VARVE_READ_ONLY', text)
    }
    this.#components.checkWritable()
  }

  /** Throws unless the recorded steps are the first ones of the list. */
  async #countRecorded(): Promise<number> {
    const recorded = namesIn(await this.#db.system.get(recordKey))
    const given = this.#steps.map(({ name }) => name)
    const at = recorded.findIndex((name, i) => name !== given[i])
    if (at === -1) return recorded.length
    const known = new Set(given)
    const lacking = recorded.find((name) => !known.has(name))
    const fault =
      lacking === undefined
        ? `'${recorded[at]}' in the place where the list has '${given[at]}'. Keep the order of the steps, and add new ones at the end.`
        : `'${lacking}', which this program lacks. Use a release that has it, or restore an earlier backup. If the step was renamed or removed, put its name back.`
    throw new VarveError('VARVE_MIGRATION_MISMATCH', `${this.#components.directory} has had the migration ${fault}`)
  }

  async #lock(): Promise<native.Lock> {
    const { directory, recovered, copies, closing } = this.#components
    for (let pauseMs: number = lockPauseMs.first; ; pauseMs = Math.min(2 * pauseMs, lockPauseMs.most)) {
      this.#components.checkOpen()
      const locking = recovered.disk.lock(join(directory, migrationLockName), true, `process ${process.pid}`)
      // Closing must not release the disk under this job.
      copies.add(locking)
      try {
        return await locking
      } catch (error) {
        if (!(error instanceof VarveError) || error.code !== 'VARVE_LOCKED') throw error
      } finally {
        copies.delete(locking)
      }
      await sleep(keepAliveTimers, pauseMs, closing.signal)
    }
  }

  readonly #byClosing: Interruption = (interrupt) => {
    const { signal } = this.#components.closing
    const end = (): void =>
      interrupt(
        new VarveError(
          'VARVE_CLOSED',
          'The database was closed during its migration. Call migrate again after the next open.'
        )
      )
    if (signal.aborted) end()
    return onAbort(signal, end)
  }

  async #runLocked(): Promise<string[]> {
    if ((await this.#countRecorded()) === this.#steps.length) return []
    const migrating = this.#components.mode.migrating ?? localMigrating(this.#components)
    try {
      await migrating.begin()
      const names = await this.#runRemaining()
      await migrating.end()
      return names
    } catch (error) {
      // The cause may be an owner that does not answer.
      migrating.end().catch(noop)
      throw error
    }
  }

  async #runRemaining(): Promise<string[]> {
    const first = await this.#countRecorded()
    const names = this.#steps.map(({ name }) => name)
    for (const [at, step] of this.#steps.entries().drop(first)) {
      await this.#despiteLostOwner(() => this.#runStep(step))
      const record = { formatVersion, names: names.slice(0, at + 1) }
      await this.#despiteLostOwner(() => this.#db.system.put(recordKey, record, { sync: at === names.length - 1 }))
    }
    return names.slice(first)
  }

  async #runStep({ name, run }: Step<Db>): Promise<void> {
    const { directory, spaces, order } = this.#components
    const running: RunningStep = { directory, name, hasEnded: false }
    const calling = callingSteps()
    try {
      await calling.run([...(calling.getStore() ?? []), running], run, this.#db)
    } finally {
      running.hasEnded = true
    }
    // The record would pass a write that the step has not awaited, and that waits for a build or a transaction.
    await spaces.blocked.lastOf()
    await order.beforeFlush()
  }

  // A step and its record may be repeated, and the next owner takes their writes.
  async #despiteLostOwner(work: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await work()
      } catch (error) {
        const isUnknown = error instanceof VarveError && error.code === 'VARVE_OUTCOME_UNKNOWN'
        if (!isUnknown || error.file !== this.#components.directory || this.#components.isClosed) throw error
      }
    }
  }
}

/** Returns a copy, which later changes of the list do not affect. */
function checkedSteps<Db>(steps: readonly Step<Db>[]): Step<Db>[] {
  if (!Array.isArray(steps)) throw invalid(`migrate takes an array of steps { name, run }, not ${kindOf(steps)}.`)
  const names = new Set<string>()
  return Array.from(steps as readonly Step<Db>[], (step, at) => {
    const place = `The step at index ${at} of migrate`
    if (typeof step !== 'object' || step === null) throw invalid(`${place} must be { name, run }, not ${kindOf(step)}.`)
    checkOptions(place, isOptions(step) ? step : { ...(step as object) }, ['name', 'run'])
    const { name, run } = step
    if (typeof name !== 'string' || name === '') throw invalid(`${place} needs a name, a string that is not empty.`)
    if (typeof run !== 'function') throw invalid(`The migration '${name}' needs a function as run, not ${kindOf(run)}.`)
    if (names.has(name)) throw invalid(`Two migrations have the name '${name}'. Give the later one a name of its own.`)
    names.add(name)
    return { name, run: run.bind(step) }
  })
}

function namesIn(record: unknown): readonly string[] {
  if (record === undefined) return []
  const { formatVersion: found, names } = (record ?? {}) as {
    readonly formatVersion?: unknown
    readonly names?: unknown
  }
  if (typeof found === 'number' && found > formatVersion) {
    const text = `The record of migrations has format ${found}; this version of varve reads format ${formatVersion}. Use a later one.`
    throw new VarveError('VARVE_UNSUPPORTED', text)
  }
  if (found === formatVersion && Array.isArray(names) && names.every((name) => typeof name === 'string')) return names
  throw damaged(recordKey, record)
}
