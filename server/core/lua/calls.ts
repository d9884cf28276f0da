// Calls: the requests of one long script, on the worker thread.
//
// Without a free core, a round trip to the main thread takes ten times as long as a command. So if a command has given
// the same short reply many times, the script goes on with that reply as a guess, and its calls travel in batches. The
// main thread stops a batch after a call whose guess was wrong, so it executes only calls that the script really makes.
// The script then begins again, and gets the replies so far from a log.
//
// The script does not wait for the verdict on a full batch. It fills the next one meanwhile, so both threads work.
import { performance } from 'node:perf_hooks'
import { spellingOf } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { HostRequest } from './host.ts'
import type { Message } from './mailbox.ts'
import { batchKinds, type Report } from './thread.ts'

const batchPartsMax = 1_024
const batchBytesMax = 2 ** 16
const guessBytesMax = 16
const logBytesMax = 32 * 2 ** 20
const roundTripMsMin = 0.02

export class WrongGuess extends Error {}

/** Each `send` has to be followed by one `receive`. The answer is the number of right guesses, and the reply after them. */
export interface MainThread {
  send(report: Report, buffers: readonly Buffer[]): void
  receive(): Message<number>
}

export class Calls {
  readonly #main: MainThread
  /** By the name of the command: its last reply, and how often in a row it came. */
  readonly #last = new Map<string, { readonly reply: Buffer; count: number }>()
  #countMin = 16
  /** All replies, including the guesses that are not confirmed. Undefined once it is too large, which ends the guessing. */
  #log: Buffer[] | undefined = []
  #logBytes = 0
  #position = 0
  /** For each call, its version (1 byte), its number of words (2 bytes) and the guess, and then the words. */
  #batch: Buffer[] = []
  #batchBytes = 0
  #guessCount = 0
  /** The number of guesses in the batch that the main thread has. */
  #sentCount = 0
  #mayGuess = false
  #workMs = 0
  /** A moving average over the requests that were sent alone. */
  #roundTripMs = 0
  #resumedMs = performance.now()

  constructor(main: MainThread) {
    this.#main = main
  }

  /** Throws `WrongGuess` if the script has to begin again. */
  answer(request: HostRequest): Reply {
    const bytes = this.#log?.[this.#position] ?? this.#ask(request)
    this.#position++
    return { kind: 'encoded', bytes, count: 1 }
  }

  /** Has the remaining guesses checked. Throws `WrongGuess`. */
  confirm(): void {
    if (this.#batch.length > 0) this.#send(batchKinds.awaited)
    if (this.#sentCount > 0) this.#receive()
  }

  #ask(request: HostRequest): Buffer {
    if (request.type !== 'call') {
      this.confirm()
      if (request.type === 'check') this.#batch = [request.name.buffer, ...request.args]
      return this.#exchange(request.type === 'log' ? request : { type: 'check', version: 2 })
    }
    if (this.#batch.length >= batchPartsMax || this.#batchBytes >= batchBytesMax) this.#send(batchKinds.full)
    const words = [request.name.buffer, ...request.args]
    const { name } = spellingOf(request.name.buffer)
    const last = this.#last.get(name)
    for (const word of words) this.#batchBytes += word.length
    const guess = this.#mayGuess && last !== undefined && last.count >= this.#countMin ? last.reply : undefined
    const head = Buffer.allocUnsafe(3 + (guess?.length ?? 0))
    head.writeUInt16LE(words.length, head.writeUInt8(request.version))
    this.#batch.push(head, ...words)
    if (guess !== undefined) {
      head.set(guess, 3)
      this.#guessCount++
      this.#logBytes += 8
      this.#log?.push(guess)
      return guess
    }
    const reply = this.#exchange(batchKinds.awaited)
    if (last?.reply.equals(reply)) last.count++
    else if (reply.length <= guessBytesMax && this.#last.size < 1_000) this.#last.set(name, { reply, count: 1 })
    else this.#last.delete(name)
    return reply
  }

  /** Sends a batch whose last request has no guess, and returns the reply to that request. */
  #exchange(report: Report): Buffer {
    this.#send(report)
    const reply = this.#receive() as Buffer
    this.#log?.push(reply)
    this.#logBytes += 128 + reply.length
    if (this.#logBytes > logBytesMax) this.#log = undefined
    this.#decideGuessing()
    return reply
  }

  #send(report: Report): void {
    if (this.#sentCount > 0) this.#receive()
    this.#workMs += performance.now() - this.#resumedMs
    this.#main.send(report, this.#batch)
    this.#resumedMs = performance.now()
    this.#sentCount = this.#guessCount
    this.#clearBatch()
    this.#decideGuessing()
  }

  #receive(): Buffer | undefined {
    const startMs = performance.now()
    this.#workMs += startMs - this.#resumedMs
    const { head: rightCount, buffers } = this.#main.receive()
    this.#resumedMs = performance.now()
    if (this.#sentCount === 0) this.#roundTripMs += (this.#resumedMs - startMs - this.#roundTripMs) / 256
    const wrongCount = this.#sentCount - rightCount
    this.#sentCount = 0
    if (wrongCount === 0) return buffers[0]
    // The calls that the script has made since are void, too.
    this.#log?.splice(-wrongCount - this.#guessCount, Number.POSITIVE_INFINITY, buffers[0] as Buffer)
    this.#clearBatch()
    this.#position = 0
    this.#countMin *= 4
    this.#last.clear()
    throw new WrongGuess()
  }

  #clearBatch(): void {
    this.#batch = []
    this.#batchBytes = this.#guessCount = 0
  }

  /** Guessing is worthwhile as long as repeating the script's own work would take less than its round trips. */
  #decideGuessing(): void {
    const roundTripsMs = Math.max(roundTripMsMin, this.#roundTripMs) * (this.#log?.length ?? 0)
    this.#mayGuess = this.#logBytes <= logBytesMax && this.#workMs < roundTripsMs
  }
}
