// Calls: the requests of one long script, on the worker thread.
//
// Without a free core, a round trip to the main thread takes ten times as long as a command. So if a command has given
// the same short reply many times, the script goes on with that reply as a guess, and its calls travel in batches. The
// main thread stops a batch after a call whose guess was wrong, so it executes only calls that the script really makes.
// The script then begins again, and gets the replies so far from a log.
import { performance } from 'node:perf_hooks'
import type { Reply } from '../protocol/reply.ts'
import type { HostRequest } from './host.ts'
import type { Message } from './mailbox.ts'
import type { Report } from './thread.ts'

const batchPartsMax = 2_048
const batchBytesMax = 2 ** 16
const guessBytesMax = 16
const logBytesMax = 32 * 2 ** 20
const roundTripMsMin = 0.02

export class WrongGuess extends Error {}

export class Calls {
  readonly #exchange: (report: Report, buffers: readonly Buffer[]) => Message<number>
  /** By the name of the command: its last reply, and how often in a row it came. */
  readonly #last = new Map<string, { readonly reply: Buffer; count: number }>()
  #countMin = 16
  /** All replies, including the guesses of the batch. Undefined once it is too large, which ends the guessing. */
  #log: Buffer[] | undefined = []
  #logBytes = 0
  #position = 0
  /** For each call, its version (1 byte), its number of words (2 bytes) and the guess, and then the words. */
  #batch: Buffer[] = []
  #batchBytes = 0
  #guessCount = 0
  #mayGuess = false
  #workMs = 0
  /** A moving average over the requests that were sent alone. */
  #roundTripMs = 0
  #resumedMs = performance.now()

  constructor(exchange: (report: Report, buffers: readonly Buffer[]) => Message<number>) {
    this.#exchange = exchange
  }

  /** Throws `WrongGuess` if the script has to begin again. */
  answer(request: HostRequest): Reply {
    const bytes = this.#log?.[this.#position] ?? this.#ask(request)
    this.#position++
    return { kind: 'encoded', bytes, count: 1 }
  }

  /** Has the remaining guesses checked. Throws `WrongGuess`. */
  confirm(): void {
    if (this.#batch.length > 0) this.#send(0, false)
  }

  #ask(request: HostRequest): Buffer {
    if (request.type !== 'call') {
      this.confirm()
      if (request.type === 'check') this.#batch = request.words
      return this.#send(request.type === 'log' ? request : { type: 'check', version: 2 }, true)
    }
    const { words, version } = request
    const name = (words[0] as Buffer).toString('latin1', 0, 32)
    const last = this.#last.get(name)
    for (const word of words) this.#batchBytes += word.length
    const hasRoom = this.#batch.length < batchPartsMax && this.#batchBytes < batchBytesMax
    const guess =
      this.#mayGuess && hasRoom && last !== undefined && last.count >= this.#countMin ? last.reply : undefined
    const head = Buffer.allocUnsafe(3 + (guess?.length ?? 0))
    head.writeUInt16LE(words.length, head.writeUInt8(version))
    this.#batch.push(head, ...words)
    if (guess !== undefined) {
      head.set(guess, 3)
      this.#guessCount++
      this.#logBytes += 8
      this.#log?.push(guess)
      return guess
    }
    const reply = this.#send(0, true)
    if (last?.reply.equals(reply)) last.count++
    else if (reply.length <= guessBytesMax && this.#last.size < 1_000) this.#last.set(name, { reply, count: 1 })
    else this.#last.delete(name)
    return reply
  }

  /** `isAsking`: the last request has no guess. The answer is the number of right guesses, and the reply after them. */
  #send(report: Report, isAsking: boolean): Buffer {
    const sentMs = performance.now()
    this.#workMs += sentMs - this.#resumedMs
    const { head: rightCount, buffers } = this.#exchange(report, this.#batch)
    this.#resumedMs = performance.now()
    if (this.#guessCount === 0) this.#roundTripMs += (this.#resumedMs - sentMs - this.#roundTripMs) / 256
    const [reply, wrongCount] = [buffers[0] as Buffer, this.#guessCount - rightCount]
    this.#batch = []
    this.#batchBytes = 0
    this.#guessCount = 0
    if (this.#log !== undefined) this.#log.length -= wrongCount
    if (isAsking || wrongCount > 0) this.#log?.push(reply)
    if (wrongCount > 0) {
      this.#position = 0
      this.#countMin *= 4
      this.#last.clear()
      throw new WrongGuess()
    }
    this.#logBytes += 128 + (reply?.length ?? 0)
    if (this.#logBytes > logBytesMax) this.#log = undefined
    // Guessing is worthwhile as long as repeating the script's own work would take less than its round trips.
    this.#mayGuess = this.#workMs < Math.max(roundTripMsMin, this.#roundTripMs) * (this.#log?.length ?? 0)
    return reply
  }
}
