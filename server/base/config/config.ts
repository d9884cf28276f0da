// The type of the server's configuration. The keys with their allowed values and defaults are in keys.ts; load.ts
// builds a configuration from a file, the environment and flags.
import type { BucketOptions } from '../../../lib/internal/tools.ts'
import { bareHost } from '../net/addresses.ts'
import { table, type Values } from './keys.ts'
import { durationMs, type Peer, parseEndpoint } from './readers.ts'

export type { Peer } from './readers.ts'

/** The same shape as ReadConsistency in server/core/store/store.ts. */
interface ReadsConfig {
  readonly reads: 'linearizable' | 'lease' | 'local'
  readonly maxStalenessMs?: number
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

export interface EtcdConfig {
  /** Empty: etcd is not used. */
  readonly endpoints: readonly string[]
  /** It ends with a slash. */
  readonly prefix: string
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** Paths of files. */
  readonly ca?: string | undefined
  readonly cert?: string | undefined
  readonly key?: string | undefined
}

export interface ShardsConfig {
  readonly etcd: EtcdConfig
  readonly moveBytesPerSecond: number
}

export interface ServerConfig {
  readonly node: { readonly id: number; readonly role: 'leader' | 'follower' }
  readonly server: {
    readonly host: string
    readonly port: number
    readonly hasTcp: boolean
    readonly socket: { readonly path: string; readonly mode: number } | undefined
    readonly clusterPort?: number | undefined
    /** The address that clients are told; undefined: the one that the server listens on. */
    readonly advertise: Peer | undefined
    readonly threads: number
    readonly ioThreads?: number | undefined
    readonly keyspaceEvents: string | undefined
    readonly insecure: boolean
  }
  readonly replication: {
    readonly port: number
    readonly snapshotBytesPerSecond?: number | undefined
    readonly logBytesMax?: number | undefined
    /**
     * The address that other members are told; undefined: the host that clients are told, or the one that the server
     * listens on.
     */
    readonly advertise: Peer | undefined
  }
  readonly peers: readonly Peer[]
  readonly cluster: {
    readonly name: string
    readonly joinToken?: string | undefined
    readonly electionTimeoutMs: number
    readonly reads: ReadsConfig
    readonly writes: 'auto' | 'reject' | 'forward'
  }
  readonly shards: ShardsConfig
  /** Where a value is undefined, the engine uses its default. */
  readonly storage: {
    readonly dataDir: string
    readonly cacheBytes: number | undefined
    readonly durability: 'interval' | 'sync' | 'os'
    readonly dataBytesMax?: number | undefined
    readonly eviction: Values['storage.eviction']
    readonly compression: 'none' | 'lz4' | 'zstd'
    readonly diskReserveBytes: number | undefined
    readonly openFilesMax: number | undefined
    readonly historyBytes: number | undefined
    readonly logExpiries: true | undefined
    readonly encryptionKey?: string | undefined
  }
  /** `dir` undefined: a folder of the data directory. `everyMs` undefined: there is no schedule. */
  readonly backup: { readonly dir: string | undefined; readonly everyMs: number | undefined; readonly keep: number }
  /** `url` undefined: there is no archive. */
  readonly archive: {
    readonly url: string | undefined
    readonly bucket: BucketOptions
    readonly intervalMs: number
    readonly baseIntervalMs: number
    /** Undefined: the archive keeps its recorded retention. */
    readonly keepMs: number | undefined
    readonly restoreIfMissing: boolean
  }
  readonly logging: { readonly level: LogLevel; readonly format: 'auto' | 'json' | 'text' }
  /** `port` undefined: the HTTP server is off. */
  readonly http: {
    readonly host: string
    readonly port: number | undefined
    readonly rest: boolean
    readonly restToken: string | undefined
    readonly publicUrl: string | undefined
    readonly console: boolean
    readonly consoleWrites: 'local' | 'all' | 'none'
  }
  /** `password` undefined: clients do not have to log in, unless users are already stored. */
  readonly auth: { readonly user: string; readonly password: string | undefined }
  readonly tls: {
    readonly cert: string | undefined
    readonly key: string | undefined
    readonly ca: string | undefined
    readonly clientAuth: boolean
    readonly mode: 'allow' | 'prefer' | 'require'
  }
  /** Where a value is undefined, the default in server/core/connection/limits.ts applies. */
  readonly limits: {
    readonly connectionsMax: number | undefined
    readonly lineBytesMax: number | undefined
    readonly bulkBytesMax: number | undefined
    readonly argumentsMax: number | undefined
    readonly requestBytesMax: number | undefined
    readonly inputBytesTotalMax: number | undefined
    readonly outputBytesTotalMax: number | undefined
    readonly pushedBytesMax: number | undefined
    readonly cursorsMax: number | undefined
    readonly prefixesMax: number | undefined
    readonly handshakeMs: number | undefined
    readonly requestMs: number | undefined
    readonly stalledMs: number | undefined
    readonly idleMs: number | undefined
    readonly keepAliveSeconds: number | undefined
    readonly scriptBytesMax: number | undefined
    readonly scriptHotRuns: number | undefined
    readonly scriptMs: number | undefined
  }
}

export function configOf(values: Values): ServerConfig {
  return freeze<ServerConfig>({
    node: { id: values['node.id'], role: values['node.role'] },
    server: {
      host: bareHost(values['server.host']),
      port: values['server.port'],
      hasTcp: values['server.tcp'],
      socket: socketOf(values),
      clusterPort: values['server.cluster_port'],
      advertise: advertisedOf(values['server.advertise']),
      keyspaceEvents: values['server.keyspace_events'],
      threads: values['server.threads'],
      ioThreads: values['server.io_threads'],
      insecure: values['server.insecure']
    },
    replication: {
      port: values['replication.port'],
      advertise: advertisedOf(values['replication.advertise']),
      snapshotBytesPerSecond: values['replication.snapshot_rate'],
      logBytesMax: values['replication.log_size']
    },
    peers: peersWithoutSelf(values),
    cluster: {
      name: values['cluster.name'],
      joinToken: values['cluster.join_token'],
      electionTimeoutMs: values['cluster.election_timeout_ms'],
      reads: readsOf(values),
      writes: values['cluster.writes']
    },
    shards: shardsOf(values),
    storage: {
      dataDir: values['storage.data_dir'],
      cacheBytes: values['storage.cache_size'],
      durability: values['storage.durability'],
      compression: values['storage.compression'],
      dataBytesMax: values['storage.max_size'],
      eviction: values['storage.eviction'],
      diskReserveBytes: values['storage.disk_reserve'],
      openFilesMax: values['storage.open_files'],
      historyBytes: values['storage.history'],
      logExpiries: values['storage.log_expiries'] || undefined,
      encryptionKey: values['storage.encryption_key']
    },
    backup: backupOf(values),
    archive: archiveOf(values),
    logging: { level: values['logging.level'], format: values['logging.format'] },
    http: {
      host: bareHost(values['http.host']),
      port: values['http.port'],
      rest: values['http.rest'],
      restToken: values['http.rest_token'],
      publicUrl: values['http.public_url'],
      console: values['http.console'],
      consoleWrites: values['http.console_writes']
    },
    auth: { user: values['auth.user'], password: values['auth.password'] },
    tls: {
      cert: values['tls.cert'],
      key: values['tls.key'],
      ca: values['tls.ca'],
      clientAuth: values['tls.client_auth'],
      mode: values['tls.mode']
    },
    limits: limitsOf(values)
  })
}

const shardsOf = (values: Values): ShardsConfig => ({
  etcd: {
    endpoints: values['shards.etcd_endpoints'] ?? [],
    prefix: values['shards.etcd_prefix'].replace(/\/*$/, '/'),
    user: values['shards.etcd_user'],
    password: values['shards.etcd_password'],
    ca: values['shards.etcd_ca'],
    cert: values['shards.etcd_cert'],
    key: values['shards.etcd_key']
  },
  moveBytesPerSecond: values['shards.move_rate'] ?? 8 * 2 ** 20
})

const limitsOf = (values: Values): ServerConfig['limits'] => ({
  connectionsMax: values['limits.connections'],
  lineBytesMax: values['limits.line'],
  bulkBytesMax: values['limits.bulk'],
  argumentsMax: values['limits.arguments'],
  requestBytesMax: values['limits.request'],
  inputBytesTotalMax: values['limits.input'],
  outputBytesTotalMax: values['limits.output'],
  pushedBytesMax: values['limits.subscriber'],
  cursorsMax: values['limits.cursors'],
  prefixesMax: values['limits.tracking_prefixes'],
  handshakeMs: values['limits.handshake_ms'],
  requestMs: values['limits.request_ms'],
  stalledMs: values['limits.stalled_ms'],
  idleMs: values['limits.idle_ms'],
  keepAliveSeconds: values['limits.tcp_keepalive'],
  scriptBytesMax: values['limits.script_memory'],
  scriptHotRuns: values['limits.script_hot_runs'],
  scriptMs: values['limits.script_ms']
})

/** The peers without this node, so that all nodes can share the same list. */
function peersWithoutSelf(values: Values): readonly Peer[] {
  const own = advertisedOf(values['replication.advertise'])
  const ownHosts = [bareHost(values['server.host']), advertisedOf(values['server.advertise'])?.host]
  const ownPort = values['replication.port']
  return values.peers
    .map(({ host, port }) => ({ host: bareHost(host), port }))
    .filter(
      ({ host, port }) => !(port === ownPort && ownHosts.includes(host)) && !(port === own?.port && host === own.host)
    )
}

const advertisedOf = (text: string | undefined): Peer | undefined =>
  text === undefined ? undefined : parseEndpoint(text)

function socketOf({ 'server.socket': path, 'server.socket_mode': mode }: Values): ServerConfig['server']['socket'] {
  return path === undefined ? undefined : { path, mode: Number.parseInt(mode, 8) }
}

function backupOf({ 'backup.dir': dir, 'backup.every': every, 'backup.keep': keep }: Values): ServerConfig['backup'] {
  return { dir, everyMs: every === undefined ? undefined : durationMs(every), keep }
}

function archiveOf(values: Values): ServerConfig['archive'] {
  const { 'archive.access_key_id': accessKeyId, 'archive.secret_access_key': secretAccessKey } = values
  const encryptionKey = values['archive.encryption_key']
  return {
    url: values['archive.url'],
    bucket: {
      endpoint: values['archive.endpoint'],
      region: values['archive.region'],
      forcePathStyle: values['archive.force_path_style'],
      credentials:
        accessKeyId === undefined || secretAccessKey === undefined ? undefined : { accessKeyId, secretAccessKey },
      // The library warns of a key that is named but undefined.
      ...(encryptionKey !== undefined && { encryptionKey }),
      requestTimeoutMs: durationMs(values['archive.request_timeout']),
      requireConditionalWrites: values['archive.require_conditional_writes']
    },
    intervalMs: durationMs(values['archive.every']),
    baseIntervalMs: durationMs(values['archive.base_every']),
    keepMs: values['archive.keep'] === undefined ? undefined : durationMs(values['archive.keep']),
    restoreIfMissing: values['archive.restore_if_missing']
  }
}

function readsOf(values: Values): ReadsConfig {
  const maxStalenessMs = values['cluster.max_staleness_ms']
  return { reads: values['cluster.reads'], ...(maxStalenessMs === undefined ? {} : { maxStalenessMs }) }
}

export const defaultConfig: ServerConfig = configOf(
  Object.fromEntries(Object.entries(table).map(([name, { fallback }]) => [name, fallback])) as unknown as Values
)

function freeze<T extends object>(value: T): T {
  for (const child of Object.values(value)) if (typeof child === 'object' && child !== null) freeze(child)
  return Object.freeze(value)
}
