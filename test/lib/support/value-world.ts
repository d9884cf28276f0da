// A database with large values on a Machine, and the entries that it must have.
import { expect } from 'vitest'
import type { Database, OpenOptions, Space } from '../../../lib/index.ts'
import { noise } from '../../support/layouts.ts'
import { Machine } from './machine.ts'

export const valueBytes = 5000
export const keyOf = (i: number): string => String(i).padStart(4, '0')

/** The names of the value files, from the oldest to the newest. */
export const valueFileNames = (db: Pick<Database, 'describe'>): string[] =>
  db
    .describe()
    .split(/^values: /m)[1]
    ?.match(/\d+\.sst/g) ?? []

export class ValueWorld {
  readonly machine = new Machine(1)
  readonly model = new Map<string, string>()
  db!: Database
  nowMs = 1_700_000_000_000
  #puts = 0

  static async open(options: OpenOptions = {}): Promise<ValueWorld> {
    const world = new ValueWorld()
    await world.start(options)
    return world
  }

  async start(options: OpenOptions = {}): Promise<void> {
    const usual = { memtableBytes: 1 << 20, durability: 'os', clock: () => this.nowMs } as const
    this.db = await this.run(this.machine.open({ ...usual, ...options }))
  }

  run<Result>(work: Promise<Result>): Promise<Result> {
    return this.machine.run(work)
  }

  /** Puts new values at the keys from `first` up to `end`. The model has those of the default space without expiry. */
  put(first: number, end: number, { space = this.db, ...options }: { space?: Space; ttl?: number } = {}): void {
    for (let i = first; i < end; i++) {
      const value = noise(this.#puts++, valueBytes)
      void space.put(keyOf(i), value, options)
      if (space === this.db && options.ttl === undefined) this.model.set(keyOf(i), value)
    }
  }

  flush(): Promise<void> {
    return this.run(this.db.flush())
  }

  /** Lets enough time pass for idle maintenance. */
  async idle(): Promise<void> {
    this.nowMs += 100_000
    await this.machine.sleep(100_000)
  }

  get entries(): [string, string][] {
    return [...this.model].sort(([a], [b]) => (a < b ? -1 : 1))
  }

  async check(): Promise<void> {
    expect(await this.run(this.db.iterator().all())).toEqual(this.entries)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.run(this.db.close())
    this.machine.release()
  }
}
