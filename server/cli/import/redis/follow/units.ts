// UnitReader: divides the replication stream into *units*: single commands, and all commands between MULTI and EXEC.
import { noBytes } from '../../../../../lib/internal/base.ts'
import { type CommandRequest, wordOf } from '../../../../base/protocol/description.ts'
import { exit, exitCodes } from '../../../../cli/terminal/exit.ts'
import { ArrayParser } from '../../resp-arrays.ts'
import type { Spool } from './spool.ts'

export interface Unit {
  readonly commands: readonly CommandRequest[]
  /** The offset of its last byte, as Redis counts. */
  readonly offset: number
}

const chunkBytes = 2 ** 16
/** A unit is in memory as a whole. The bytes leave room for the longest string of Redis. */
const unitMax = { bytes: 576 * 2 ** 20, words: 2 ** 22 } as const
const star = 0x2a

export class UnitReader {
  readonly #spool: Pick<Spool, 'take'>
  readonly #parser = new ArrayParser((what) => this.#fault(what))
  #bytes: Buffer = noBytes
  #at = 0
  /** What has been taken since `#bytes` were found to end within a command. */
  #chunks: Buffer[] = []
  #missingBytes = 0
  #offset: number
  #unitStart: number
  #transaction: CommandRequest[] | undefined
  #words = 0

  constructor(spool: Pick<Spool, 'take'>, offset: number) {
    this.#spool = spool
    this.#offset = this.#unitStart = offset
  }

  /** Undefined if the spool has no complete one. */
  next(): Unit | undefined {
    for (let command = this.#command(); command !== undefined; command = this.#command()) {
      if (command.name === 'MULTI') this.#transaction ??= []
      else if (this.#transaction !== undefined && command.name !== 'EXEC') this.#transaction.push(command)
      else {
        const commands = this.#transaction ?? [command]
        this.#transaction = undefined
        this.#unitStart = this.#offset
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

  /** Returns whether there are bytes that may be a whole command. */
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
    if (this.#offset - this.#unitStart + comingBytes > unitMax.bytes || this.#words + comingWords > unitMax.words)
      throw this.#fault(`a transaction may have ${unitMax.bytes / 2 ** 20} MiB and ${unitMax.words} arguments`)
  }

  #fault(what: string): Error {
    return exit(exitCodes.failed, `The writes of the source cannot be read at offset ${this.#offset}: ${what}.`)
  }
}
