// Spool: a queue of bytes in temporary files. It takes the stream while the snapshot is copied or the target is slow,
// because Redis drops a replica that does not read. Its files have no names, so none stays after a kill.
import { randomUUID } from 'node:crypto'
import { closeSync, openSync, readSync, statfsSync, unlinkSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { exit, exitCodes, messageOf } from '../../../../cli/terminal/exit.ts'

interface Segment {
  readonly file: number
  written: number
  read: number
}

const segmentBytes = 32 * 2 ** 20
const segmentsMax = 256
/** The target may use the same disk. */
const reserveBytes = 2 ** 30

export class Spool {
  /** The number of bytes that have not been taken. */
  bytes = 0
  readonly #directory: string
  readonly #segments: Segment[] = []

  constructor(directory: string) {
    this.#directory = directory
  }

  get hasRoom(): boolean {
    if (this.bytes < segmentBytes || (this.#segments.at(-1) as Segment).written < segmentBytes) return true
    const { bavail, blocks, bsize } = statfsSync(this.#directory)
    return this.#segments.length < segmentsMax && (blocks === 0 || bavail * bsize > reserveBytes)
  }

  append(chunk: Buffer): void {
    try {
      const last = this.#segments.at(-1)
      const segment = last !== undefined && last.written < segmentBytes ? last : this.#add()
      for (let at = 0; at < chunk.length; ) at += writeSync(segment.file, chunk, at)
      segment.written += chunk.length
      this.bytes += chunk.length
    } catch (error) {
      const fault = `The writes of the source cannot be stored in ${dirname(this.#directory)}: ${messageOf(error)}.`
      throw exit(exitCodes.failed, `${fault} TMPDIR names another directory for them.`)
    }
  }

  /** Undefined if it is empty. */
  take(bytesMax: number): Buffer | undefined {
    if (this.bytes === 0) return undefined
    const segment = this.#segments[0] as Segment
    const chunk = Buffer.allocUnsafe(Math.min(bytesMax, segment.written - segment.read))
    const length = readSync(segment.file, chunk, 0, chunk.length, segment.read)
    segment.read += length
    this.bytes -= length
    if (segment.read >= Math.max(segment.written, segmentBytes)) closeSync((this.#segments.shift() as Segment).file)
    return chunk.subarray(0, length)
  }

  close(): void {
    for (const { file } of this.#segments.splice(0)) closeSync(file)
    this.bytes = 0
  }

  #add(): Segment {
    const path = join(this.#directory, randomUUID())
    const segment = { file: openSync(path, 'wx+', 0o600), written: 0, read: 0 }
    this.#segments.push(segment)
    unlinkSync(path)
    return segment
  }
}
