// Metrics of connections and commands. Command names are the only labels that clients influence, and only known
// commands are counted, so the number of series is bounded.
import type { IoThreadCounts } from '../../base/net/connection.ts'
import type { ClusterFigures } from './cluster.ts'
import type { Exposition, Histogram } from './exposition.ts'

export interface ServerFigures {
  readonly activeConnections: number
  readonly blockedConnections?: number
  readonly isStopping: boolean
  readonly ioThreadCounts?: IoThreadCounts
  readonly importState?: { readonly phase: string | undefined; readonly batches: number }
  readonly statistics?: StatisticsView
  readonly quota?: { readonly usedBytes: number; readonly bytesMax: number }
  /** Undefined if the server is not a member of a cluster. */
  readonly cluster?: ClusterFigures | undefined
}

/** The part of Statistics (server/core/services/statistics/statistics.ts) that is exposed. */
export interface StatisticsView {
  readonly counts: {
    readonly connectionsReceived: number
    readonly connectionsRejected: number
    readonly writesDropped: number
    readonly bytesReceived: number
    readonly bytesSent: number
    readonly messagesPublished: number
    readonly hits: number
    readonly misses: number
    readonly keysExpired: number
    readonly keysEvicted: number
  }
  readonly tallies: ReadonlyMap<string, TallyView>
  readonly errors: ReadonlyMap<string, number>
}

interface TallyView {
  readonly calls: number
  readonly rejected: number
  readonly failed: number
  readonly micros: number
  /** Element i counts the calls that took less than 2^i microseconds, but not less than 2^(i-1). */
  readonly durations: Readonly<Uint32Array>
}

function exposeIoThreads(to: Exposition, { started, sends, reads, cpuMicros }: IoThreadCounts): void {
  to.gauge('varve_io_threads', 'I/O threads that have been started besides the main thread.', started)
  to.counter('varve_io_thread_sends_total', 'Writes to sockets that were left to I/O threads.', sends)
  to.counter('varve_io_thread_reads_total', 'Reads from sockets that I/O threads have made.', reads)
  to.counter('varve_io_thread_cpu_seconds_total', 'Processor time of the I/O threads.', cpuMicros / 1e6)
}

export function exposeServer(
  to: Exposition,
  { activeConnections, blockedConnections = 0, statistics, quota, importState, ioThreadCounts }: ServerFigures
): void {
  to.gauge('varve_connections', 'Open connections.', activeConnections)
  to.gauge('varve_blocked_connections', 'Connections that wait in a blocking command.', blockedConnections)
  if (ioThreadCounts !== undefined) exposeIoThreads(to, ioThreadCounts)
  if (quota !== undefined) {
    to.gauge('varve_data_bytes', 'The size of the data that counts for maxmemory.', quota.usedBytes)
    to.gauge('varve_data_limit_bytes', 'The value of maxmemory; 0 means no limit.', quota.bytesMax)
  }
  if (importState !== undefined) {
    const { phase, batches } = importState
    to.gauge('varve_import_open', 'Whether an import with --follow has not ended.', Number(phase !== undefined))
    to.counter('varve_import_batches_total', 'Batches of the open import, which sends some while it runs.', batches)
  }
  if (statistics === undefined) return
  const { counts, tallies, errors } = statistics
  to.counter('varve_connections_received_total', 'Connections that clients opened.', counts.connectionsReceived)
  to.counter('varve_connections_rejected_total', 'Connections over the limit.', counts.connectionsRejected)
  to.counter(
    'varve_dropped_writes_total',
    'Writes that did not run because their connection was closed.',
    counts.writesDropped
  )
  to.counter('varve_received_bytes_total', 'Bytes that clients sent.', counts.bytesReceived)
  to.counter('varve_sent_bytes_total', 'Bytes that were sent to clients.', counts.bytesSent)
  to.counter('varve_published_messages_total', 'Messages that clients published.', counts.messagesPublished)
  to.counter('varve_keyspace_hits_total', 'Reads of keys that exist.', counts.hits)
  to.counter('varve_keyspace_misses_total', 'Reads of keys that do not exist.', counts.misses)
  to.counter('varve_expired_keys_total', 'Keys that were written at this server and have expired.', counts.keysExpired)
  to.counter('varve_evicted_keys_total', 'Keys that this server has evicted.', counts.keysEvicted)
  const commands = [...tallies].map(([name, tally]) => [{ command: name.toLowerCase() }, tally] as const)
  const rejected = commands.map(([labels, tally]) => ({ labels, value: tally.rejected }))
  const failed = commands.map(([labels, tally]) => ({ labels, value: tally.failed }))
  const codes = [...errors].map(([code, value]) => ({ labels: { code }, value }))
  to.counter('varve_commands_rejected_total', 'Commands refused before they ran.', rejected)
  to.counter('varve_commands_failed_total', 'Commands that ran and answered an error.', failed)
  to.counter('varve_errors_total', 'Error replies by their first word.', codes)
  const durations = commands.map(([labels, tally]) => histogramOf(labels, tally))
  to.histogram(
    'varve_command_duration_seconds',
    'How long commands took, from their arrival to their reply.',
    durations
  )
}

// Buckets are every second power of two from 16 µs to 67 s: enough to tell fast from slow with few series.
const firstBound = 4
const lastBound = 26
const boundStep = 2

function histogramOf(labels: Readonly<Record<string, string>>, { calls, micros, durations }: TallyView): Histogram {
  const buckets: [number, number][] = []
  let below = 0
  for (let i = 0; i <= lastBound; i++) {
    below += durations[i] ?? 0
    if (i >= firstBound && (i - firstBound) % boundStep === 0) buckets.push([2 ** i / 1e6, below])
  }
  return { labels, buckets, sum: micros / 1e6, count: calls }
}
