// LiveIndex: an index that this process has declared. Every write maintains it from then on. In the background it adds
// the entries that existed before (the build), and removes the index entries of large deleted ranges (the sweep). Both
// read the latest state and write in one synchronous step, so they cannot undo a concurrent write.

import { toVarveError, VarveError } from '../base/errors.ts'
import { timers } from '../base/timers.ts'
import type { Batch } from '../bytes/batch.ts'
import type { Reader } from '../read/reader.ts'
import type { Snapshot } from '../read/snapshot.ts'
import { bytesOf, textOf } from '../write/pending.ts'
import { checkNotDropped, type KnownSpace } from '../write/spaces.ts'
import type { Definition } from './definition.ts'
import { derive, type Effect, noEffect, type Target } from './derive.ts'
import { deleteMark, hasMark, type IndexRecord, markedAt, putMark } from './records.ts'
import { beyond, everything } from './spans.ts'
import type { IndexStore, Scan } from './store.ts'

/** The time for which one step of background work should hold the event loop. */
const stepMs = 2
const stepKeysMax = 256

export class LiveIndex implements Target {
  readonly store: IndexStore
  readonly space: KnownSpace
  readonly record: IndexRecord
  readonly definition: Definition
  readonly indexReader: Reader
  readonly spaceReader: Reader
  ready: Promise<void> = Promise.resolve()
  isComplete = true
  /** Why the index cannot be used any more. */
  failure: Error | undefined
  /** Snapshots from this sequence on show the complete index. */
  #completeSequence = 0
  /** The number of large deleted ranges whose index entries may still exist. */
  #unswept = 0
  #sweeping: Promise<void> | undefined

  constructor(store: IndexStore, space: KnownSpace, record: IndexRecord, definition: Definition) {
    this.store = store
    this.space = space
    this.record = record
    this.definition = definition
    this.indexReader = store.reader(record.id)
    this.spaceReader = store.reader(space.id)
  }

  get isSwept(): boolean {
    return this.#unswept === 0
  }

  /** Throws if the index cannot be read, or not at this snapshot. */
  check(snapshot?: Snapshot): void {
    this.store.context.checkOpen()
    checkNotDropped(this.space)
    if (this.failure !== undefined) throw this.failure
    if (snapshot === undefined || snapshot.check() >= this.#completeSequence) return
    throw new VarveError(
      'VARVE_INVALID_ARGUMENT',
      `The snapshot is older than the index '${this.record.name}'. Wait for index.ready before you make it.`
    )
  }

  /** Reads the marks of an index that another thread or process maintains. */
  follow(): void {
    const { id, name } = this.record
    const sequence = markedAt(this.store, id, 'complete')
    this.#unswept = hasMark(this.store, id, 'swept') ? 0 : 1
    if (sequence !== undefined) this.#completeSequence = sequence
    else
      this.failure ??= new VarveError(
        'VARVE_CLOSED',
        `The index '${name}' is outdated: the writer has not declared it.`
      )
  }

  apply(effect: Effect, batch: Batch): void {
    derive(this, effect, batch)
    if (effect.ranges.length === 0) return
    deleteMark(batch, this.record.id, 'swept')
    this.sweepSoon()
  }

  /** Starts the build after `begun`, the write of the record. */
  build(begun: Promise<void>): void {
    this.isComplete = false
    this.ready = begun.then(() => this.#build())
    this.ready.catch((error) => {
      this.failure ??= toVarveError(error)
      this.#report('building', error)
    })
  }

  async #build(): Promise<void> {
    const { store, space } = this
    const { onProgress } = this.definition
    // The build ends at the present last key, so it ends even if keys are appended all the time.
    const [last] = await store.page({ space: space.id, span: everything, reverse: true, values: false }, 1)
    const span = { start: '', end: `${last?.[0] ?? ''}\0` }
    const total = onProgress === undefined ? 0 : await store.count(space.id, span, 2 ** 40)
    let done = 0
    const steps = this.#steps({ space: space.id, span, values: false }, (keys, batch) => {
      const effect = noEffect(store.context.time.now())
      for (const key of keys)
        effect.entries.set(key, { before: undefined, after: store.entryNow(space.id, key, effect.nowMs) })
      derive(this, effect, batch)
    })
    for await (const count of steps) {
      done += count
      if (done < total) onProgress?.(done, total)
    }
    onProgress?.(done, done)
    await this.#write((batch) => putMark(batch, this.record.id, 'complete'))
    this.#completeSequence = store.context.writer.lastSequence()
    this.isComplete = true
  }

  sweepSoon(): void {
    this.#unswept++
    // The sweep must not begin inside the write that asks for it.
    this.#sweeping ??= Promise.resolve().then(() => this.#sweep())
  }

  async #sweep(): Promise<void> {
    const { id } = this.record
    try {
      this.store.context.checkWritable()
      for (let ranges = this.#unswept; ranges > 0; ranges = this.#unswept) {
        const steps = this.#steps({ space: id, span: everything, values: false }, (keys, batch) => {
          for (const key of keys) if (this.#isLeftOver(key)) batch.del(id, bytesOf(key))
        })
        for await (const _ of steps);
        await this.#write((batch) => {
          if (this.#unswept === ranges) putMark(batch, id, 'swept')
        })
        this.#unswept -= ranges
      }
    } catch (error) {
      this.#report('sweeping', error)
    } finally {
      this.#sweeping = undefined
    }
  }

  #isLeftOver(key: string): boolean {
    const { store, definition } = this
    const entry = store.entryNow(this.record.id, key)
    if (entry === undefined) return false
    const primary = textOf(entry.value)
    return !definition
      .storedTermsOf(primary, store.entryNow(this.space.id, primary))
      .has(definition.termIn(key, primary))
  }

  // Passes all keys of a scan to `step`, and yields their number after each write. The cost of a key depends on its
  // value and on the function of the index, so the number of keys follows the time that the last step took.
  async *#steps(scan: Scan, step: (keys: string[], batch: Batch) => void): AsyncGenerator<number, void> {
    let { span } = scan
    for (let limit = 1; ; ) {
      const keys = (await this.store.page({ ...scan, span }, limit)).map(([key]) => key)
      const last = keys.at(-1)
      if (last === undefined) return
      await this.#write((batch) => {
        const startMs = timers.nowMs()
        step(keys, batch)
        limit = timers.nowMs() - startMs > stepMs ? Math.ceil(limit / 2) : Math.min(limit * 2, stepKeysMax)
      })
      await this.store.context.turn.spend(stepKeysMax)
      yield keys.length
      span = beyond(span, last, false)
    }
  }

  async #write(each: (batch: Batch) => void): Promise<void> {
    const { writer } = this.store.context
    await writer.settle()
    this.check()
    writer.settleSync()
    await writer.batch(each, false)
  }

  #report(work: string, cause: unknown): void {
    const error = toVarveError(cause)
    if (error instanceof VarveError && (error.code === 'VARVE_CLOSED' || error.code === 'VARVE_READ_ONLY')) return
    this.store.context.emit('background-error', { what: `${work} the index '${this.record.name}'`, error })
  }

  /** Resolves when the build and the sweep have ended, whether they have succeeded or not. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.ready, this.#sweeping])
  }
}
