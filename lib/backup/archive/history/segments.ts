// HistorySegments: writes records that are already in tables as the log of a directory, with their indexes, sequences
// and times. It removes the oldest segments beyond its size.

import native from '#native'
import { noBytes } from '../../../base/empty.ts'
import { join, walName } from '../../../disk/files.ts'
import { callNative, type Disk } from '../../../disk/fs.ts'
import { outcome } from '../../../disk/jobs.ts'
import { framed, kindNumbers } from '../../../engine/log/entry.ts'
import type { Position } from '../log/log-object.ts'
import type { PackedRecord } from './packed-records.ts'

export interface SegmentsContext {
  readonly disk: Disk
  readonly directory: string
  readonly random: (bytes: number) => Uint8Array
}

const segmentBytesMin = 32 << 10
const segmentBytesMax = 2 << 20

export class HistorySegments {
  readonly #context: SegmentsContext
  readonly #written: { readonly number: number; readonly bytes: number; readonly sequence: number }[] = []
  /** Has only a log. */
  #engine: native.Engine | undefined
  /** About the size of the segment that is being filled; 0 if there is none. */
  #bytes = 0
  #number = 0
  bytesMax = 0
  /** The position after the last record; undefined if there is none. */
  last: Position | undefined

  constructor(context: SegmentsContext) {
    this.#context = context
  }

  /** A record that does not continue the earlier ones replaces them. */
  async append({ count, term, index, firstSequence, timeMs, payload }: PackedRecord): Promise<void> {
    const { last } = this
    if (payload.length >= this.bytesMax) return this.clear()
    if (last && (index !== last.index + 1 || term < last.term || firstSequence <= last.sequence)) await this.clear()
    const engine = this.#engine ?? this.#openLog({ index: index - 1, term, sequence: firstSequence - 1, timeMs })
    if (this.#bytes === 0) await this.#beginSegment(engine)
    const kind = payload.length === 0 ? kindNumbers.noop : kindNumbers.batches
    const frame = framed(payload)
    callNative(() =>
      native.appendRecord(engine, kind, term, index, timeMs, count, frame, payload.length, firstSequence)
    )
    this.#bytes += frame.length
    this.last = { index, term, sequence: firstSequence + count - 1, timeMs }
    if (this.#bytes >= Math.min(segmentBytesMax, Math.max(segmentBytesMin, this.bytesMax / 16))) await this.endSegment()
  }

  #openLog(after: Position): native.Engine {
    const { executor, fs } = this.#context.disk
    const state = { ...after, hardTerm: 0, hardVote: 0, hardCommit: 0, syncedIndex: after.index }
    this.#engine = native.createEngine(executor, fs, 0)
    native.openWal(this.#engine, state, noBytes)
    return this.#engine
  }

  async #beginSegment(engine: native.Engine): Promise<void> {
    const { random } = this.#context
    const number = ++this.#number
    const segment = await outcome(native.createSegment(engine, this.#pathOf(number), segmentBytesMin, segmentBytesMax))
    try {
      callNative(() => native.activateSegment(engine, segment, number, random(16), random(8)))
    } finally {
      native.release(segment)
    }
  }

  /** Syncs the segment that is being filled. The next record begins another one. */
  async endSegment(): Promise<void> {
    const engine = this.#engine
    const last = this.last
    if (engine === undefined || last === undefined || this.#bytes === 0) return
    await outcome(native.trimWal(engine, 0))
    await outcome(native.syncJob(engine, false))
    // This only closes the files of the earlier segments.
    native.dropSegments(engine, last.index)
    while (this.#written.reduce((sum, { bytes }) => sum + bytes, 0) > this.bytesMax) await this.#drop(1)
    const bytes = native.walSizes(engine).activeUsedBytes
    this.#written.push({ number: this.#number, bytes, sequence: last.sequence })
    this.#bytes = 0
  }

  async clear(): Promise<void> {
    this.release()
    if (this.#bytes > 0) await this.#context.disk.unlink(this.#pathOf(this.#number))
    this.#bytes = 0
    this.last = undefined
    await this.#drop(this.#written.length)
  }

  /** Removes the segments that end at this sequence or before it. */
  dropThrough(sequence: number): Promise<void> {
    return this.#drop(this.#written.filter((one) => one.sequence <= sequence).length)
  }

  async #drop(count: number): Promise<void> {
    for (const { number } of this.#written.splice(0, count)) await this.#context.disk.unlink(this.#pathOf(number))
  }

  #pathOf(number: number): string {
    return join(this.#context.directory, walName(number))
  }

  release(): void {
    if (this.#engine !== undefined) native.release(this.#engine)
    this.#engine = undefined
  }
}
