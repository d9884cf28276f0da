// INFO [section …]: Redis's sections with the fields that apply to varve, and varve's own. Fields for features that
// varve lacks are left out, because a made-up zero would mislead tools.

import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import type { Arguments } from '../../../base/protocol/description.ts'
import { redisVersion } from '../../../base/protocol/redis-version.ts'
import { canAccessRange } from '../../auth/access.ts'
import { hasRole } from '../../auth/command-rules.ts'
import type { Caller, ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { backupFields } from './backup.ts'
import { clusterFields, replication } from './info-cluster.ts'
import { commandStatistics, errorStatistics, latencyStatistics, statistics } from './info-counts.ts'
import { engine } from './info-engine.ts'
import { shardFields } from './info-shards.ts'
import { type Fields, type Section, textOfSections } from './info-text.ts'

/**
 * A member plays all three roles of Redis, and reports the one in which this connection uses it. StackExchange.Redis, for
 * example, accepts a Sentinel only if INFO reports that mode after SENTINEL MASTERS. A shard has only one role.
 */
export function modeOf({ server: { cluster }, link, isClusterClient, isSentinelClient }: Caller): string {
  if (cluster === undefined) return 'standalone'
  if (link.isOnClusterPort || isClusterClient || cluster.shards?.map !== undefined) return 'cluster'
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
    ['io_threads_active', 0]
  ]
}

function clients(view: ServerView): Fields {
  const { samples } = view.statistics
  return [
    ['connected_clients', view.activeConnections],
    ['maxclients', view.limits.connectionsMax],
    ['client_recent_max_input_buffer', samples.recentPeak('inputBytes', view)],
    ['client_recent_max_output_buffer', samples.recentPeak('outputBytes', view)],
    ['blocked_clients', view.activity.pause.waitingCount + view.waits.count],
    ['clients_in_timeout_table', view.waits.timedCount],
    ['tracking_clients', sumOf(view, ({ tracking }) => (tracking === undefined ? 0 : 1))],
    ['cluster_connections', view.cluster?.view.peers.filter(({ isConnected }) => isConnected).length ?? 0],
    ['total_blocking_keys', view.waits.waiters.keyCounts.all],
    ['total_blocking_keys_on_nokey', view.waits.waiters.keyCounts.needed]
  ]
}

function sumOf({ clients: all }: ServerView, valueOfClient: (client: Caller) => number): number {
  let sum = 0
  for (const client of all.values()) sum += valueOfClient(client)
  return sum
}

export function memory(view: ServerView): Fields {
  const {
    statistics: { samples },
    scripts,
    activity: { quota }
  } = view
  const { cache, libraries } = scripts.lua
  const used = samples.memory(view).usedBytes
  const rss = process.memoryUsage.rss()
  return [
    ...sized('used_memory', used),
    ...sized('used_memory_rss', rss),
    ...sized('used_memory_peak', samples.peakBytes),
    ['used_memory_peak_perc', `${((100 * used) / samples.peakBytes).toFixed(2)}%`],
    ['used_memory_startup', samples.startupBytes],
    ['used_memory_dataset', quota.usedBytes],
    ...sized('total_system_memory', totalmem()),
    ['used_memory_scripts_eval', cache.bytes],
    ['number_of_cached_scripts', cache.count],
    ['number_of_functions', libraries.sizes.functions],
    ['number_of_libraries', libraries.sizes.libraries],
    ...sized('used_memory_scripts', cache.bytes),
    ...sized('maxmemory', quota.bytesMax),
    ['maxmemory_policy', quota.policy],
    ['mem_fragmentation_ratio', (rss / used).toFixed(2)],
    ['mem_fragmentation_bytes', rss - used],
    [
      'mem_clients_normal',
      sumOf(view, (one) => one.link.heldBytes + one.link.unsentBytes + (one.transaction?.bytes ?? 0))
    ]
  ]
}

const sized = (name: string, bytes: number): Fields => [
  [name, bytes],
  [`${name}_human`, human(bytes)]
]

const human = (bytes: number): string =>
  bytes < 2 ** 20
    ? `${(bytes / 2 ** 10).toFixed(2)}K`
    : bytes < 2 ** 30
      ? `${(bytes / 2 ** 20).toFixed(2)}M`
      : `${(bytes / 2 ** 30).toFixed(2)}G`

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

function cpu(): Fields {
  const of = (suffix: string, { user, system }: NodeJS.CpuUsage): Fields => [
    [`used_cpu_sys${suffix}`, (system / 1e6).toFixed(6)],
    [`used_cpu_user${suffix}`, (user / 1e6).toFixed(6)]
  ]
  const thread = threadUsage()
  return [
    ...of('', process.cpuUsage()),
    // The server starts no processes.
    ...of('_children', { user: 0, system: 0 }),
    ...(thread === undefined ? [] : of('_main_thread', thread))
  ]
}

/** Undefined except on Linux, which counts in hundredths of a second. */
function threadUsage(): NodeJS.CpuUsage | undefined {
  try {
    const stat = readFileSync('/proc/thread-self/stat', 'latin1')
    const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12)
    return { user: Number(user) * 1e4, system: Number(system) * 1e4 }
  } catch {
    return undefined
  }
}

const keyspace = ({ activity }: ServerView): Fields =>
  activity.summaries.map(({ database, keys, expiring, meanTtlMs }) => [
    `db${database}`,
    `keys=${keys},expires=${expiring},avg_ttl=${meanTtlMs},subexpiry=${Math.min(keys, activity.expiringHashes[database] ?? 0)}`
  ])

const sections: readonly Section[] = [
  { title: 'Server', fields: server },
  { title: 'Clients', fields: clients },
  { title: 'Memory', fields: memory },
  { title: 'Persistence', fields: persistence },
  { title: 'Stats', fields: statistics },
  { title: 'Replication', fields: replication },
  { title: 'CPU', fields: cpu },
  { title: 'Modules', fields: () => [] },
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
  serve: (caller, args) => {
    const { activity, scripts } = caller.server
    const wanted = sectionsFor(args, caller)
    const [hasKeys, hasMemory] = [keyspace, memory].map((one) => wanted.some(({ fields }) => fields === one))
    if (!hasKeys && !hasMemory) return textOfSections(wanted, caller)
    const measured = Promise.all([hasKeys && activity.summarize(), hasMemory && scripts.lua.libraries.measure()])
    return measured.then(() => textOfSections(sectionsFor(args, caller), caller))
  },
  inScript: ({ caller }, args) => textOfSections(sectionsFor(args, caller), caller)
}

/** The counts of keys are shown only to users that may read all keys. */
export const seesAllKeys = ({ access }: Caller): boolean => canAccessRange(access, {}) && hasRole(access, 'read')

function sectionsFor(args: Arguments, caller: Caller): Section[] {
  const isShard = caller.server.cluster?.shards?.map !== undefined
  const wanted = sections
    .filter(({ fields }) => isShard || fields !== shardFields)
    .filter(wantedBy(new Set(args.map((word) => word.toString('latin1', 0, 32).toLowerCase()))))
  if (seesAllKeys(caller)) return wanted
  return wanted.map((section) => (section.fields === keyspace ? { ...section, fields: () => [] } : section))
}

function wantedBy(wanted: ReadonlySet<string>): (section: Section) => boolean {
  if (wanted.has('all') || wanted.has('everything')) return () => true
  const hasDefault = wanted.size === 0 || wanted.has('default')
  return ({ title, isExtra = false }) => wanted.has(title.toLowerCase()) || (hasDefault && !isExtra)
}
