// Reports of the reads that an I/O thread has answered, for the main thread's statistics and its record of the keys in use.
// A report consists of numbers of 32 bits. It names a command by its position in the table of all commands.
import { keyHash, tableHash } from '../../../lib/internal/base.ts'
import { payloadBytesMax } from '../../base/net/threads/channel.ts'
import { toMain } from '../../base/net/threads/records.ts'
import type { Report } from '../../base/net/threads/socket-host.ts'
import type { CommandDescription } from '../../base/protocol/description.ts'
import type { ServerView } from '../commands/base/caller.ts'

const kinds = {
  /** The numbers of `tallied`, and then pairs of a command and its calls. */
  tally: toMain.report,
  /** The `keyHash` and the `tableHash` of each key that was read. */
  keys: toMain.report + 1
} as const

const tallied = { hits: 0, misses: 1, received: 2, sent: 3, chunks: 4, nanosEach: 5, length: 6 } as const

/** Collects the reads of one turn on an I/O thread. */
export class ReadTally {
  readonly #numbers: Int32Array
  #used: number = tallied.length
  /** For each command, where `#numbers` counts its calls; 0 if there are none. */
  readonly #places: Int32Array
  #calls = 0
  readonly #hashes = new Int32Array(2 * Math.floor(payloadBytesMax / 8))
  #hashCount = 0

  constructor(commandCount: number) {
    this.#numbers = new Int32Array(tallied.length + 2 * commandCount)
    this.#places = new Int32Array(commandCount)
  }

  addChunk(receivedBytes: number, sentBytes: number): void {
    this.#add(tallied.received, receivedBytes)
    this.#add(tallied.sent, sentBytes)
    this.#add(tallied.chunks, 1)
  }

  addLookups(hits: number, misses: number): void {
    this.#add(tallied.hits, hits)
    this.#add(tallied.misses, misses)
  }

  addCalls(command: number, count: number): void {
    if (this.#places[command] === 0) {
      this.#numbers[this.#used++] = command
      this.#places[command] = this.#used++
    }
    this.#add(this.#places[command] as number, count)
    this.#calls += count
  }

  addKey(bytes: Uint8Array, start: number, end: number, report: Report): void {
    if (this.#hashCount === this.#hashes.length) this.#sendKeys(report)
    this.#hashes[this.#hashCount++] = keyHash(bytes, start, end)
    this.#hashes[this.#hashCount++] = tableHash(bytes, start, end)
  }

  /** Divides the time equally among the calls, and starts again from 0. */
  send(micros: number, report: Report): void {
    const numbers = this.#numbers
    if (this.#calls > 0) {
      numbers[tallied.nanosEach] = Math.min((1_000 * micros) / this.#calls, 2 ** 30)
      report(kinds.tally, new Uint8Array(numbers.buffer, 0, 4 * this.#used))
      this.#sendKeys(report)
    }
    for (let at: number = tallied.length; at < this.#used; at += 2) this.#places[numbers[at] as number] = 0
    numbers.fill(0, 0, this.#used)
    this.#used = tallied.length
    this.#calls = 0
  }

  #add(at: number, count: number): void {
    this.#numbers[at] = (this.#numbers[at] as number) + count
  }

  #sendKeys(report: Report): void {
    report(kinds.keys, new Uint8Array(this.#hashes.buffer, 0, 4 * this.#hashCount))
    this.#hashCount = 0
  }
}

/** Takes a report on the main thread. */
export function applyReport(
  kind: number,
  payload: Uint8Array,
  { activity, statistics }: ServerView,
  commands: readonly CommandDescription[]
): void {
  const numbers = new Int32Array(payload.buffer, payload.byteOffset, payload.length / 4)
  const at = (position: number): number => numbers[position] as number
  if (kind === kinds.keys) {
    for (let i = 0; i < numbers.length; i += 2) activity.usage.noteHashes(at(i) >>> 0, at(i + 1))
    return
  }
  const { counts } = statistics
  counts.hits += at(tallied.hits)
  counts.misses += at(tallied.misses)
  counts.bytesReceived += at(tallied.received)
  counts.bytesSent += at(tallied.sent)
  counts.socketReads += at(tallied.chunks)
  counts.socketWrites += at(tallied.chunks)
  for (let i: number = tallied.length; i < numbers.length; i += 2)
    statistics.add((commands[at(i)] as CommandDescription).name, at(tallied.nanosEach) / 1_000, at(i + 1))
}
