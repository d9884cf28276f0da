// The table of all configuration keys with their readers, defaults and descriptions. Files, the environment, `varve
// config print` and ServerConfig all use it, so a new key needs a line here and one in config.ts.
import { evictionPolicies } from '../../../lib/internal/base.ts'
import { keepAliveSecondsMax } from '../net/keep-alive.ts'
import {
  bucketUrl,
  cacheSize,
  duration,
  encryptionKey,
  endpoint,
  fileMode,
  host,
  httpUrl,
  integer,
  longDuration,
  oneOf,
  originList,
  path,
  pathOrBucket,
  peers,
  port,
  type Reader,
  rate,
  region,
  secretText,
  size,
  text,
  trueOrFalse
} from './readers.ts'

interface Key<T> {
  readonly reader: Reader<T>
  readonly fallback: T
  /** Markdown for docs/configuration.md. */
  readonly summary: string
  /** The value is never shown. It can also be read from a file, whose path the key `…_file` names. */
  readonly isSecret?: boolean
}

const key = <T>(reader: Reader<T>, fallback: T, summary: string): Key<T> => ({ reader, fallback, summary })
const optional = <T>(reader: Reader<T>, summary: string): Key<T | undefined> => ({
  reader,
  fallback: undefined,
  summary
})
const secret = (summary: string, reader = secretText): Key<string | undefined> => ({
  ...optional(reader, summary),
  isSecret: true
})

const milliseconds = integer(0, 2 ** 31 - 1)

const eventClasses: Reader<string> = {
  what: 'letters from Ag$lshzxeKEtmdnoc that include K or E',
  read: (value) => (typeof value === 'string' && /^(?=.*[KE])[Ag$lshzxeKEtmdnoc]+$/.test(value) ? value : undefined)
}

const baseUrl: Reader<string> = {
  what: 'a URL that begins with http:// or https://, without a login or a query',
  read: (value) =>
    typeof value === 'string' && /^https?:\/\/[^\s?#@]+$/.test(value) && URL.canParse(value) ? value : undefined
}

const keys = {
  'node.id': key(integer(1, 2 ** 31), 1, 'number of this node'),
  'node.role': key(oneOf('leader', 'follower'), 'leader', '`leader`: campaigns first when the cluster begins'),
  'server.host': key(host, '127.0.0.1', 'address to listen on'),
  'server.port': key(port, 9000, 'port to listen on; 0: any free port'),
  'server.tcp': key(trueOrFalse, true, 'whether the server listens on `server.port`; `false` needs `server.socket`'),
  'server.socket': optional(path, 'path of a [Unix socket](server/server.md#unix-socket) to listen on; not set: none'),
  'server.socket_mode': key(fileMode, '600', 'permissions of that socket; `660` admits the group'),
  'server.cluster_port': optional(
    port,
    'port of a member for [clients of Redis Cluster](cluster/clients.md#the-cluster-port); default on loopback: `server.port` + 10 000'
  ),
  'server.advertise': optional(
    endpoint,
    'host:port that clients are told, if it differs from the address to listen on'
  ),
  'server.threads': key(integer(1, 64), 4, 'threads that scan the disk'),
  'server.io_threads': optional(
    integer(1, 128),
    'threads that [serve connections](deploy/sizing.md#cores), including the main thread, and at most one for each 256 MiB of memory; default: by the cores and the memory, from 1 to 8'
  ),
  'server.keyspace_events': optional(eventClasses, 'keyspace notifications in the letters of Redis, such as `Ex`'),
  'server.insecure': key(
    trueOrFalse,
    false,
    'accept clients from other machines without a password, and members without TLS'
  ),
  'replication.port': key(port, 9100, 'port for other nodes'),
  'replication.advertise': optional(
    endpoint,
    'host:port that other nodes are told, if its host differs from that of `server.advertise`'
  ),
  'replication.snapshot_rate': optional(rate, 'bytes per second for snapshots and for catching up; default: 64 MiB'),
  'replication.log_size': optional(
    size,
    'the most [log that is kept](cluster/limits.md#a-member-that-was-away) for an absent member, but not for one that catches up; default: by the free disk space'
  ),
  peers: key(peers, [], 'the nodes of the cluster, with or without this one; only this one: a cluster of one'),
  'cluster.name': key(text, 'varve', 'name of the cluster for Sentinel clients'),
  'cluster.join_token': secret('token of `varve cluster add` or `replace`, with which this node joins'),
  'cluster.join_token_file': optional(path, 'file that contains the join token'),
  'cluster.election_timeout_ms': key(
    integer(500, 60_000),
    500,
    'silence of the leader after which an election can begin; raise it for [distant members](cluster/cluster.md#distant-members)'
  ),
  'cluster.reads': key(
    oneOf('linearizable', 'lease', 'local'),
    'linearizable',
    '`linearizable`: every member returns the newest value; `lease`: the same, but relies on clocks; `local`: what this member has. See [Reads](cluster/cluster.md#reads)'
  ),
  'cluster.max_staleness_ms': optional(milliseconds, 'maximum age of local reads, including reads after READONLY'),
  'cluster.writes': key(
    oneOf('auto', 'reject', 'forward'),
    'auto',
    'what a follower does with writes. `forward`: it hands them to the leader; `reject`: it names the leader; `auto`: it forwards those of the Redis protocol'
  ),
  'shards.etcd_endpoints': optional(
    originList,
    'URLs of the members of etcd, which only [shards](cluster/shards.md) need'
  ),
  'shards.etcd_prefix': key(text, '/varve', 'prefix of the keys in etcd; each sharded cluster needs its own'),
  'shards.etcd_user': optional(text, 'user of etcd that may read and write below the prefix'),
  'shards.etcd_password': secret('password of `shards.etcd_user`'),
  'shards.etcd_password_file': optional(path, 'file that contains the password for etcd'),
  'shards.etcd_ca': optional(path, 'file of the CA that signs the certificates of etcd; default: the CAs of Node.js'),
  'shards.etcd_cert': optional(path, 'file of the client certificate for etcd'),
  'shards.etcd_key': optional(path, 'file of the private key of that certificate'),
  'shards.move_rate': optional(rate, 'bytes per second for each move of slots, at least 1 MiB; default: 8 MiB'),
  'storage.data_dir': key(path, './data', 'directory of the data'),
  'storage.cache_size': optional(cacheSize, 'block cache; default: 1/8 of the memory, from 64 MiB to 4 GiB'),
  'storage.durability': key(
    oneOf('interval', 'sync', 'os'),
    'interval',
    'when a write is answered: see [Durability](library/durability.md)'
  ),
  'storage.compression': key(
    oneOf('none', 'lz4', 'zstd'),
    'lz4',
    '`none`, `lz4` or `zstd`: see [Compression](library/storage.md#compression); not set: the stored value, if any'
  ),
  'storage.disk_reserve': optional(
    size,
    'disk space that puts leave free; default: 1/8 of the space that is free or used by the database, at most 64 MiB'
  ),
  'storage.open_files': optional(
    integer(1, 2 ** 31 - 1),
    'tables, value files and old log files that stay [open](library/many-databases.md#descriptors); default: half of the free file descriptors'
  ),
  'storage.history': optional(
    size,
    'size of the log that is kept for [change feeds](server/changes.md) after it is flushed; not set: the stored value, if any'
  ),
  'storage.log_expiries': key(
    trueOrFalse,
    false,
    'change feeds also report entries that expire; needs `storage.history`; not set: the stored value, if any'
  ),
  'storage.max_size': optional(
    size,
    'size of the data above which puts are refused or keys are evicted: see [`maxmemory`](server/differences.md#parameters); not set: no limit'
  ),
  'storage.eviction': key(
    oneOf('noeviction', ...evictionPolicies),
    'noeviction',
    'the [policy](server/eviction.md#policies) by which keys are evicted above `storage.max_size`, such as `allkeys-lru`'
  ),
  'storage.encryption_key': secret(
    '32 bytes in hex or base64 that [encrypt](encryption.md#encrypting-a-server) the data directory and its backups',
    encryptionKey
  ),
  'storage.encryption_key_file': optional(path, 'file that contains the key of the data directory'),
  'backup.dir': optional(
    pathOrBucket,
    'directory or `s3://bucket/prefix` for [backups](backup/servers.md); default: `backup` in the data directory'
  ),
  'backup.every': optional(duration, 'time between backups, such as `30m`, `6h` or `1d`; not set: only on request'),
  'backup.keep': key(integer(1, 10_000), 7, 'number of backups that are kept'),
  'archive.url': optional(
    bucketUrl,
    '`s3://bucket/prefix` or `file:///directory` for the [continuous backup](backup/servers.md); not set: off'
  ),
  'archive.endpoint': optional(httpUrl, 'URL of the S3 server; default: that of the AWS tools, else Amazon S3'),
  'archive.region': optional(region, 'region of the bucket; default: that of the AWS tools'),
  'archive.force_path_style': optional(
    trueOrFalse,
    'whether requests name the bucket in the path instead of the host; default: `true` with an endpoint'
  ),
  'archive.request_timeout': key(duration, '30s', 'how long a request to the bucket may make no progress'),
  'archive.access_key_id': secret('id of the access key; not set: the credentials that the AWS tools would use'),
  'archive.access_key_id_file': optional(path, 'file that contains the id of the access key'),
  'archive.secret_access_key': secret('secret of the access key'),
  'archive.secret_access_key_file': optional(path, 'file that contains the secret of the access key'),
  'archive.encryption_key': secret(
    '32 bytes in hex or base64 that encrypt all objects; a restore needs them, too',
    encryptionKey
  ),
  'archive.encryption_key_file': optional(path, 'file that contains the encryption key'),
  'archive.every': key(duration, '1s', 'time between uploads of the log'),
  'archive.base_every': key(duration, '1d', 'longest time between base backups, if there are writes'),
  'archive.keep': optional(
    longDuration,
    'how far back every moment can be restored; default: as the archive has recorded, or 7d'
  ),
  'archive.restore_if_missing': key(
    trueOrFalse,
    false,
    'a server without data, or a new cluster without data, starts from the archive'
  ),
  'archive.require_conditional_writes': key(
    trueOrFalse,
    true,
    '`false` accepts a store that cannot keep two writers apart'
  ),
  'logging.level': key(
    oneOf('debug', 'info', 'warn', 'error'),
    'info',
    'lowest level that is logged: `debug`, `info`, `warn` or `error`'
  ),
  'logging.format': key(
    oneOf('auto', 'json', 'text'),
    'auto',
    '`json`, `text`, or `auto`: text on a terminal, otherwise JSON'
  ),
  'http.host': key(host, '127.0.0.1', 'address for health and metrics'),
  'http.port': optional(port, 'port for health and metrics; not set: off'),
  'http.public_url': optional(
    baseUrl,
    'URL at which browsers reach this port through a proxy or a port mapping; the printed URL of the console begins with it'
  ),
  'http.console': key(trueOrFalse, true, 'whether this port serves the [console](console.md)'),
  'http.console_writes': key(
    oneOf('local', 'all', 'none'),
    'local',
    'which browsers may [edit keys and run commands](console.md#who-may-write): those on this machine, `all`, or `none`, which also turns off all actions'
  ),
  'http.rest': key(trueOrFalse, false, 'whether this port serves [Redis over HTTP](server/http.md)'),
  'http.rest_token': secret('token for Redis over HTTP on a server without users'),
  'http.rest_token_file': optional(path, 'file that contains that token'),
  'auth.user': key(text, 'default', 'name of the administrator that `auth.password` sets up at every start'),
  'auth.password': secret('password of `auth.user`'),
  'auth.password_file': optional(path, 'file that contains the password'),
  'tls.cert': optional(path, 'file of the certificate and its chain'),
  'tls.key': optional(path, 'file of the private key'),
  'tls.ca': optional(path, 'file of the CA that signs the certificates of clients and of cluster members'),
  'tls.client_auth': key(trueOrFalse, false, 'whether clients need a certificate'),
  'tls.mode': key(
    oneOf('allow', 'prefer', 'require'),
    'require',
    '`allow` and `prefer` also accept connections without TLS; with `allow`, members connect without it'
  ),
  'limits.connections': optional(
    integer(1, 1_000_000),
    'number of connections; default: 1 000, and up to 10 000 [with enough memory and descriptors](server/limits.md#connections)'
  ),
  'limits.line': optional(size, 'longest line of the line protocol; default: 1 MiB'),
  'limits.bulk': optional(size, 'longest argument in the Redis protocol; default: 1/16 of the memory, at most 512 MiB'),
  'limits.arguments': optional(
    integer(1, 2 ** 26),
    'arguments of one request; default: 1/1024 of the memory, at most 8 388 608; fewer with a small heap'
  ),
  'limits.request': optional(
    size,
    '[memory of a request](server/limits.md) or transaction; default: 1/8 of the memory, at most 1 GiB'
  ),
  'limits.input': optional(
    size,
    'waiting requests of all connections together; default: 1/16 of the memory, at most 512 MiB'
  ),
  'limits.output': optional(
    size,
    'unsent replies of all connections together; default: 1/32 of the memory, at most 256 MiB'
  ),
  'limits.subscriber': optional(size, 'unread messages of a connection, or `0B` for no limit; default: 32 MiB'),
  'limits.cursors': optional(integer(1, 10_000_000), 'cursors of scans that the server remembers; default: 100 000'),
  'limits.tracking_prefixes': optional(
    integer(0, 1_000_000),
    'prefixes that a connection tracks; default: 0, which means no limit'
  ),
  'limits.handshake_ms': optional(
    milliseconds,
    'time to log in, including the TLS handshake; default: 0, which means [only under load](server/limits.md)'
  ),
  'limits.request_ms': optional(
    milliseconds,
    'time for a request to arrive, plus 1 ms for each of its bytes; default: 0, which means no limit'
  ),
  'limits.stalled_ms': optional(
    milliseconds,
    'time in which a client must take some of its replies; default: 0, which means no limit'
  ),
  'limits.idle_ms': optional(milliseconds, 'time without a request; default: 0, which means no limit'),
  'limits.tcp_keepalive': optional(
    integer(0, keepAliveSecondsMax),
    'seconds of silence before [TCP keepalive](server/server.md#vanished-clients) probes a client, or 0 for never; default: 300'
  ),
  'limits.script_ms': optional(
    milliseconds,
    'time after which a Lua script is stopped; default: 0, which means no limit'
  ),
  'limits.script_memory': optional(
    size,
    '[memory of a Lua script](server/scripts.md#limits), at least 128 MiB; default: 1/4 of the memory, at most 2 GiB'
  ),
  'limits.script_hot_runs': optional(
    integer(0, 1_000_000),
    'run from which a Lua script is [compiled](server/scripts.md#compiled-scripts), or 0 for never; default: 10'
  )
} as const satisfies Readonly<Record<string, Key<unknown>>>

export type KeyName = keyof typeof keys

type ValueOf<K> = K extends Key<infer T> ? T : never

export type Values = { readonly [Name in KeyName]: ValueOf<(typeof keys)[Name]> }

export const keyNames = Object.keys(keys) as readonly KeyName[]

/** The same table without the types of the single values. */
export const table: Readonly<Record<KeyName, Key<unknown>>> = keys

export const isKey = (name: string): name is KeyName => Object.hasOwn(keys, name)

/** The names directly under a path: `server` → host, port, threads. */
export function childrenOf(path: string): readonly string[] {
  const start = path === '' ? '' : `${path}.`
  const under = keyNames.filter((name) => name.startsWith(start))
  return [...new Set(under.map((name) => name.slice(start.length).split('.', 1)[0] ?? ''))]
}

export interface Setting {
  readonly value: unknown
  /** For example `server.yaml:6`, `VARVE_SERVER_PORT`, `--port` or `default`. */
  readonly origin: string
}

/** The settings of one source. */
export type Layer = ReadonlyMap<KeyName, Setting>

export interface LayerResult {
  readonly layer: Layer
  readonly faults: readonly string[]
  readonly notes: readonly string[]
}
