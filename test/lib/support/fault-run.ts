// Runs a fixed workload on a disk that fails at the n-th call, and checks the result.
//
// All writes are recorded in order, each with its outcome. After the process died, all acknowledged writes must be
// there. After a power failure, all writes up to the last one that was acknowledged as durable must be there. A
// rejected write may be there or not, unless it was refused for lack of space. A batch is there completely or not at
// all, and so is an operation on collections.
import { expect } from 'vitest'
import native from '#native'
import { sleep } from '../../../lib/base/clock.ts'
import type { Database } from '../../../lib/database/database.ts'
import { errorCodes, type KeyOperation, type OpenOptions, VarveError } from '../../../lib/index.ts'
import { after, emptyState, isSameState, operationsOf, perform, stateIn } from '../../support/collection-workload.mjs'
import type { Layout } from '../../support/layouts.ts'
import { Machine, machineTime, Waits } from './machine.ts'

export interface Fault {
  readonly name: string
  readonly errno: number
  readonly shortWrite: boolean
  readonly forever: boolean
  readonly layout: Layout
  /** The kinds of calls that count and fail, as the mask of native/testing/memory_disk.h. Default: all. */
  readonly operations?: number
}

type Outcome = 'pending' | 'rejected' | 'refused' | 'written' | 'durable'
interface Write {
  readonly changes: ReadonlyMap<string, string | undefined>
  /** An operation on collections. */
  readonly operation?: object
  outcome: Outcome
}

const options: OpenOptions = { memtableBytes: 16 << 10, tableBytes: 32 << 10, blockCacheBytes: 0, syncIntervalMs: 5 }
/** Retries of a flush wait longer each time. This many timers show that the fault is permanent. */
const timersMax = 12

export class FaultRun {
  readonly machine: Machine
  readonly #writes: Write[] = []
  readonly #waiting: Promise<unknown>[] = []
  readonly #fault: Fault
  readonly #operations = operationsOf(1)
  poison: Error | undefined
  failures = 0
  collections = 0

  constructor(seed: number, order: number, fault: Fault, machine = new Machine(seed, order)) {
    this.machine = machine
    this.#fault = fault
  }

  /** Returns the result, or undefined if the work was rejected with a VarveError or waits for the disk to recover. */
  async #attempt<Result>(work: Promise<Result>): Promise<Result | undefined> {
    const settled = work.catch((error: unknown) => {
      this.#check(error)
      return undefined
    })
    try {
      return await this.machine.run(settled, timersMax)
    } catch (error) {
      if (!(error instanceof Waits) || !this.#fault.forever) throw error
      this.#waiting.push(settled)
      return undefined
    }
  }

  #check(error: unknown): void {
    this.failures++
    if (!(error instanceof VarveError)) throw error
    if (!Object.hasOwn(errorCodes, error.code)) expect.fail(`${error.code} is not a known code.`)
    if (error.message === '') expect.fail(`${error.code} has no message.`)
  }

  /** Runs a flush. If it succeeds, all writes so far are durable. */
  async #durably(work: Promise<void>): Promise<void> {
    const upTo = this.#writes.length
    await this.#attempt(work.then(() => this.#settleUpTo(upTo)))
  }

  /** Closes the database. If that succeeds, all writes are durable, unless the database has reported a failed log. */
  async #close(db: Database): Promise<void> {
    const upTo = this.#writes.length
    await this.#attempt(db.close().then(() => this.poison !== undefined || this.#settleUpTo(upTo)))
  }

  #settleUpTo(upTo: number): void {
    for (const write of this.#writes.slice(0, upTo)) if (write.outcome === 'written') write.outcome = 'durable'
  }

  async #write(db: Database, operations: readonly KeyOperation<string, string>[], sync: boolean): Promise<void> {
    await this.#attempt(this.#begin(db, operations, sync))
  }

  #begin(db: Database, operations: readonly KeyOperation<string, string>[], sync: boolean): Promise<void> {
    const changes = new Map(operations.map((one) => [one.key, one.type === 'put' ? one.value : undefined]))
    const [only] = operations
    const written =
      operations.length > 1 || only?.type !== 'put'
        ? db.batch(operations, { sync })
        : db.put(only.key, only.value, { sync })
    return this.#note({ changes, outcome: 'pending' }, written, () => sync)
  }

  /** Each operation with an unknown outcome doubles the possible states, so there are at most two. */
  async #changeCollections(db: Database, count: number, sync: boolean): Promise<void> {
    for (let i = 0; i < count; i++) {
      const outcomes = this.#writes.flatMap(({ operation, outcome }) => (operation === undefined ? [] : outcome))
      if (outcomes.includes('pending') || outcomes.filter((outcome) => outcome === 'rejected').length === 2) return
      const operation = this.#operations.next().value as object
      // An operation that changes nothing has nothing to sync.
      const { lastIndex } = db.stats().log
      const write: Write = { changes: new Map(), operation, outcome: 'pending' }
      const isSynced = (): boolean => sync && db.stats().log.lastIndex > lastIndex
      await this.#attempt(this.#note(write, perform(db, '', operation, { sync }), isSynced))
    }
  }

  /** The operations that must be there, and any of the others in their order. Later ones may be cut off. */
  #checkCollections(found: object, mustStay: (write: Write) => boolean): void {
    let states: object[] = [emptyState]
    let ends: object[] = []
    for (const write of this.#writes) {
      if (write.operation === undefined || write.outcome === 'refused') continue
      const next = states.map((state) => after(state, write.operation))
      ends = mustStay(write) ? [] : [...ends, ...states]
      states = write.outcome === 'pending' || write.outcome === 'rejected' ? [...states, ...next] : next
    }
    const isWhole = [...ends, ...states].some((state) => isSameState(state, found))
    expect(isWhole, 'the collections have the state after whole operations').toBe(true)
  }

  #note(write: Write, written: Promise<unknown>, isSynced: () => boolean): Promise<void> {
    const at = this.#writes.push(write)
    return written.then(
      () => {
        write.outcome = 'written'
        if (isSynced()) this.#settleUpTo(at)
      },
      (error: unknown) => {
        write.outcome = error instanceof VarveError && error.code === 'VARVE_DISK_FULL' ? 'refused' : 'rejected'
        throw error
      }
    )
  }

  /** The values that the key may have: that of the last write that must be there, or of any later one. */
  #admissible(key: string, mustStay: (write: Write) => boolean): Set<string | undefined> {
    let values = new Set<string | undefined>([undefined])
    for (const write of this.#writes) {
      if (!write.changes.has(key) || write.outcome === 'refused') continue
      if (mustStay(write)) values = new Set()
      values.add(write.changes.get(key))
    }
    return values
  }

  #checkValue(key: string, value: string | undefined, mustStay: (write: Write) => boolean): void {
    const values = [...this.#admissible(key, mustStay)]
    if (!values.includes(value)) expect(values, `${key} holds ${value?.slice(0, 20)}`).toContain(value)
  }

  async #read(db: Database): Promise<void> {
    const acknowledged = ({ outcome }: Write): boolean => outcome === 'written' || outcome === 'durable'
    const keys = this.#keys()
    for (const key of keys.slice(0, 5)) {
      const found = await this.#attempt(db.get(key).then((value) => ({ value })))
      if (found !== undefined) this.#checkValue(key, found.value, acknowledged)
    }
    const values = await this.#attempt(db.getMany(keys))
    if (values !== undefined) for (const [i, key] of keys.entries()) this.#checkValue(key, values[i], acknowledged)
    const entries = await this.#attempt(db.iterator().all())
    if (entries !== undefined) this.#checkAll(new Map(entries), acknowledged)
  }

  #keys(): string[] {
    return [...new Set(this.#writes.flatMap(({ changes }) => [...changes.keys()]))]
  }

  #checkAll(found: ReadonlyMap<string, string>, mustStay: (write: Write) => boolean): void {
    const keys = this.#keys()
    const known = new Set(keys)
    expect([...found.keys()].filter((key) => !known.has(key))).toEqual([])
    for (const key of keys) this.#checkValue(key, found.get(key), mustStay)
    // Each batch has keys of its own, of which all must be there or none.
    for (const { changes } of this.#writes) {
      const own = [...changes].filter(([key]) => key.startsWith('batch'))
      const there = own.filter(([key, value]) => found.get(key) === value).length
      if (there !== 0 && there !== own.length) expect.fail(`A batch has only ${there} of its ${own.length} keys.`)
    }
  }

  /** Returns true if the workload ended before the n-th call, so that no call is left to fail. */
  async work(n: number): Promise<boolean> {
    const db = await this.#openFailingAt(n)
    if (db !== undefined) {
      await this.#use(db)
      this.collections = db.stats().background.collections
      // Closing overlaps with a flush and with pending writes.
      for (let i = 0; i < 6; i++) {
        const begun = this.#begin(db, [{ type: 'put', key: `last${i}`, value: 'x'.repeat(3000) }], i === 0)
        this.#waiting.push(begun.catch((error: unknown) => this.#check(error)))
        if (i % 2 === 1) await this.machine.run(new Promise(setImmediate))
      }
      await this.#close(db)
    }
    const isOver = native.memoryCalls(this.machine.fs) < n
    // Closing has released the writes that were waiting for the disk.
    for (const one of this.#waiting) await this.machine.run(one)
    return isOver
  }

  #openFailingAt(n: number, more: OpenOptions = {}): Promise<Database | undefined> {
    const { errno, shortWrite, forever, operations = 255, layout } = this.#fault
    native.memoryFaults(this.machine.fs, { atCall: n, errno, shortWrite, forever, operations })
    const poisoned = ({ error }: { error: Error }): void => {
      this.poison = error
    }
    return this.#attempt(this.machine.open({ ...options, ...layout, ...more, events: { poisoned } }))
  }

  /**
   * Runs the workload between the `further` calls, ends the fault, and waits for the longest backoff. Checks that all
   * calls have settled, and that all keys can be read. Returns the database, unless it could not be opened.
   */
  async workAndRecover(
    n: number,
    more: OpenOptions,
    further: Readonly<Record<'before' | 'after', readonly ((db: Database) => Promise<unknown>)[]>>
  ): Promise<{ db: Database | undefined; calls: number }> {
    const { machine } = this
    const db = await this.#openFailingAt(n, more)
    if (db === undefined) return { db, calls: n }
    for (const call of further.before) await this.#attempt(call(db))
    await this.#use(db)
    for (const call of further.after) await this.#attempt(call(db))
    const calls = native.memoryCalls(machine.fs)
    native.memoryFaults(machine.fs, null)
    await machine.run(sleep(machineTime(), 70_000), 10_000)
    await machine.run(Promise.all(this.#waiting), 0)
    const { failures } = this
    await this.#read(db)
    expect(this.failures - failures, 'reads that fail after the fault').toBe(0)
    return { db, calls }
  }

  async #use(db: Database): Promise<void> {
    const put = (key: string, value: string, sync = false): Promise<void> =>
      this.#write(db, [{ type: 'put', key, value }], sync)
    const batch = (round: number, sync: boolean): Promise<void> =>
      this.#write(
        db,
        Array.from({ length: 6 }, (_, i) => ({ type: 'put', key: `batch${round}.${i}`, value: `b${round}` }) as const),
        sync
      )
    await put('a', 'first')
    await put('b', 'synced', true)
    await batch(0, false)
    await this.#durably(db.flush())
    await this.#read(db)
    const snapshot = db.snapshot()
    for (let round = 1; round < 5; round++) {
      await put('a', `round ${round}`.repeat(20))
      await put(`large${round}`, 'v'.repeat(9000), round % 2 === 0)
      await batch(round, round === 3)
      await this.#changeCollections(db, 2, round === 2)
      await this.#write(db, [{ type: 'del', key: 'b' }], false)
      if (round < 4) await this.#durably(db.flush())
    }
    await this.#attempt(db.get('a', { snapshot }))
    await this.#attempt(db.drain())
    await put('b', 'again')
    await this.#attempt(db.compact())
    snapshot.close()
    await this.#read(db)
    for (let i = 0; i < 8; i++) await put(`more${i}`, 'w'.repeat(9000))
    await put('a', 'last', true)
    await put('c', 'unsynced')
    await this.#changeCollections(db, 2, false)
  }

  /** Lets the process die or the power fail, reopens the database with a working disk, and checks its content. */
  async checkAfter(powerCut: number | undefined): Promise<void> {
    const { machine } = this
    native.memoryFaults(machine.fs, null)
    if (powerCut === undefined) native.memoryKill(machine.fs)
    else native.memoryCrash(machine.fs, powerCut)
    const mustStay = ({ outcome }: Write): boolean =>
      outcome === 'durable' || (powerCut === undefined && outcome === 'written')
    for (const life of [1, 2]) {
      const db = await machine.run(machine.open(options))
      this.#checkAll(new Map(await machine.run(db.iterator().all())), mustStay)
      this.#checkCollections(await machine.run(stateIn(db, '')), mustStay)
      await machine.run(db.put('life', `${life}`, { sync: true }))
      expect(await machine.run(db.get('life'))).toBe(`${life}`)
      await machine.run(db.del('life'))
      await machine.run(db.close())
    }
    expect(await machine.run(machine.verify())).toMatchObject({ ok: true })
  }
}
