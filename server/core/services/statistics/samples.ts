// Samples: the figures of INFO and of the console that need a history, which are rates, peaks and times. They are taken
// once a second.
import type { History } from './history.ts'
import { type Recorded, Trends } from './trends.ts'

interface Buffers {
  readonly heldBytes: number
  readonly unsentBytes: number
}

/** What all connections hold. @see Memory */
interface ClientMemory {
  readonly totalBytes: number
  readonly peaks: { inputBytes: number; outputBytes: number }
}

/** The part of ServerView that is sampled. */
interface Sampled extends Recorded {
  monotonicMs(): number
  readonly statistics: Recorded['statistics'] & {
    readonly counts: { readonly bytesReceived: number; readonly bytesSent: number }
  }
  readonly activity: { readonly quota: { readonly isExceeded: boolean } }
}

interface Sample {
  readonly atMs: number
  readonly commands: number
  readonly bytesReceived: number
  readonly bytesSent: number
  readonly cpuMicros: number
  /** The largest buffers of a connection. */
  readonly inputBytes: number
  readonly outputBytes: number
}

/** As in Redis, the peaks of buffers are those of the last 8 seconds, and rates those of about the last 2. */
const samplesMax = 8
const rateSamples = 2

export class Samples {
  startupBytes = 0
  peakBytes = 0
  /** The time for which the data has exceeded `maxmemory`: in total, and since it last did not. */
  exceededMs = 0
  exceededNowMs = 0
  clients: ClientMemory = { totalBytes: 0, peaks: { inputBytes: 0, outputBytes: 0 } }
  #recent: Sample[] = []
  #trends: Trends | undefined

  /** Counts a connection for the peaks of the next sample. */
  noteBuffers({ heldBytes, unsentBytes }: Buffers): void {
    const { peaks } = this.clients
    peaks.inputBytes = Math.max(peaks.inputBytes, heldBytes)
    peaks.outputBytes = Math.max(peaks.outputBytes, unsentBytes)
  }

  take(server: Sampled): void {
    const { peaks } = this.clients
    const sample = sampleOf(server, peaks.inputBytes, peaks.outputBytes)
    peaks.inputBytes = peaks.outputBytes = 0
    const passedMs = Math.max(0, sample.atMs - (this.#recent.at(-1) ?? sample).atMs)
    const { isExceeded } = server.activity.quota
    if (isExceeded) this.exceededMs += passedMs
    this.exceededNowMs = isExceeded ? this.exceededNowMs + passedMs : 0
    if (this.#recent.push(sample) > samplesMax) this.#recent.shift()
    const memory = this.memory(server)
    this.startupBytes ||= memory.usedBytes
    this.#trends?.take(server, { ...memory, cpuMicros: sample.cpuMicros })
  }

  /** Keeps the last hour from the first call on. A server without a console does not pay for that. */
  keepHistory(countKeys: () => number | undefined): History {
    this.#trends ??= new Trends(countKeys)
    return this.#trends.history
  }

  /** `usedBytes` is the memory of JavaScript and of the engine. It counts for the peak. */
  memory(server: Sampled): { usedBytes: number; residentBytes: number } {
    const { heapUsed, external, rss } = process.memoryUsage()
    const held = server.engineStats()?.memory
    const used =
      heapUsed + external + (held === undefined ? 0 : held.memtableBytes + held.pinnedBytes + held.cacheBytes)
    this.peakBytes = Math.max(this.peakBytes, used)
    return { usedBytes: used, residentBytes: rss }
  }

  perSecond(name: 'commands' | 'bytesReceived' | 'bytesSent' | 'cpuMicros'): number {
    const first = this.#recent.at(-1 - rateSamples) ?? this.#recent[0]
    const last = this.#recent.at(-1)
    if (first === undefined || last === undefined || last.atMs <= first.atMs) return 0
    return ((last[name] - first[name]) * 1_000) / (last.atMs - first.atMs)
  }

  recentPeak(name: 'inputBytes' | 'outputBytes'): number {
    return Math.max(this.clients.peaks[name], ...this.#recent.map((sample) => sample[name]))
  }

  reset(): void {
    this.#recent = []
    this.#trends?.reset()
    this.peakBytes = this.exceededMs = 0
  }
}

function sampleOf(server: Sampled, inputBytes: number, outputBytes: number): Sample {
  const { commands, bytesReceived, bytesSent } = server.statistics.counts
  const { user, system } = process.cpuUsage()
  const cpuMicros = user + system
  return {
    atMs: Math.floor(server.monotonicMs()),
    commands,
    bytesReceived,
    bytesSent,
    cpuMicros,
    inputBytes,
    outputBytes
  }
}
