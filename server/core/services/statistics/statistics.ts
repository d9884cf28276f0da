// Counters since the start of the server or the last CONFIG RESETSTAT, for INFO, LATENCY and the metrics. They are
// cheap enough for every command: a map lookup and a few additions.
//
// Time is measured once for the commands that ran together (connection/answering.ts) and divided equally among them.
// It is the time that the server took for the reply, including the store.

import { carriageReturn } from '../../../base/protocol/line-ends.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import type { AnsweredBurst, ObservedClient, ObservedRequest, Observer } from '../observers.ts'
import { ExpiringKeys } from './expiring-keys.ts'
import { Samples } from './samples.ts'
import { countsByName, type ScriptCounts } from './script-counts.ts'

/**
 * The number of histogram buckets. Bucket i counts durations below 2^i microseconds but not below 2^(i-1); the last one
 * also counts all longer durations.
 */
const durationBuckets = 28
const errorCodesMax = 128

export interface Tally {
  calls: number
  /** Requests refused before they ran, because of wrong arguments or missing permissions. */
  rejected: number
  /** Commands that ran and replied with an error. */
  failed: number
  micros: number
  readonly durations: Uint32Array
}

interface Counts {
  connectionsReceived: number
  /** Connections refused because of the connection limit. */
  connectionsRejected: number
  /** Subscribers disconnected because they did not read their messages. */
  subscribersCut: number
  /** Connections closed because of the limits for the memory of all connections. */
  connectionsEvicted: number
  /** Writes that were received and did not run, because their connection was closed. */
  writesDropped: number
  bytesReceived: number
  bytesSent: number
  /** The chunks in which these bytes were read and written. */
  socketReads: number
  socketWrites: number
  /** Reads of keys that exist, and of keys that do not. */
  hits: number
  misses: number
  keysExpired: number
  fieldsExpired: number
  fieldsExpiredInBackground: number
  keysEvicted: number
  /** Requests that ran, and requests that were refused instead, such as unknown commands. */
  commands: number
  refusals: number
  /** Error replies, including those of the commands within scripts and transactions. */
  errors: number
  /** Requests that ran and whose own reply was an error. */
  failures: number
  messagesPublished: number
}

const noCounts = (): Counts => ({
  connectionsReceived: 0,
  connectionsRejected: 0,
  subscribersCut: 0,
  connectionsEvicted: 0,
  writesDropped: 0,
  bytesReceived: 0,
  bytesSent: 0,
  socketReads: 0,
  socketWrites: 0,
  hits: 0,
  misses: 0,
  keysExpired: 0,
  fieldsExpired: 0,
  fieldsExpiredInBackground: 0,
  keysEvicted: 0,
  commands: 0,
  refusals: 0,
  errors: 0,
  failures: 0,
  messagesPublished: 0
})

type ErrorReply = Extract<Reply, { kind: 'error' }>

export class Statistics implements Observer {
  readonly samples = new Samples()
  readonly expiring = new ExpiringKeys((count) => {
    this.#counts.keysExpired += count
  })
  /** What INFO latencystats shows. The times are measured in any case. */
  readonly latency = { isShown: true, percentiles: [50, 99, 99.9] }
  readonly #tallies = new Map<string, Tally>()
  readonly #errors = new Map<string, number>()
  readonly #scriptCalls: number[] = []
  #counts = noCounts()

  get counts(): Counts {
    return this.#counts
  }

  /** Counters by command name. Commands that were never sent are missing. */
  get tallies(): ReadonlyMap<string, Readonly<Tally>> {
    return this.#tallies
  }

  /** The number of error replies by error code, the first word of the reply. */
  get errors(): ReadonlyMap<string, number> {
    return this.#errors
  }

  /** How often scripts have called each command. These calls are not timed, so `tallies` leaves them out. */
  get scriptCalls(): ReadonlyMap<string, number> {
    return countsByName(this.#scriptCalls)
  }

  calledByScript(counts: ScriptCounts): void {
    counts.addCallsTo(this.#scriptCalls)
    if (counts.failures === undefined) return
    for (const { name, code, outcome, count, errors } of counts.failures.values()) {
      if (name !== '') this.#tallyOf(name)[outcome] += count
      if (errors > 0) this.#failed({ code }, errors)
    }
  }

  answered(requests: readonly ObservedRequest[], replies: readonly Reply[], _: ObservedClient, micros: number): void {
    for (let start = 0, end = 0; start < replies.length; start = end) {
      const { command } = requests[start] as ObservedRequest
      while (end < replies.length && isPlainCall(requests[end] as ObservedRequest, command, replies[end] as Reply))
        end++
      if (end > start) this.add(command.name, micros, end - start)
      else this.#answeredOne(requests[start] as ObservedRequest, replies[end++] as Reply, micros)
    }
  }

  #answeredOne({ command: { name }, reply: refusal }: ObservedRequest, reply: Reply, micros: number): void {
    if (name !== '' && refusal?.kind !== 'error') this.#ran(name, micros, reply)
    else {
      if (name !== '') this.#tallyOf(name).rejected++
      if (refusal?.kind !== 'error' && reply.kind !== 'error') return
      this.#counts.refusals++
      this.#failed((refusal ?? reply) as ErrorReply)
    }
  }

  answeredBurst({ command: { name }, count, replies }: AnsweredBurst, _: ObservedClient, micros: number): void {
    const [first] = replies
    if (first?.kind !== 'encoded') for (const reply of replies) this.#ran(name, micros, reply)
    else {
      this.add(name, micros, count)
      if (name !== 'GET') return
      const misses = missesIn(first.bytes)
      this.#counts.hits += count - misses
      this.#counts.misses += misses
    }
  }

  #ran(name: string, micros: number, sent: Reply): void {
    this.add(name, micros, 1)
    if (this.replied(name, sent)) this.#counts.failures++
  }

  /**
   * Counts the reply if it is an error, and returns whether it is. A command of a transaction was counted as a call
   * when it was queued.
   */
  replied(name: string, sent: Reply): boolean {
    const reply = sent.kind === 'array' && sent.isEnvelope === true ? sent.items[0] : sent
    if (reply?.kind === 'error') this.#failed(reply)
    else if (reply?.kind === 'encoded' && reply.bytes[0] === minus) {
      // A script can invent any number of codes.
      const code = /^\w+/.exec(String.fromCharCode(...reply.bytes.subarray(1, 33)))?.[0] ?? 'ERR'
      this.#failed({ code: this.#errors.has(code) || this.#errors.size < errorCodesMax ? code : 'ERR' })
    } else return false
    this.#tallyOf(name).failed++
    return true
  }

  /** Counts calls that have succeeded, and have taken this long each. */
  add(name: string, micros: number, count: number): void {
    const tally = this.#tallyOf(name)
    tally.calls += count
    tally.micros += micros * count
    const bucket = bucketOf(micros)
    tally.durations[bucket] = (tally.durations[bucket] as number) + count
    this.#counts.commands += count
  }

  #failed({ code }: { readonly code: string }, count = 1): void {
    this.#counts.errors += count
    const name = code || 'ERR'
    this.#errors.set(name, (this.#errors.get(name) ?? 0) + count)
  }

  reset(): void {
    this.expiring.countDue()
    this.samples.reset()
    this.#tallies.clear()
    this.#errors.clear()
    this.#scriptCalls.fill(0)
    this.#counts = noCounts()
  }

  #tallyOf(name: string): Tally {
    const known = this.#tallies.get(name)
    if (known !== undefined) return known
    const tally = { calls: 0, rejected: 0, failed: 0, micros: 0, durations: new Uint32Array(durationBuckets) }
    this.#tallies.set(name, tally)
    return tally
  }
}

/** Whether the request has run this command, with a reply that cannot be an error or contain one. */
const isPlainCall = (request: ObservedRequest, command: object, { kind }: Reply): boolean =>
  request.command === command &&
  request.reply === undefined &&
  (kind === 'integer' || kind === 'value' || kind === 'ok' || kind === 'missing')

const bucketOf = (micros: number): number => Math.min(32 - Math.clz32(micros), durationBuckets - 1)

const dollar = 0x24
const minus = 0x2d
const zero = 0x30

/** Counts `$-1` and `_` among the encoded replies to GETs. The others are bulk strings. */
export function missesIn(bytes: Uint8Array): number {
  // An import from another bundle would be read again for each digit.
  const lengthEnd = carriageReturn
  let misses = 0
  for (let at = 0; at < bytes.length;) {
    const isBulk = bytes[at++] === dollar
    if (isBulk && bytes[at] !== minus) {
      let length = 0
      for (; at < bytes.length && bytes[at] !== lengthEnd; at++) length = 10 * length + (bytes[at] as number) - zero
      at += length + 4
    } else {
      misses++
      at += isBulk ? 4 : 2
    }
  }
  return misses
}
