// The most recent slow commands, for SLOWLOG. The number of entries and the stored part of their arguments are bounded.

import { type CommandDescription, type CommandRequest, displayNameOf } from '../../base/protocol/description.ts'
import { excerptBytes, excerptOf } from '../../base/protocol/long-arguments.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import { requestsOf } from '../../base/protocol/resp-bursts.ts'
import { LatencySpikes } from './latency-spikes.ts'
import type { AnsweredBurst, ObservedClient, ObservedRequest, Observer } from './observers.ts'

export interface SlowEntry {
  readonly id: number
  readonly atMs: number
  readonly micros: number
  /** As in INFO commandstats, such as `config|get`. */
  readonly command: string
  /** The name as it was sent, and the shortened arguments. */
  readonly words: readonly string[]
  readonly address: string
  readonly clientName: string
}

const wordsMax = 32

export class SlowLog implements Observer {
  /** Commands that take at least this long are recorded; 0 records all, a negative value none. */
  thresholdMicros = 10_000
  readonly spikes: LatencySpikes
  #lengthMax = 128
  /** The oldest entry is first. */
  #entries: SlowEntry[] = []
  #nextId = 0
  readonly #nowMs: () => number
  readonly #onAdd: (entry: SlowEntry) => void

  constructor(nowMs: () => number, onAdd: (entry: SlowEntry) => void = () => {}) {
    this.#nowMs = nowMs
    this.#onAdd = onAdd
    this.spikes = new LatencySpikes(nowMs)
  }

  get length(): number {
    return this.#entries.length
  }

  /** A command that takes less is neither recorded nor a spike. */
  get notedMicrosMin(): number {
    const never = 2 ** 31 - 1
    return Math.min(
      this.thresholdMicros < 0 ? never : this.thresholdMicros,
      1_000 * this.spikes.thresholdMs || never,
      never
    )
  }

  get lengthMax(): number {
    return this.#lengthMax
  }

  set lengthMax(length: number) {
    this.#lengthMax = length
    this.#entries = this.#entries.slice(Math.max(this.#entries.length - length, 0))
  }

  answered(
    requests: readonly ObservedRequest[],
    replies: readonly Reply[],
    client: ObservedClient,
    micros: number
  ): void {
    if (!this.#isSlow(micros)) {
      if (replies.length > 0) this.spikes.note(micros)
      return
    }
    for (const request of requests.slice(0, replies.length)) {
      const { command, reply } = request
      if (command.waitsForServers) continue
      this.spikes.note(micros)
      if (reply?.kind !== 'error' && command.name !== '') this.#add(command, request, client, micros)
    }
  }

  answeredBurst({ command, burst, count }: AnsweredBurst, client: ObservedClient, micros: number): void {
    this.spikes.note(micros)
    if (!this.#isSlow(micros)) return
    for (const request of requestsOf({ ...burst, count: burst.from + count }))
      this.#add(command, request, client, micros)
  }

  #isSlow(micros: number): boolean {
    return this.thresholdMicros >= 0 && micros >= this.thresholdMicros
  }

  #add(
    command: CommandDescription,
    request: CommandRequest,
    { link: { address }, name }: ObservedClient,
    micros: number
  ): void {
    const shownName = displayNameOf(command)
    const words = command.flags.includes('secret') ? redactedRequest(shownName) : shownRequest(request)
    const added = {
      id: this.#nextId++,
      atMs: this.#nowMs(),
      micros: Math.round(micros),
      command: shownName,
      words,
      address,
      clientName: name
    }
    if (this.#entries.push(added) > this.#lengthMax) this.#entries.shift()
    this.#onAdd(added)
  }

  /** The most recent entries, newest first. */
  newest(count: number): SlowEntry[] {
    return this.#entries.slice(Math.max(this.#entries.length - count, 0)).reverse()
  }

  reset(): void {
    this.#entries = []
  }
}

/** The words of a request without its arguments. @see SlowEntry.command */
export const redactedRequest = (command: string): string[] => [...command.split('|'), '(redacted)']

function shownRequest({ name, spelt = name, args }: CommandRequest): string[] {
  const shown = args.length + 1 > wordsMax ? args.slice(0, wordsMax - 2) : args
  const words = [spelt, ...shown.map(shownWord)]
  if (shown.length < args.length) words.push(`... (${args.length - shown.length} more arguments)`)
  return words
}

function shownWord(bytes: Buffer): string {
  // A long argument that has been freed is empty.
  if (bytes.length > 0 && bytes.length <= excerptBytes) return bytes.toString('latin1')
  const { head, length } = excerptOf(bytes)
  const text = head.toString('latin1')
  return length === head.length ? text : `${text}... (${length - head.length} more bytes)`
}
