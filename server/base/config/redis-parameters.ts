// The common parameters of Redis, and what corresponds to each in varve. They arrive as flags of `varve serve`, as
// lines of a redis.conf, and in CONFIG SET. No message quotes a value, because it may be a password.
import type { KeyName } from './keys.ts'

export interface RedisParameter {
  /** Full sentences that name the equivalent. */
  readonly advice: string
  readonly key?: KeyName
  /** Spells a value of Redis as that key takes it; undefined if there is no such value. */
  readonly convert?: ((text: string) => string | undefined) | undefined
  /** The value that describes what varve does anyway, so the flag is accepted without an effect. */
  readonly fixed?: string
}

const units: Readonly<Record<string, number>> = { b: 1, k: 1e3, m: 1e6, g: 1e9, kb: 2 ** 10, mb: 2 ** 20, gb: 2 ** 30 }

/** Reads a size in the units of Redis; undefined if the text is none. */
export function redisBytes(text: string): number | undefined {
  const [, count, unit] = /^(\d{1,16})([kmg]?b?)$/.exec(text.toLowerCase()) ?? []
  const bytes = Number(count) * (units[unit || 'b'] ?? Number.NaN)
  return Number.isSafeInteger(bytes) ? bytes : undefined
}

/**
 * The hard limits of the class `pubsub` in a value of client-output-buffer-limit, or the reason why it is refused. Soft
 * limits and those of replicas have no effect.
 */
export function subscriberLimits(text: string): number[] | string {
  const parts = text.toLowerCase().trim().split(/\s+/)
  if (parts.length % 4 !== 0) return 'Wrong number of arguments in buffer limit configuration.'
  const sizes: number[] = []
  for (let at = 0; at < parts.length; at += 4) {
    const [kind = '', hard = '', soft = '', softSeconds = ''] = parts.slice(at, at + 4)
    const bytes = redisBytes(hard)
    if (!['normal', 'slave', 'replica', 'pubsub'].includes(kind))
      return 'Invalid client class specified in buffer limit configuration.'
    if (bytes === undefined || redisBytes(soft) === undefined || !/^\d+$/.test(softSeconds))
      return 'Error in hard, soft or soft_seconds setting in buffer limit configuration.'
    if (kind === 'normal' && bytes > 0) return 'Normal clients share one limit: set maxmemory-clients.'
    if (kind === 'pubsub') sizes.push(bytes)
  }
  return sizes
}

function subscriberSize(text: string): string | undefined {
  const sizes = subscriberLimits(text)
  return typeof sizes === 'string' || sizes.length === 0 ? undefined : `${sizes.at(-1)}B`
}

const size = (text: string): string => (redisBytes(text) === undefined ? text : `${redisBytes(text)}B`)
const seconds = (text: string): string | undefined => (/^\d+$/.test(text) ? `${text}000` : undefined)
const words = (names: Readonly<Record<string, string>>) => (text: string) => names[text.toLowerCase()] ?? text

const sameAs = (key: KeyName, remark = '', convert?: RedisParameter['convert']): RedisParameter => ({
  key,
  convert,
  advice: `Set ${key} in the configuration${remark}.`
})

const password = {
  advice:
    'Set auth.password_file in the configuration, or the variable VARVE_AUTH_PASSWORD. No flag takes a password, because other users of the machine can read it.'
}
const replication = { advice: 'varve replicates within a cluster: name its members in peers in the configuration.' }
const redisFile = { advice: 'The data is in storage.data_dir. "varve import" reads the files of Redis.' }
const users = { advice: 'Users are stored with the data: create them with "varve user" or ACL SETUSER.' }
const foreground = { advice: 'varve stays in the foreground: run it with systemd, Docker or a process manager.' }
const tls = { advice: 'Set tls.cert, tls.key and tls.ca in the configuration. server.port then uses TLS.' }

export const redisParameters: ReadonlyMap<string, RedisParameter> = new Map(
  Object.entries<RedisParameter>({
    aclfile: users,
    appenddirname: redisFile,
    appendfilename: redisFile,
    appendfsync: sameAs(
      'storage.durability',
      ': sync, interval or os',
      words({ always: 'sync', everysec: 'interval', no: 'os' })
    ),
    appendonly: { fixed: 'yes', advice: 'varve logs every write. storage.durability decides when the log is synced.' },
    bind: sameAs('server.host', ' to one address; 0.0.0.0 means all', (text) =>
      /\s|^-/.test(text) ? undefined : text === '*' ? '0.0.0.0' : text
    ),
    'client-output-buffer-limit': {
      ...sameAs('limits.subscriber', ' for the class pubsub, or limits.output for all clients', subscriberSize),
      fixed: 'normal 0 0 0'
    },
    'client-query-buffer-limit': sameAs('limits.request', '', size),
    'cluster-enabled': { fixed: 'no', advice: `${replication.advice} "varve shards" splits the keys among clusters.` },
    daemonize: { ...foreground, fixed: 'no' },
    databases: { fixed: '16', advice: 'varve always has 16 databases.' },
    dbfilename: redisFile,
    dir: sameAs('storage.data_dir'),
    'io-threads': sameAs('server.io_threads'),
    'io-threads-do-reads': { fixed: 'yes', advice: 'The threads of server.io_threads always read too.' },
    loadmodule: { advice: 'varve has no modules.' },
    logfile: { fixed: '', advice: 'varve writes no log file: redirect the output of the process.' },
    loglevel: sameAs(
      'logging.level',
      ': debug, info, warn or error',
      words({ debug: 'debug', verbose: 'info', notice: 'info', warning: 'warn' })
    ),
    masterauth: replication,
    maxclients: sameAs('limits.connections'),
    maxmemory: sameAs('storage.max_size', ' to limit the data on disk, or storage.cache_size for the cache', size),
    'maxmemory-clients': { advice: 'Set limits.input and limits.output in the configuration.' },
    'maxmemory-policy': sameAs('storage.eviction', ' to a policy such as allkeys-lru or noeviction', (text) =>
      text.toLowerCase()
    ),
    'notify-keyspace-events': { ...sameAs('server.keyspace_events'), fixed: '' },
    pidfile: foreground,
    port: { advice: 'Set server.port in the configuration.' },
    'protected-mode': {
      fixed: 'yes',
      advice: 'server.insecure, or --insecure, accepts clients from other machines without a password.'
    },
    'proto-max-bulk-len': sameAs('limits.bulk', '', size),
    rdbcompression: { advice: 'Set storage.compression in the configuration.' },
    replicaof: replication,
    requirepass: password,
    save: { fixed: '', advice: 'varve stores every write, and needs no snapshots. backup.every schedules backups.' },
    sentinel: { advice: 'Every member of a cluster answers as a Sentinel: name the members in peers.' },
    slaveof: replication,
    supervised: { ...foreground, fixed: 'no' },
    'tcp-keepalive': sameAs('limits.tcp_keepalive'),
    timeout: sameAs('limits.idle_ms', ', in milliseconds', seconds),
    'tls-auth-clients': { advice: 'Set tls.client_auth in the configuration.' },
    'tls-ca-cert-file': tls,
    'tls-cert-file': tls,
    'tls-key-file': tls,
    'tls-port': tls,
    unixsocket: sameAs('server.socket'),
    unixsocketperm: sameAs('server.socket_mode'),
    user: users
  })
)

/** Names the equivalents of the lines of a redis.conf. Returns undefined if the text is not such a file. */
export function redisConfFaults(text: string, file: string): string[] | undefined {
  const advised: string[] = []
  const others: number[] = []
  for (const [index, line] of text.split(/\r\n?|\n/).entries()) {
    if (/^\s*(#|$)/.test(line)) continue
    // A key of YAML.
    if (/^[\w-]+\s*:(\s|$)/.test(line)) return undefined
    const name = /^\s*([\w-]+)\s/.exec(line)?.[1]?.toLowerCase() ?? ''
    const parameter = redisParameters.get(name)
    if (parameter === undefined) others.push(index + 1)
    else advised.push(`${file}:${index + 1}: ${name}: ${parameter.advice}`)
  }
  if (advised.length === 0) return undefined
  return [
    `${file} is a configuration of Redis. varve reads YAML; "varve config print --effective" prints all its keys.`,
    ...advised,
    ...(others.length === 0 ? [] : [`${file}: varve knows no key for these lines: ${others.join(', ')}.`])
  ]
}
