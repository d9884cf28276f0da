// Read work: what the tables above the last level have cost reads, in bytes that a merge writes in the same time. The
// addon counts it for each table (native/core/table/reader.h), and it pays for optional merges.

import native from '#native'
import { limits } from '../../options/options.ts'
import type { LsmTree } from './lsm-tree.ts'
import { fileBytesOf, keyLevelsOf, type TableFile, type Version } from './version.ts'

/** The reads of another process since its last report. */
export interface ReadReport {
  readonly filterChecks: number
  readonly entriesScanned: number
  readonly work?: readonly native.ReadWork[] | undefined
}

export interface ReadWorkContext {
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly memtableBytes: number
}

/** Calls a function after further read work. It needs no timer, so a database without reads sleeps. */
export class ReadAlarm {
  readonly #context: ReadWorkContext
  readonly #ring: () => void
  #alarm: native.ReadAlarm | undefined
  #isOver = false

  constructor(context: ReadWorkContext, ring: () => void) {
    this.#context = context
    this.#ring = ring
  }

  /** Rings once, after at least `bytes`. Taking the counts visits each table, so it rings more rarely if they are many. */
  set(bytes = 0): void {
    if (this.#isOver) return
    const { engine, tree, memtableBytes } = this.#context
    const upperBytes = fileBytesOf(keyLevelsOf(tree.version).slice(0, -1))
    const least = Math.min(Math.max(upperBytes / 8, memtableBytes / 4), limits.baseMemtables * memtableBytes)
    this.#alarm ??= native.openReadAlarm(engine, () => this.#isOver || this.#ring())
    native.setReadAlarm(this.#alarm, Math.ceil(Math.max(bytes, least)))
  }

  end(): void {
    if (this.#alarm !== undefined && !this.#isOver) native.release(this.#alarm)
    this.#isOver = true
  }
}

/** The sums of the work of all readers. A sum ends with its table, so each read pays for one merge at most. */
export class ReadWork {
  readonly #context: ReadWorkContext
  #bytes = new Map<number, number>()
  #version: Version | undefined

  constructor(context: ReadWorkContext) {
    this.#context = context
  }

  bytesOf({ number }: TableFile): number {
    return this.#bytes.get(number) ?? 0
  }

  /** Adds the work of this process since the last call. */
  update(): void {
    this.add(native.takeReadWork(this.#context.engine))
  }

  add(work: readonly native.ReadWork[]): void {
    const { version } = this.#context.tree
    if (work.length === 0 && (version === this.#version || this.#bytes.size === 0)) return
    for (const { table, bytes } of work) this.#bytes.set(table, (this.#bytes.get(table) ?? 0) + bytes)
    const kept = new Map<number, number>()
    for (const tables of keyLevelsOf(version).slice(0, -1))
      for (const { number } of tables) {
        const bytes = this.#bytes.get(number)
        if (bytes !== undefined) kept.set(number, bytes)
      }
    this.#bytes = kept
    this.#version = version
  }
}
