// ReplayOutcome: the content of the scratch database after the replay, as the items of an import.
import { noBytes } from '../../../../../lib/internal/base.ts'
import { Databases, type KeySpace } from '../../../../core/store/databases.ts'
import { databaseIndexes, keyBytesMax } from '../../../../core/store/store.ts'
import { type PageEntry, type RangeFlags, rangeOf } from '../../../../tooling/connection/range.ts'
import { pagesOfSpace } from '../../../export/sources.ts'
import type { FileEntry } from '../../entry.ts'
import type { Input } from '../../input.ts'
import type { Item } from '../../read.ts'
import type { Findings, RdbOptions } from '../rdb-check.ts'
import { libraryOf, placeIn } from '../rdb-file.ts'
import { decodeMark, type Mark } from './marks.ts'
import { type Replay, slotOf } from './replay.ts'
import type { ScratchResult } from './scratch.ts'

type Source = Omit<Input, 'close'>

/** For the progress, a key of the scratch database counts as this many bytes of an RDB file. */
const bytesPerKey = 100

export class ReplayOutcome {
  readonly hasOneTarget: boolean
  /** After `check`: whether a command is the reason why a key cannot be imported. */
  needsRewrite = false
  readonly #scratch: ScratchResult
  readonly #replay: Replay
  readonly #options: RdbOptions
  readonly #prefix: Buffer
  /** The databases to import, by the numbers that they have in Redis. */
  readonly #spaces = new Map<number, KeySpace>()
  #keysDone = 0

  constructor(scratch: ScratchResult, replay: Replay, options: RdbOptions) {
    this.hasOneTarget = options.db !== undefined || options.space !== undefined
    this.#scratch = scratch
    this.#replay = replay
    this.#options = options
    this.#prefix = Buffer.from(options.prefix ?? '')
    const databases = new Databases(scratch.database, () => false)
    for (const slot of databaseIndexes) {
      const number = slotOf(slot, options)
      if ((options.sourceDb ?? number) === number && databases.storedIdOf(slot) !== undefined)
        this.#spaces.set(number, databases.spaceOf(slot))
    }
  }

  async check(findings: Findings): Promise<void> {
    for (const code of this.#scratch.libraries) findings.addLibrary(code.length)
    const mayRefuse = this.#scratch.hasMarks || this.#replay.hasLongKeys || this.#prefix.length > 0
    // One key shows that a database is not empty.
    for await (const [database, page] of this.#pages(mayRefuse ? {} : { limit: 1 })) {
      for (const entry of page) {
        const long = this.#replay.longKeyOf(entry.key)
        const mark = long?.mark ?? this.#markOf(entry)
        const place = mark === undefined ? '' : ` (${mark.file}, offset ${mark.offset})`
        const refusal = mark?.reason ?? (this.#fits(entry) ? undefined : `a key has at most ${keyBytesMax} bytes`)
        findings.addKey({ key: long?.key ?? entry.key, type: -1, database }, refusal, place)
        this.needsRewrite ||= long === undefined && mark?.isOfCommand === true
      }
    }
  }

  /** The input with the items of `first`, and then its own. */
  after(first: Source | undefined, name: string): Source {
    const keyCount = [...this.#spaces.values()].reduce(
      (sum, space) => sum + space.estimateCount({ collections: true }),
      1
    )
    return {
      name,
      noun: 'entries',
      total: (first?.total ?? 0) + keyCount * bytesPerKey,
      done: () => (first?.done() ?? 0) + this.#keysDone * bytesPerKey,
      placeOf: placeIn(name),
      items: () => this.#items(first)
    }
  }

  async *#items(first: Source | undefined): AsyncGenerator<Iterable<Item>> {
    yield this.#scratch.libraries.map((code) => libraryOf(code, 0, this.#options))
    yield* first?.items() ?? []
    yield* this.#entries()
  }

  async *#entries(): AsyncGenerator<FileEntry[]> {
    for await (const [database, page] of this.#pages()) {
      let entries: FileEntry[] = []
      for (const stored of page) {
        const { key, value = noBytes, expiresAt, collection } = stored
        if (this.#replay.longKeyOf(key) !== undefined || this.#markOf(stored) !== undefined || !this.#fits(stored))
          continue
        const whole = this.#prefix.length === 0 ? key : Buffer.concat([this.#prefix, key])
        const entry = { line: 0, key: whole, value, expiresAt, db: this.hasOneTarget ? undefined : database }
        if (collection === undefined || (expiresAt ?? Number.POSITIVE_INFINITY) <= this.#options.nowMs) {
          entries.push({ ...entry, isDocument: !this.#replay.plainKeys.has(key) })
          continue
        }
        const { type, elementCount: size } = collection
        let offset = 0
        for await (const elements of collection.portions()) {
          if (elements.length > 0) entries.push({ ...entry, part: { type, size, offset, elements }, isChecked: true })
          offset += elements.length
          yield entries
          entries = []
        }
      }
      yield entries
      this.#keysDone += page.length
    }
  }

  async *#pages(range: RangeFlags = {}): AsyncGenerator<readonly [number, readonly PageEntry[]]> {
    for (const [number, space] of this.#spaces) {
      const pages = await pagesOfSpace(this.#scratch.database, space)
      for await (const page of pages(rangeOf(range))) yield [number, page]
    }
  }

  #markOf({ value }: PageEntry): Mark | undefined {
    return this.#scratch.hasMarks && value !== undefined ? decodeMark(value) : undefined
  }

  #fits({ key }: PageEntry): boolean {
    return this.#prefix.length + key.length <= keyBytesMax
  }
}
