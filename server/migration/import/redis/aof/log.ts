// Reads the commands of one append-only file. Between them may stand annotations, such as `#TS:1767225600\r\n`.
import { setImmediate } from 'node:timers/promises'
import { wordOf } from '../../../../base/protocol/description.ts'
import { lineFeed } from '../../../../base/protocol/line-ends.ts'
import { type Exit, exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { ArrayParser, isLineEnd, wrongLength } from '../../resp-arrays.ts'
import type { OpenFile } from '../open-file.ts'

/** The bytes of an open file from `start` to `end`. */
export interface Log {
  readonly name: string
  readonly file: Pick<OpenFile, 'bytesAt'>
  readonly start: number
  readonly end: number
}

export interface LoggedCommand {
  readonly offset: number
  /** In upper case. */
  readonly name: string
  readonly args: readonly Buffer[]
}

const chunkBytes = 2 ** 16
const annotationBytesMax = 1_024
const hash = 0x23
const star = 0x2a

export class LogReader {
  /** The offset behind the last complete command or annotation. */
  offset: number
  /** The number of commands that are not cut off, without SELECT. */
  count = 0
  /** The offset of a MULTI whose EXEC has not come yet. */
  #transactionAt: number | undefined
  #queued = 0
  readonly #log: Log
  readonly #parser = new ArrayParser((what) => this.#fault(what))

  constructor(log: Log) {
    this.#log = log
    this.offset = log.start
  }

  /** After the reading: what the end of the file cuts off, and where that begins. */
  get cut(): { readonly what: 'command' | 'transaction'; readonly offset: number } | undefined {
    if (this.#transactionAt !== undefined) return { what: 'transaction', offset: this.#transactionAt }
    return this.offset < this.#log.end ? { what: 'command', offset: this.offset } : undefined
  }

  /** Yields the commands in batches, without MULTI and EXEC. Those of a transaction that is cut off are included. */
  async *commands(): AsyncGenerator<readonly LoggedCommand[]> {
    const { file, end } = this.#log
    for (let length = chunkBytes; this.offset < end;) {
      const start = this.offset
      const bytes = file.bytesAt(start, Math.min(length, end - start))
      yield this.#parse(bytes)
      // Signals are handled between turns of the event loop.
      await setImmediate()
      if (start + bytes.length === end) return
      if (this.offset > start) length = chunkBytes
      else {
        // A damaged length must not take memory.
        const { wordEnd } = this.#parser
        if (start + wordEnd > end) return
        if (wordEnd > 0 && !isLineEnd(file.bytesAt(start + wordEnd - 2, 2), 0)) throw this.#fault(wrongLength)
        length = Math.max(2 * length, wordEnd + chunkBytes)
      }
    }
  }

  #parse(bytes: Buffer): LoggedCommand[] {
    const commands: LoggedCommand[] = []
    for (let at = 0; at < bytes.length;) {
      const next = bytes[at] === hash ? this.#skipAnnotation(bytes, at) : this.#addCommand(bytes, at, commands)
      if (next === undefined) break
      this.offset += next - at
      at = next
    }
    return commands
  }

  #skipAnnotation(bytes: Buffer, at: number): number | undefined {
    const length = bytes.subarray(at, at + annotationBytesMax).indexOf(lineFeed) + 1
    if (length === 0 && bytes.length - at >= annotationBytesMax) throw this.#fault('this annotation has no end')
    return length === 0 ? undefined : at + length
  }

  #addCommand(bytes: Buffer, at: number, commands: LoggedCommand[]): number | undefined {
    if (bytes[at] !== star)
      throw this.#fault('no command begins here; for commands in plain lines, give --format redis')
    const args = this.#parser.parse(bytes, at)
    if (args === undefined) return undefined
    const first = args.shift()
    if (first === undefined) throw this.#fault('this command is empty')
    const name = wordOf(first)
    if (name === 'MULTI') this.#transactionAt ??= this.offset
    else if (name === 'EXEC') this.#transactionAt = undefined
    else commands.push({ offset: this.offset, name, args })
    if (name !== 'MULTI' && name !== 'EXEC' && name !== 'SELECT') this.#queued++
    if (this.#transactionAt === undefined) {
      this.count += this.#queued
      this.#queued = 0
    }
    return this.#parser.next
  }

  #fault(what: string): Exit {
    const advice = 'Copy the file again; "redis-check-aof --fix" can cut a copy off at that place'
    return exit(exitCodes.failed, `${this.#log.name} is damaged at offset ${this.offset}: ${what}. ${advice}.`)
  }
}
