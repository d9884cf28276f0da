// INFO [section …]: Redis's sections with the fields that apply to varve, and varve's own. Fields for features that
// varve lacks are left out, because a made-up zero would mislead tools.

import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import type { ArchiveStats, Stats } from '../../../../lib/index.ts'
import { atOnce } from '../../../../lib/internal/base.ts'
import { type Arguments, displayNameOf } from '../../../base/protocol/description.ts'
import { redisVersion } from '../../../base/protocol/redis-version.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import { readsAllKeys } from '../../auth/access.ts'
import { hasRole } from '../../auth/command-rules.ts'
import type { PlainPlaces } from '../../backup/backups.ts'
import type { Tally } from '../../services/statistics/statistics.ts'
import type { Caller, ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { knownWords, type Pausing, withPauses } from '../base/many-arguments.ts'
import { backupFields } from './backup.ts'
import { clusterFields, replication, shardFields } from './info-cluster.ts'
import { type Fields, type Section, textOfSections } from './info-text.ts'
import { moduleFields } from './modules.ts'

function statistics(view: ServerView): Fields {
  const { counts, samples, expiring } = view.statistics
  const { broker, trackingTable } = view
  const threads = view.ioThreadCounts()
  expiring.countDue()
  const tracked = trackingTable.sizes
  return [
    ['total_connections_received', counts.connectionsReceived],
    ['total_commands_processed', counts.commands],
    ['instantaneous_ops_per_sec', Math.round(samples.perSecond('commands'))],
    ['total_net_input_bytes', counts.bytesReceived],
    ['total_net_output_bytes', counts.bytesSent],
    ['instantaneous_input_kbps', (samples.perSecond('bytesReceived') / 1_024).toFixed(2)],
    ['instantaneous_output_kbps', (samples.perSecond('bytesSent') / 1_024).toFixed(2)],
    ['rejected_connections', counts.connectionsRejected],
    ['client_output_buffer_limit_disconnections', counts.subscribersCut],
    ['dropped_writes', counts.writesDropped],
    ['expired_subkeys', counts.fieldsExpired],
    ['expired_subkeys_active', counts.fieldsExpiredInBackground],
    ['expired_keys', counts.keysExpired],
    ['evicted_keys', counts.keysEvicted],
    ['evicted_clients', counts.connectionsEvicted],
    ['total_eviction_exceeded_time', samples.exceededMs],
    ['current_eviction_exceeded_time', samples.exceededNowMs],
    ['keyspace_hits', counts.hits],
    ['keyspace_misses', counts.misses],
    ['pubsub_channels', broker.channelCount],
    ['pubsub_patterns', broker.patternCount],
    ['pubsubshard_channels', broker.shardChannelCount],
    ['messages_published', counts.messagesPublished],
    ['migrate_cached_sockets', 0],
    ['tracking_total_keys', tracked.keys],
    ['tracking_total_items', tracked.items],
    ['tracking_total_prefixes', tracked.prefixes],
    ['total_error_replies', counts.errors],
    ['total_reads_processed', counts.socketReads],
    ['total_writes_processed', counts.socketWrites],
    ['io_threaded_reads_processed', threads.reads],
    ['io_threaded_writes_processed', threads.sends]
  ]
}

function commandStatistics({ statistics: { tallies, scriptCalls } }: ServerView): Fields {
  return [...new Set([...tallies.keys(), ...scriptCalls.keys()])].map((name) => {
    const { calls: sent = 0, micros = 0, rejected = 0, failed = 0 } = tallies.get(name) ?? {}
    const calls = sent + (scriptCalls.get(name) ?? 0)
    const usec = Math.round(micros)
    const mean = sent === 0 ? 0 : micros / sent
    return [
      `cmdstat_${displayNameOf({ name })}`,
      `calls=${calls},usec=${usec},usec_per_call=${mean.toFixed(2)},rejected_calls=${rejected},failed_calls=${failed}`
    ]
  })
}

const errorStatistics = ({ statistics: { errors } }: ServerView): Fields =>
  [...errors].map(([code, count]) => [`errorstat_${code}`, `count=${count}`])

function latencyStatistics({ statistics: { tallies, latency } }: ServerView): Fields {
  if (!latency.isShown) return []
  return [...tallies]
    .filter(([, { calls }]) => calls > 0)
    .map(([name, tally]) => [
      `latency_percentiles_usec_${displayNameOf({ name })}`,
      latency.percentiles.map((percent) => `p${percent}=${percentileOf(tally, percent).toFixed(3)}`).join(',')
    ])
}

/** The upper bound of the bucket, in microseconds. */
function percentileOf({ durations }: Readonly<Tally>, percent: number): number {
  let left = Math.max(1, Math.ceil((durations.reduce((sum, count) => sum + count, 0) * percent) / 100))
  for (const [bucket, count] of durations.entries()) {
    left -= count
    if (left <= 0) return 2 ** bucket
  }
  return 2 ** (durations.length - 1)
}

const numbered = (name: string, texts: readonly string[] = []): Fields =>
  texts.map((text, i) => [`${name}${i}`, text.replace(/\p{Cc}/gu, ' ')])

const encryptionFields = ({ encryption: { isEncrypted }, archive }: Stats, places: PlainPlaces | undefined): Fields => [
  ['encrypted', isEncrypted ? 1 : 0],
  ['all_files_encrypted', isEncrypted && !places?.plain.length && !places?.unchecked.length ? 1 : 0],
  ...numbered('plain_path', places?.plain),
  ...numbered('unchecked_path', places?.unchecked),
  ...(archive?.needsOtherKey ? [['archive_needs_other_key', 1] as const] : [])
]

/** The section Varve: the state of the node, and statistics of the engine if it runs in this process. */
function engine(view: ServerView): Fields {
  const { role, term, commitIndex } = view.status()
  const node: Fields = [
    ['varve_version', view.version],
    ['node_id', view.nodeId],
    ['node_role', role.toLowerCase()],
    ['term', term],
    ['commit_index', commitIndex],
    ['disk_stalled', view.stalls?.reason === undefined ? 0 : 1],
    ['member_stale', view.cluster?.freshness?.isStale === true ? 1 : 0]
  ]
  const stats = view.engineStats()
  if (stats === undefined) return node
  const { health, disk, log, writes, background, levels, memory, snapshots, iterators } = stats
  const sum = (count: (level: { readonly tables: number; readonly bytes: number }) => number) =>
    levels.reduce((total, level) => total + count(level), 0)
  return [
    ...node,
    ['health', health],
    ['table_damaged', stats.damage === undefined ? 0 : 1],
    ...numbered('stopped_work', stats.stoppedWork),
    ...encryptionFields(stats, view.plainPaths?.()),
    ['disk_free_bytes', disk.freeBytes ?? ''],
    ['log_last_sequence', log.lastSequence],
    ['log_synced_index', log.syncedIndex],
    ['log_bytes_appended', log.bytesAppended],
    ['log_syncs', log.syncs],
    ['write_operations', writes.operations],
    ['write_records', writes.records],
    ['write_stalls', writes.stalls],
    ['write_is_stalled', writes.isStalled ? 1 : 0],
    ['write_amplification', writes.amplification.toFixed(2)],
    ['flushes', background.flushes],
    ['compactions', background.compactions],
    ['tables', sum(({ tables }) => tables)],
    ['table_bytes', sum(({ bytes }) => bytes)],
    ...levels.map(({ tables, bytes }, level) => [`level${level}`, `tables=${tables},bytes=${bytes}`] as const),
    ['memtable_bytes', memory.memtableBytes],
    ['frozen_memtables', memory.frozen],
    ['pinned_bytes', memory.pinnedBytes],
    ['cache_bytes', memory.cacheBytes],
    ['snapshots_open', snapshots.count],
    ['iterators_open', iterators.count],
    ...archiveFields(stats.archive)
  ]
}

function archiveFields(archive: ArchiveStats | undefined): Fields {
  if (archive === undefined) return [['archive_state', 'off']]
  return [
    ['archive_state', archive.state],
    ['archive_lag_ms', Math.round(archive.lagMs)],
    ['archive_sequence', archive.sequence],
    ['archive_failures', archive.failures],
    ['archive_gaps', archive.gaps],
    ['archive_losses', archive.losses ?? 0],
    ['archive_lacks_key', archive.lacksKey ? 1 : 0],
    ['archive_last_base_time', Math.floor((archive.lastBaseMs ?? 0) / 1000)]
  ]
}

/**
 * A member plays all three roles of Redis, and reports the one in which this connection uses it. StackExchange.Redis, for
 * example, accepts a Sentinel only if INFO reports that mode after SENTINEL MASTERS. A shard has only one role.
 */
export function modeOf({ server: { cluster }, link, isClusterClient, isSentinelClient, isProbing }: Caller): string {
  if (cluster === undefined) return 'standalone'
  if (link.isOnClusterPort || isClusterClient || cluster.shards?.map !== undefined) return 'cluster'
  if (isProbing) return 'standalone'
  if (isSentinelClient === true) return 'sentinel'
  return cluster.ports.own === undefined ? 'cluster' : 'standalone'
}

function server(view: ServerView, caller: Caller): Fields {
  const uptime = Math.floor((view.monotonicMs() - view.upSinceMs) / 1_000)
  return [
    ['redis_version', redisVersion],
    ['varve_version', view.version],
    ['redis_mode', modeOf(caller)],
    ['os', `${process.platform} ${process.arch}`],
    ['arch_bits', 64],
    ['multiplexing_api', process.platform === 'linux' ? 'epoll' : process.platform === 'win32' ? 'iocp' : 'kqueue'],
    ['node_version', process.versions.node],
    ['process_id', process.pid],
    ['run_id', view.runId],
    ['tcp_port', view.port],
    ['server_time_usec', view.nowMs() * 1_000],
    ['uptime_in_seconds', uptime],
    ['uptime_in_days', Math.floor(uptime / 86_400)],
    ['hz', 1],
    ['configured_hz', 1],
    ['executable', process.execPath],
    ['config_file', view.configFile ?? ''],
    ['io_threads_active', Number(view.ioThreadCounts().started > 0)]
  ]
}

function clients(view: ServerView): Fields {
  const { samples } = view.statistics
  return [
    ['connected_clients', view.activeConnections],
    ['maxclients', view.limits.connectionsMax],
    ['client_recent_max_input_buffer', samples.recentPeak('inputBytes')],
    ['client_recent_max_output_buffer', samples.recentPeak('outputBytes')],
    ['blocked_clients', view.activity.pause.waitingCount + view.waits.count],
    ['clients_in_timeout_table', view.waits.timedCount],
    ['tracking_clients', view.trackingTable.sizes.members],
    ['cluster_connections', view.cluster?.view.peers.filter(({ isConnected }) => isConnected).length ?? 0],
    ['total_blocking_keys', view.waits.waiters.keyCounts.all],
    ['total_blocking_keys_on_nokey', view.waits.waiters.keyCounts.needed]
  ]
}

let systemMemoryBytes: number | undefined

export function memory(view: ServerView): Fields {
  const {
    statistics: { samples },
    scripts,
    activity: { quota }
  } = view
  const { cache, libraries } = scripts.lua
  systemMemoryBytes ??= totalmem()
  const { usedBytes: used, residentBytes: rss } = samples.memory(view)
  return [
    ...sized('used_memory', used),
    ...sized('used_memory_rss', rss),
    ...sized('used_memory_peak', samples.peakBytes),
    ['used_memory_peak_perc', `${((100 * used) / samples.peakBytes).toFixed(2)}%`],
    ['used_memory_startup', samples.startupBytes],
    ['used_memory_dataset', quota.usedBytes],
    ...sized('total_system_memory', systemMemoryBytes),
    ['used_memory_scripts_eval', cache.bytes],
    ['number_of_cached_scripts', cache.count],
    ['number_of_functions', libraries.sizes.functions],
    ['number_of_libraries', libraries.sizes.libraries],
    ...sized('used_memory_scripts', cache.bytes),
    ...sized('maxmemory', quota.bytesMax),
    ['maxmemory_policy', quota.policy],
    ['mem_fragmentation_ratio', (rss / used).toFixed(2)],
    ['mem_fragmentation_bytes', rss - used],
    ['mem_clients_normal', samples.clients.totalBytes]
  ]
}

const sized = (name: string, bytes: number): Fields => [
  [name, bytes],
  [`${name}_human`, human(bytes)]
]

function human(bytes: number): string {
  const units = [...'KMGTP']
  const power = 1 + units.findLastIndex((_, i) => bytes >= 1_024 ** (i + 1))
  return power === 0 ? `${bytes}B` : `${(bytes / 1_024 ** power).toFixed(2)}${units[power - 1]}`
}

/** varve's write-ahead log corresponds to the append-only file of Redis. */
function persistence(view: ServerView): Fields {
  const stats = view.engineStats()
  const isWell = (stats?.health ?? 'ok') === 'ok'
  return [
    ['loading', 0],
    ['async_loading', 0],
    ...backupFields(view),
    ['aof_enabled', 1],
    ['aof_rewrite_in_progress', 0],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_write_status', isWell ? 'ok' : 'err'],
    ['aof_current_size', stats?.log.bytes ?? 0],
    ['import_phase', view.activity.importGuard.phase ?? 'none']
  ]
}

function cpu(view: ServerView): Fields {
  const of = (suffix: string, { user, system }: NodeJS.CpuUsage): Fields => [
    [`used_cpu_sys${suffix}`, (system / 1e6).toFixed(6)],
    [`used_cpu_user${suffix}`, (user / 1e6).toFixed(6)]
  ]
  const usage = process.cpuUsage()
  const thread = threadUsage(usage)
  return [
    ...of('', usage),
    // The server starts no processes.
    ...of('_children', { user: 0, system: 0 }),
    ...(thread === undefined ? [] : of('_main_thread', thread)),
    ['used_cpu_io_threads', (view.ioThreadCounts().cpuMicros / 1e6).toFixed(6)]
  ]
}

/** The last reading, with the time that the whole process had used then. */
let lastThread: { readonly processMicros: number; readonly usage: NodeJS.CpuUsage | undefined } | undefined

/** Undefined except on Linux. It counts in hundredths of a second, so the file is read at most that often. */
function threadUsage({ user, system }: NodeJS.CpuUsage): NodeJS.CpuUsage | undefined {
  const processMicros = user + system
  if (lastThread === undefined || processMicros - lastThread.processMicros >= 1e4)
    lastThread = { processMicros, usage: readThreadUsage() }
  return lastThread.usage
}

function readThreadUsage(): NodeJS.CpuUsage | undefined {
  try {
    const stat = readFileSync('/proc/thread-self/stat', 'latin1')
    const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12)
    return { user: Number(user) * 1e4, system: Number(system) * 1e4 }
  } catch {
    return undefined
  }
}

/** Shifted times would distort the mean, so it is 0 during an import, as on a replica of Redis. */
const keyspace = ({ activity }: ServerView): Fields =>
  activity.summaries.map(({ database, keys, expiring, meanTtlMs }) => [
    `db${database}`,
    `keys=${keys},expires=${expiring},avg_ttl=${activity.importGuard.phase === undefined ? meanTtlMs : 0},subexpiry=${Math.min(keys, activity.expiringHashes[database] ?? 0)}`
  ])

const sections: readonly Section[] = [
  { title: 'Server', fields: server },
  { title: 'Clients', fields: clients },
  { title: 'Memory', fields: memory },
  { title: 'Persistence', fields: persistence },
  { title: 'Stats', fields: statistics },
  { title: 'Replication', fields: replication },
  { title: 'CPU', fields: cpu },
  { title: 'Modules', fields: moduleFields },
  { title: 'Commandstats', fields: commandStatistics, isExtra: true },
  { title: 'Errorstats', fields: errorStatistics },
  { title: 'Latencystats', fields: latencyStatistics, isExtra: true },
  { title: 'Cluster', fields: clusterFields },
  { title: 'Shards', fields: shardFields },
  { title: 'Keyspace', fields: keyspace },
  { title: 'Varve', fields: engine }
]

export const info: Command = {
  name: 'INFO',
  arity: -1,
  flags: ['dangerous'],
  group: 'server',
  summary: 'Describes the server, its clients and its engine.',
  usage: '[section [section ...]]',
  serve: (caller, args) => withPauses(describe(caller, args)),
  inScript: ({ caller }, args) => textOfSections(sectionsFor(atOnce(wordsIn(args)), caller), caller)
}

function* describe(caller: Caller, args: Arguments): Pausing<Reply | Promise<Reply>> {
  const { activity, scripts } = caller.server
  const words = yield* wordsIn(args)
  const wanted = sectionsFor(words, caller)
  const [hasKeys, hasMemory] = [keyspace, memory].map((one) => wanted.some(({ fields }) => fields === one))
  if (!hasKeys && !hasMemory) return textOfSections(wanted, caller)
  const measured = Promise.all([hasKeys && activity.summarize(), hasMemory && scripts.lua.libraries.measure()])
  return measured.then(() => textOfSections(sectionsFor(words, caller), caller))
}

const sectionWords = new Set(['all', 'everything', 'default', ...sections.map(({ title }) => title.toLowerCase())])

function* wordsIn(args: Arguments): Pausing<Set<string>> {
  return args.length === 0 ? new Set(['default']) : yield* knownWords(args, (word) => sectionWords.has(word))
}

/** INFO and MEMORY STATS need no role, but their counts of keys do. */
export const mayCountKeys = ({ access }: Caller): boolean => readsAllKeys(access) && hasRole(access, 'read')

function sectionsFor(words: ReadonlySet<string>, caller: Caller): Section[] {
  const isShard = caller.server.cluster?.shards?.map !== undefined
  const wanted = sections.filter(({ fields }) => isShard || fields !== shardFields).filter(wantedBy(words))
  if (mayCountKeys(caller)) return wanted
  return wanted.map((section) => (section.fields === keyspace ? { ...section, fields: () => [] } : section))
}

function wantedBy(wanted: ReadonlySet<string>): (section: Section) => boolean {
  if (wanted.has('all') || wanted.has('everything')) return () => true
  const hasDefault = wanted.has('default')
  return ({ title, isExtra = false }) => wanted.has(title.toLowerCase()) || (hasDefault && !isExtra)
}
