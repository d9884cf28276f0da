// HistorySegments: writes records that are already in tables as segments of a log (native/core/wal/format.h). Unlike the
// log of an open database, it keeps their indexes, sequences and times. It removes the oldest segments beyond its size.

import native from '#native'
import { frameStartBytes } from '../../../bytes/frame.ts'
import { join, walName } from '../../../disk/files.ts'
import type { Disk } from '../../../disk/fs.ts'
import { kindNumbers } from '../../../engine/log/entry.ts'
import type { Position } from '../log-object.ts'
import type { PackedRecord } from './packed-records.ts'

export interface SegmentsContext {
  readonly disk: Disk
  readonly directory: string
  readonly random: (bytes: number) => Uint8Array
}

const headerBytes = 144
const formatVersion = 1
const segmentBytesMin = 32 << 10
const segmentBytesMax = 2 << 20

const bytesOf = ({ payload }: PackedRecord): number => frameStartBytes + Math.ceil(payload.length / 8) * 8

function putNumbers(bytes: Buffer, offset: number, numbers: readonly number[]): void {
  for (const [at, number] of numbers.entries()) bytes.writeBigUInt64LE(BigInt(number), offset + 8 * at)
}

export class HistorySegments {
  readonly #context: SegmentsContext
  readonly #written: { readonly number: number; readonly bytes: number; readonly sequence: number }[] = []
  /** The segment that is being filled, and its used size. */
  #segment: Buffer | undefined
  #bytes = 0
  #number = 0
  bytesMax = 0
  /** The position after the last record; undefined if there is none. */
  last: Position | undefined

  constructor(context: SegmentsContext) {
    this.#context = context
  }

  /** A record that does not continue the earlier ones replaces them. */
  async append(record: PackedRecord): Promise<void> {
    const { count, term, index, firstSequence, timeMs, payload } = record
    const [{ last }, bytes] = [this, bytesOf(record)]
    if (bytes > this.bytesMax) return this.clear()
    if (last && (index !== last.index + 1 || term < last.term || firstSequence <= last.sequence)) await this.clear()
    if (this.#bytes + bytes > (this.#segment?.length ?? 0)) await this.flush()
    this.#segment ??= this.#begin(this.last ?? { index: index - 1, term, sequence: firstSequence - 1, timeMs }, bytes)
    const frame = this.#segment.subarray(this.#bytes, this.#bytes + frameStartBytes + payload.length)
    frame.writeUInt32LE(payload.length, 4)
    frame.set([payload.length === 0 ? kindNumbers.noop : kindNumbers.batches, formatVersion], 8)
    frame.writeUInt32LE(count, 12)
    // The life id is that of the header.
    this.#segment.copy(frame, 16, 40, 48)
    putNumbers(frame, 24, [term, index, firstSequence, timeMs, index - 1])
    frame.set(payload, frameStartBytes)
    frame.writeUInt32LE(native.crc32c(frame.subarray(4)) >>> 0, 0)
    this.#bytes += bytes
    this.last = { index, term, sequence: firstSequence + count - 1, timeMs }
  }

  #begin({ index, term, sequence, timeMs }: Position, recordBytes: number): Buffer {
    const usualBytes = Math.min(segmentBytesMax, Math.max(segmentBytesMin, Math.floor(this.bytesMax / 16)))
    const segment = Buffer.alloc(Math.max(usualBytes, headerBytes + recordBytes))
    const previous = this.#written.at(-1)
    segment.write('VARVEWAL')
    segment.writeUInt32LE(formatVersion, 12)
    segment.writeUInt32LE(headerBytes, 16)
    segment.set(this.#context.random(16), 24)
    segment.set(this.#context.random(8), 40)
    putNumbers(segment, 48, [++this.#number, index, term, sequence, timeMs, index])
    if (previous !== undefined) putNumbers(segment, 120, [previous.number, previous.bytes, previous.bytes])
    segment.writeUInt32LE(native.crc32c(segment.subarray(12, headerBytes)) >>> 0, 8)
    this.#bytes = headerBytes
    return segment
  }

  /** Writes and syncs the segment that is being filled. */
  async flush(): Promise<void> {
    if (this.#segment === undefined) return
    await this.#shortenTo(this.bytesMax)
    await this.#context.disk.writeFile(this.#pathOf(this.#number), this.#segment.subarray(0, this.#bytes))
    this.#written.push({ number: this.#number, bytes: this.#bytes, sequence: this.last?.sequence ?? 0 })
    this.#segment = undefined
  }

  clear(): Promise<void> {
    this.#segment = this.last = undefined
    return this.#shortenTo(0)
  }

  async #shortenTo(bytesMax: number): Promise<void> {
    while (this.#written.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax) await this.#drop(1)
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
}
