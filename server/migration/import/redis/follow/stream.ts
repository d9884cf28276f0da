// The replication stream of a master, from its reception until it is applied: the spool that buffers it, and its parser.

import { randomUUID } from 'node:crypto'
import { unlinkSync } from 'node:fs'
import { noBytes } from '../../../../../lib/internal/base.ts'
import { TemporaryDirectory } from '../../../../../lib/internal/tools.ts'
import { freeBytesAt } from '../../../../base/files/free-bytes.ts'
import { type CommandRequest, wordOf } from '../../../../base/protocol/description.ts'
import { exit, exitCodes, messageOf } from '../../../../tooling/terminal/exit.ts'
import { ArrayParser } from '../../resp-arrays.ts'
import { createFile, scratchPlace, type TemporaryFile } from '../temporary-file.ts'

interface Segment {
  readonly file: TemporaryFile
  written: number
  read: number
}

const segmentBytes = 32 * 2 ** 20
const segmentsMax = 256
/** The free space that the spool leaves on its disk, which the target may use too. */
const reserveBytes = 2 ** 30

/**
 * A queue of bytes in temporary files. It takes the stream while the snapshot is copied or the target is slow, because
 * Redis drops a replica that does not read. Its files have no names, so none stays after a kill.
 */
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
    return this.#segments.length < segmentsMax && freeBytesAt(this.#directory) > reserveBytes
  }

  append(chunk: Buffer): void {
    try {
      const last = this.#segments.at(-1)
      const segment = last !== undefined && last.written < segmentBytes ? last : this.#add()
      segment.file.writeAt(segment.written, chunk)
      segment.written += chunk.length
      this.bytes += chunk.length
    } catch (error) {
      const parent = TemporaryDirectory.parentOf(this.#directory)
      const fault = `The writes of the source cannot be stored in ${parent}: ${messageOf(error)}.`
      throw exit(exitCodes.failed, `${fault} TMPDIR names another directory for them.`)
    }
  }

  take(bytesMax: number): Buffer | undefined {
    if (this.bytes === 0) return undefined
    const segment = this.#segments[0] as Segment
    const chunk = Buffer.allocUnsafe(Math.min(bytesMax, segment.written - segment.read))
    const length = segment.file.readAt(segment.read, chunk)
    segment.read += length
    this.bytes -= length
    if (segment.read >= Math.max(segment.written, segmentBytes)) this.#segments.shift()?.file.close()
    return chunk.subarray(0, length)
  }

  close(): void {
    for (const { file } of this.#segments.splice(0)) file.close()
    this.bytes = 0
  }

  #add(): Segment {
    const place = scratchPlace(this.#directory, randomUUID())
    const segment = { file: createFile(place), written: 0, read: 0 }
    this.#segments.push(segment)
    unlinkSync(place.path)
    return segment
  }
}

export interface Transaction {
  readonly commands: readonly CommandRequest[]
  /** The replication offset of the last byte of the transaction. */
  readonly offset: number
}

const chunkBytes = 2 ** 16
/** The limits of a transaction, which is held in memory as a whole. They leave room for the longest string of Redis. */
const transactionMax = { bytes: 576 * 2 ** 20, words: 2 ** 22 } as const
const star = 0x2a

/** Divides the replication stream into transactions. A command outside of MULTI and EXEC is a transaction by itself. */
export class TransactionReader {
  readonly #spool: Pick<Spool, 'take'>
  readonly #parser = new ArrayParser((what) => this.#fault(what))
  #bytes: Buffer = noBytes
  #at = 0
  /** The chunks that were taken from the spool to complete the command at the end of `#bytes`. */
  #chunks: Buffer[] = []
  #missingBytes = 0
  #offset: number
  #startOffset: number
  /** The commands since MULTI; undefined outside of MULTI and EXEC. */
  #queued: CommandRequest[] | undefined
  #words = 0

  constructor(spool: Pick<Spool, 'take'>, offset: number) {
    this.#spool = spool
    this.#offset = this.#startOffset = offset
  }

  /** Returns the next transaction, or undefined if the spool does not have all of it yet. */
  next(): Transaction | undefined {
    for (let command = this.#command(); command !== undefined; command = this.#command()) {
      if (command.name === 'MULTI') this.#queued ??= []
      else if (this.#queued !== undefined && command.name !== 'EXEC') this.#queued.push(command)
      else {
        const commands = this.#queued ?? [command]
        this.#queued = undefined
        this.#startOffset = this.#offset
        this.#words = 0
        return { commands, offset: this.#offset }
      }
    }
    return undefined
  }

  #command(): CommandRequest | undefined {
    while (this.#fill()) {
      if (this.#bytes[this.#at] !== star) throw this.#fault('no command begins here')
      const args = this.#parser.parse(this.#bytes, this.#at)
      if (args === undefined) {
        this.#missingBytes = Math.max(1, this.#parser.wordEnd - this.#bytes.length)
        const count = Number.parseInt(this.#bytes.toString('latin1', this.#at + 1, this.#at + 12), 10)
        this.#checkSize(this.#bytes.length - this.#at + this.#missingBytes, count || 0)
        continue
      }
      this.#offset += this.#parser.next - this.#at
      this.#at = this.#parser.next
      this.#words += args.length
      this.#checkSize(0, 0)
      return { name: wordOf(args.shift() ?? noBytes), args }
    }
    return undefined
  }

  /** Takes bytes from the spool until `#bytes` may hold a whole command. Returns false if the spool has too few. */
  #fill(): boolean {
    const rest = this.#bytes.length - this.#at
    if (rest > 0 && this.#missingBytes <= 0) return true
    do {
      // A long command is parsed again each time, so the reads grow with it.
      const chunk = this.#spool.take(Math.max(chunkBytes, rest))
      if (chunk === undefined) return false
      this.#chunks.push(chunk)
      this.#missingBytes -= chunk.length
    } while (this.#missingBytes > 0)
    this.#bytes = Buffer.concat([this.#bytes.subarray(this.#at), ...this.#chunks])
    this.#chunks = []
    this.#at = this.#missingBytes = 0
    return true
  }

  #checkSize(comingBytes: number, comingWords: number): void {
    if (
      this.#offset - this.#startOffset + comingBytes > transactionMax.bytes ||
      this.#words + comingWords > transactionMax.words
    )
      throw this.#fault(
        `a transaction may have ${transactionMax.bytes / 2 ** 20} MiB and ${transactionMax.words} arguments`
      )
  }

  #fault(what: string): Error {
    return exit(exitCodes.failed, `The writes of the source cannot be read at offset ${this.#offset}: ${what}.`)
  }
}
