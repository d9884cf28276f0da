// The options of a client, with all defaults and checks.
import type { ConnectionOptions } from 'node:tls'
import { faultIn, timerMsMax } from '../../lib/internal/base.ts'
import { bareHost, socketPathFault } from '../base/net/addresses.ts'
import { encodingNames } from './call-options.ts'
import type { KeyEncoding, ValueEncoding } from './encoding.ts'
import { type ShardPlace, type Target, targetsOf } from './endpoints.ts'
import { type Environment, realEnvironment } from './environment.ts'
import { invalid } from './errors.ts'

/** The options of `Client.connect`. */
export interface ClientOptions<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'> {
  /** Host of the server. Default: 127.0.0.1. */
  readonly host?: string | undefined
  /** Port of the server. Default: 9000. */
  readonly port?: number | undefined
  /** Path of the server's Unix socket, instead of host and port. Default: none. */
  readonly socket?: string | undefined
  /**
   * Members of a cluster, each as `host:port`, instead of host and port. The client finds the leader among them and
   * follows it when it changes. Default: none.
   */
  readonly addresses?: readonly string[] | undefined
  /**
   * 'follower': reads and change feeds use a member that does not lead. Needs `addresses`. The leader still answers
   * reads while a write of this client is unanswered, within `decide`, and when no follower can be reached.
   * Default: 'leader'.
   */
  readonly readFrom?: 'leader' | 'follower' | undefined
  /** false: writes have no client session, and reject with OUTCOME_UNKNOWN if their reply is lost. Default: true. */
  readonly exactlyOnce?: boolean | undefined
  /** The user to log in as. It needs a `password`. Default: 'default'. */
  readonly user?: string | undefined
  /** The password of that user. Default: the client does not log in. */
  readonly password?: string | undefined
  /**
   * `true` uses TLS, and trusts the certificate authorities that Node.js trusts. An object has the options of
   * `tls.connect`, such as `ca`, `cert`, `key` and `servername`. Default: no TLS.
   */
  readonly tls?: boolean | ConnectionOptions | undefined
  /** Name of the connections in CLIENT LIST of the server. Default: none. */
  readonly name?: string | undefined
  /** Number of connections. Default: 2. */
  readonly poolSize?: number | undefined
  /** Type of keys: 'utf8' for strings (the default) or 'buffer'. */
  readonly keyEncoding?: K
  /** Type of values: 'utf8' for strings (the default), 'json' or 'buffer'. */
  readonly valueEncoding?: V
  /** Time limit of a call in milliseconds, including the time to connect. Each call can set its own. Default: 30 000. */
  readonly timeoutMs?: number | undefined
  /**
   * Time limit for connecting in milliseconds, including the lookup of the host and the login. After 500 ms, the other
   * `addresses` are tried too. Default: 5 000.
   */
  readonly connectTimeoutMs?: number | undefined
  /**
   * Closes a connection with unanswered requests if the server sends nothing for this many milliseconds. The upload of a
   * long value does not count as silence while it makes progress. Default: 30 000.
   */
  readonly silenceMs?: number | undefined
  /**
   * The pause before a lost connection is opened again is random, up to `firstMs` milliseconds at first. This limit
   * doubles with each attempt, up to `mostMs`. Defaults: 50 and 2 000.
   */
  readonly reconnect?: { readonly firstMs?: number | undefined; readonly mostMs?: number | undefined } | undefined
  /** Requests wait while this many bytes on a connection are unanswered. Default: 1 MiB. */
  readonly windowBytes?: number | undefined
  /** Limit of the bytes that wait to be sent; above it, calls are rejected with BUSY. Default: 64 MiB. */
  readonly queueBytesMax?: number | undefined
  /** Longest value that the client accepts in a reply. Default: 1 GiB. */
  readonly valueBytesMax?: number | undefined
  /** Replaces the clock, randomness and sockets in tests. @internal */
  readonly environment?: Environment
}

/**
 * The options with all defaults filled in.
 * @internal
 */
export interface Settings {
  /** At least one. With several, the client follows the leader. */
  readonly targets: readonly Target[]
  readonly readFrom: 'leader' | 'follower'
  readonly exactlyOnce: boolean
  readonly user: string
  readonly password: string | undefined
  readonly name: string
  readonly poolSize: number
  readonly keyEncoding: KeyEncoding
  readonly valueEncoding: ValueEncoding
  readonly timeoutMs: number
  readonly connectTimeoutMs: number
  readonly silenceMs: number
  /** After this much silence, a client with several addresses checks whether its member has failed (liveness.ts). */
  readonly checkAfterMs: number
  readonly reconnect: { readonly firstMs: number; readonly mostMs: number }
  readonly windowBytes: number
  readonly queueBytesMax: number
  readonly valueBytesMax: number
  readonly environment: Environment
  /** The database that each connection selects. Only the command line sets it. */
  readonly database?: number | undefined
  /** Calls do not wait while all members of their shard are down. Only the command line sets it. */
  readonly failsWhenDown?: boolean
  /**
   * A call with a slot is sent again after any refusal that has not executed it, for at least this long. Only the command
   * line sets it, which has one unanswered call for each slot, so that no call can overtake a refused one.
   */
  readonly refusalsMs?: number
  /** For the shards that a Unix socket leads to. Only the command line sets it. */
  readonly shardTls?: Target['tls']
  /** Set for the connections to one shard. */
  readonly shard?: ShardPlace
  /** Is called when a server says that it belongs to a shard. */
  readonly onShard?: ((id: string, target: Target) => void) | undefined
}

/** @internal */
export const followsLeader = ({ targets, shard }: Settings): boolean => targets.length > 1 || shard !== undefined

const known = new Set([
  'host',
  'port',
  'socket',
  'addresses',
  'readFrom',
  'exactlyOnce',
  'user',
  'password',
  'tls',
  'name',
  'poolSize',
  'keyEncoding',
  'valueEncoding',
  'timeoutMs',
  'connectTimeoutMs',
  'silenceMs',
  'reconnect',
  'windowBytes',
  'queueBytesMax',
  'valueBytesMax',
  'environment'
])

/** @internal */
export function settingsOf(options: ClientOptions<KeyEncoding, ValueEncoding>): Settings {
  if (typeof options !== 'object' || options === null) throw invalid('connect takes an object of options.')
  for (const name of Object.keys(options)) if (!known.has(name)) throw invalid(`There is no option ${name}.`)
  const fault = faultIn(options.reconnect ?? {}, ['firstMs', 'mostMs'])
  if (fault !== undefined) throw invalid(`reconnect ${fault}.`)
  const { keyEncoding = 'utf8', valueEncoding = 'utf8', host = '127.0.0.1', tls } = options
  if (typeof host !== 'string' || host === '' || host.includes('@')) throw invalid('host must be a name or an address.')
  checkEncodings(keyEncoding, valueEncoding)
  if (options.user !== undefined && options.password === undefined) throw invalid('user needs a password beside it.')
  const { reconnect = {}, addresses } = options
  if (addresses !== undefined && (options.host ?? options.port) !== undefined) {
    throw invalid('Give either addresses, or host and port.')
  }
  const itsTls = tls === true ? {} : tls === false ? undefined : tls
  const port = whole('port', options.port ?? 9_000, 1, 65_535)
  const single = { host: bareHost(host), port, tls: itsTls, ...socketOf(options) }
  return {
    targets: addresses === undefined ? [single] : targetsOf(addresses, itsTls),
    ...routingOf(options),
    user: options.user ?? 'default',
    password: options.password,
    name: options.name ?? '',
    poolSize: whole('poolSize', options.poolSize ?? 2, 1, 1_000),
    keyEncoding,
    valueEncoding,
    timeoutMs: time('timeoutMs', options.timeoutMs ?? 30_000),
    connectTimeoutMs: time('connectTimeoutMs', options.connectTimeoutMs ?? 5_000),
    silenceMs: time('silenceMs', options.silenceMs ?? 30_000),
    checkAfterMs: 2_000,
    reconnect: {
      firstMs: time('reconnect.firstMs', reconnect.firstMs ?? 50),
      mostMs: time('reconnect.mostMs', reconnect.mostMs ?? 2_000)
    },
    windowBytes: whole('windowBytes', options.windowBytes ?? 2 ** 20, 1),
    queueBytesMax: whole('queueBytesMax', options.queueBytesMax ?? 64 * 2 ** 20, 1),
    valueBytesMax: whole('valueBytesMax', options.valueBytesMax ?? 2 ** 30, 1),
    environment: options.environment ?? realEnvironment
  }
}

/** @internal */
export function checkEncodings(keyEncoding: KeyEncoding, valueEncoding: ValueEncoding): void {
  if (!encodingNames.keyEncoding.includes(keyEncoding)) throw invalid("keyEncoding must be 'utf8' or 'buffer'.")
  if (!encodingNames.valueEncoding.includes(valueEncoding)) {
    throw invalid("valueEncoding must be 'utf8', 'json' or 'buffer'.")
  }
}

function socketOf({ socket, host, port, addresses, tls }: ClientOptions<KeyEncoding, ValueEncoding>): {
  socket?: string
} {
  if (socket === undefined) {
    if (host?.includes('/')) throw invalid('host must be a name or an address. Give the path of a socket as socket.')
    return {}
  }
  if (typeof socket !== 'string') throw invalid('socket must be a path.')
  if ((host ?? port ?? addresses) !== undefined) throw invalid('Give either socket, or addresses, or host and port.')
  if (tls) throw invalid('A Unix socket has no TLS: leave tls out.')
  const fault = socketPathFault(socket)
  if (fault !== undefined) throw invalid(fault)
  return { socket }
}

function routingOf(options: ClientOptions<KeyEncoding, ValueEncoding>): Pick<Settings, 'readFrom' | 'exactlyOnce'> {
  const { readFrom = 'leader', exactlyOnce = true, addresses = [] } = options
  if (readFrom !== 'leader' && readFrom !== 'follower') throw invalid("readFrom must be 'leader' or 'follower'.")
  if (readFrom === 'follower' && addresses.length < 2) throw invalid("readFrom 'follower' needs several addresses.")
  if (typeof exactlyOnce !== 'boolean') throw invalid('exactlyOnce must be true or false.')
  return { readFrom, exactlyOnce }
}

/** @internal */
export const time = (name: string, ms: number): number => whole(name, ms, 1, timerMsMax)

function whole(name: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value
  const upTo = max === Number.MAX_SAFE_INTEGER ? 'on' : `to ${max}`
  throw invalid(`${name} must be a whole number from ${min} ${upTo}, not ${String(value)}.`)
}
