// serve: a server inside a program. It leaves the process alone: its signals, its output, its flags and its end.

import type { Socket } from 'node:net'
import { invalid, sleep, VarveError } from '../../lib/internal/base.ts'
import { directoryForDatabase, keepAliveTimers, type TemporaryDirectory } from '../../lib/internal/store.ts'
import { warnOfKey } from '../../lib/internal/tools.ts'
import type { Effective } from '../base/config/load.ts'
import { endpointText } from '../base/net/addresses.ts'
import type { Address } from '../base/net/connection.ts'
import { MemorySocket } from '../base/net/memory-socket.ts'
import { Client } from '../client/client.ts'
import type { KeyEncoding, KeyOf, ValueEncoding, ValueOf } from '../client/encoding.ts'
import type { Target } from '../client/endpoints.ts'
import { realEnvironment } from '../client/environment.ts'
import type { ClientOptions } from '../client/options.ts'
import { type Log, logToLogger } from '../core/logging/log.ts'
import { tokenOf } from '../http/rest/tokens.ts'
import { codeOf, untilAborted } from './errors.ts'
import { type ConnectionOptions, connectionOptionsOf } from './ioredis.ts'
import { keysAsNames } from './listen.ts'
import { effectiveOf, type ServeOptions } from './options.ts'
import { type Host, runServer, type Serving } from './run.ts'
import { encryptionWarnings, warnOfReadableSecrets } from './warnings.ts'

/** The options of `Client.connect` without those that say where the server is. */
export type EmbeddedClientOptions<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'> = Omit<
  ClientOptions<K, V>,
  'host' | 'port' | 'socket' | 'addresses' | 'readFrom' | 'tls'
>

const placeOptions = ['host', 'port', 'socket', 'addresses', 'readFrom', 'tls']
/** The address of connections in memory, as CLIENT LIST shows it. */
const memory = 'memory'

/**
 * Starts a server in this thread. Resolves when it answers requests; for a member of a cluster, that needs a leader.
 *
 * @throws VarveError: VARVE_INVALID_ARGUMENT, and the errors of `open`. Errors of the system, such as EADDRINUSE.
 * @example
 * import { serve } from 'varve/server'
 * await using server = await serve({ temporary: true })
 * const client = await server.client()
 * await client.put('hello', 'world')
 */
export async function serve(options: ServeOptions): Promise<EmbeddedServer> {
  const effective = effectiveOf(options ?? {})
  const { db, logger, signal } = options
  signal?.throwIfAborted()
  const log = logToLogger(effective.config.logging.level, logger)
  for (const note of effective.notes) log.info(note)
  warnOfReadableSecrets(effective, undefined, log)
  for (const warning of encryptionWarnings(effective)) {
    if (logger === undefined) warnOfKey(warning)
    else log.warn(warning)
  }
  const temporary = options.temporary === true ? await directoryForDatabase() : undefined
  const { config } = effective
  const storage = { ...config.storage, dataDir: temporary?.path ?? db?.path ?? config.storage.dataDir }
  const server = new EmbeddedServer({ ...effective, config: { ...config, storage } }, log, db, temporary)
  try {
    await untilAborted(server.started, signal)
  } catch (error) {
    await server.close()
    throw error
  }
  return server
}

/** A running server, returned by `serve`. */
export class EmbeddedServer {
  /** Options with which ioredis and BullMQ connect in memory. They log in as the administrator of `config.auth`. */
  readonly connection: ConnectionOptions
  /**
   * Resolves with the error after which the server takes no more writes: its files cannot be written, its database was
   * closed, or its member was removed. It never rejects, and stays pending otherwise.
   */
  readonly failed: Promise<Error>
  /** @internal */
  readonly started: Promise<void>
  readonly #isTls: boolean
  readonly #http: Effective['config']['http']
  readonly #login: { readonly user: string; readonly password: string } | undefined
  readonly #stopping = new AbortController()
  /** Rejects only with an error that nothing else has reported. */
  readonly #ended: Promise<void>
  readonly #clients = new Set<Pick<Client, 'close'>>()
  #serving: Serving | undefined
  #isServing = false
  /** Is set before the connections end, so that their clients do not connect again. */
  #hasFailed = false
  #closed: Promise<void> | undefined

  /** @internal */
  constructor(effective: Effective, log: Log, db: unknown, temporary: TemporaryDirectory | undefined) {
    const { tls, auth, http } = effective.config
    const { user, password } = auth
    this.#http = http
    this.#isTls = tls.cert !== undefined
    this.#login = password === undefined ? undefined : { user, password }
    this.connection = {
      ...connectionOptionsOf(
        () => this.#dial(),
        () => this.#isClosed
      ),
      ...(password !== undefined && { username: user, password })
    }
    // A program that logs its server must not print the password.
    Object.defineProperty(this, 'connection', { enumerable: false })
    const { promise: failed, resolve: onFailure } = Promise.withResolvers<Error>()
    const { promise: started, resolve: onStart, reject } = Promise.withResolvers<void>()
    this.failed = failed
    this.started = started
    void failed.then(reject)
    this.#ended = this.#run(
      { effective, log, db, trustsDirectory: (db ?? temporary) !== undefined },
      onStart,
      onFailure
    ).finally(() => temporary?.remove())
    this.#ended.catch(onFailure)
  }

  /**
   * The address for any client of Redis, without a password: `redis://127.0.0.1:6379`, `rediss://` with TLS, or
   * `unix:///path` if there is only a socket. Throws if nothing listens, because a client without an address would
   * connect to the Redis of this machine.
   */
  get url(): string {
    const { address, socket } = this.#serving as Serving
    if (address !== undefined) return this.#urlOf('redis', address)
    if (socket !== undefined) return `unix://${socket}`
    throw invalid(
      'This server has no url, because nothing listens. Give serve { port: 0 }, or use server.connection or server.client().'
    )
  }

  /**
   * The options for `@upstash/redis` and `@vercel/kv`. The token is that of the administrator of `config.auth`, or on a
   * server without users `config.http.rest_token` or a random one. Throws without the option `rest`.
   */
  get rest(): { readonly url: string; readonly token: string } {
    const { http, server } = this.#serving as Serving
    if (!this.#http.rest || http === undefined) throw invalid('Redis over HTTP is off. Give serve { rest: true }.')
    const login = this.#login
    const token = server.view.users.isOpen ? this.#http.restToken : login && tokenOf(login.user, login.password)
    if (token !== undefined) return { url: this.#urlOf('http', http), token }
    throw invalid(
      'This server has users. Give serve config.auth, or use server.httpPort and the token <user>:<password>.'
    )
  }

  /**
   * The URL of the console. On a server without users it has the token that gives access to the data, so keep it out of
   * logs. Throws if the server has no console.
   */
  get consoleUrl(): string {
    this.#checkOpen()
    const url = this.#serving?.server.view.consoleUrl?.()
    if (url !== undefined) return url
    throw invalid('This server has no console. Give serve { config: { http: { port: 0 } } }.')
  }

  /** The TCP port, also if the system has chosen it; undefined if there is none. */
  get port(): number | undefined {
    return this.#serving?.address?.port
  }

  /** The port of `config.http`; undefined if there is none. */
  get httpPort(): number | undefined {
    return this.#serving?.http?.port
  }

  /** The absolute path of the data directory. */
  get path(): string {
    return (this.#serving as Serving).dataDir
  }

  /**
   * Resolves to a client of `varve/client` that is connected in memory. Without a `password` it logs in as the
   * administrator of `config.auth`. It is closed with the server at the latest.
   *
   * @throws ClientError: INVALID_ARGUMENT, DENIED. VarveError: VARVE_INVALID_ARGUMENT, VARVE_CLOSED
   */
  async client<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'>(
    options: EmbeddedClientOptions<K, V> = {}
  ): Promise<Client<KeyOf<K>, ValueOf<V>>> {
    const place = placeOptions.find((name) => Reflect.get(options, name) !== undefined)
    if (place !== undefined) throw invalid(`server.client() connects in memory: leave ${place} out.`)
    this.#checkOpen()
    const client = await Client.connect<K, V>({
      ...options,
      ...(options.user === undefined && options.password === undefined && this.#login),
      socket: memory,
      environment: { ...realEnvironment, dial: (target) => this.#dialFor(target) }
    })
    if (this.#isClosed) await client.close()
    this.#checkOpen()
    this.#clients.add(client)
    client.onClose = () => this.#clients.delete(client)
    return client
  }

  /**
   * Answers the requests that have arrived, closes all connections and ports, and releases the data directory. A leader
   * hands over first. Rejects if the last writes could not be stored. Idempotent.
   */
  close(): Promise<void> {
    this.#closed ??= this.#closeClients().then(() => {
      this.#stopping.abort()
      // BullMQ cannot close a connection while ioredis waits to connect again, which takes one timer (ioredis.ts).
      return this.#ended.finally(() => sleep(keepAliveTimers, 2))
    })
    return this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  get #isClosed(): boolean {
    return this.#closed !== undefined || this.#hasFailed
  }

  #urlOf(scheme: 'redis' | 'http', address: Address): string {
    const host = { '0.0.0.0': '127.0.0.1', '::': '::1' }[address.host] ?? address.host
    return `${scheme}${this.#isTls ? 's' : ''}://${endpointText({ host, port: address.port })}`
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new VarveError('VARVE_CLOSED', 'The server is closed. Start another one with serve().')
  }

  #closeClients(): Promise<unknown> {
    return Promise.allSettled([...this.#clients].map((client) => client.close()))
  }

  /** Never throws, because a client connects again from timers. Only with shards does it need other members. */
  #dialFor(target: Target): Socket {
    if (this.#isClosed) return refused() as unknown as Socket
    const { cluster, certificates } = this.#serving?.server ?? {}
    const own = cluster?.view.members.find(({ id }) => id === cluster.view.ownId)
    const isOwn = target.socket !== undefined || (target.host === own?.host && target.port === own.port)
    if (!isOwn && cluster?.shards?.map !== undefined)
      return realEnvironment.dial({ ...target, tls: target.tls && { ...certificates } })
    const socket = this.#dial() as unknown as Socket
    // The map may list this member with TLS, which a connection in memory does not need.
    return socket.once('connect', () => socket.emit('secureConnect'))
  }

  #dial(): MemorySocket {
    this.#checkOpen()
    const server = this.#serving?.server
    // While a member joins again, its clients keep trying.
    if (server === undefined || server.isStopping) return refused()
    const pair = MemorySocket.pair()
    server.accept(pair.server, memory)
    return pair.client
  }

  async #run(
    context: Pick<Host, 'effective' | 'log' | 'db' | 'trustsDirectory'>,
    onStart: () => void,
    onFailure: (error: Error) => void
  ): Promise<void> {
    const { signal } = this.#stopping
    const stopped = new Promise((resolve) => signal.addEventListener('abort', resolve))
    const onPoisoned = ({ error }: { readonly error: Error }): void => onFailure(error)
    const onServing = (serving: Serving): void => {
      this.#serving = serving
      this.#isServing = true
      serving.served.database.on('poisoned', onPoisoned)
      serving.served.failed.catch((error: unknown) => {
        this.#hasFailed = codeOf(error) !== 'MUST_REJOIN'
      })
      onStart()
    }
    const onRejoin = (): void => {
      this.#isServing = false
    }
    try {
      await runServer({
        ...context,
        signal,
        isEmbedded: true,
        names: keysAsNames,
        onListening: () => stopped,
        onServing,
        onRejoin
      })
    } catch (error) {
      if (signal.aborted && this.#isServing && !this.#hasFailed) throw error
      if (signal.aborted) return
      this.#hasFailed = true
      if (this.#isServing) context.log.error({ err: error }, 'the server has stopped after an error')
      void this.#closeClients()
      onFailure(error as Error)
    } finally {
      this.#serving?.served.database.off('poisoned', onPoisoned)
    }
  }
}

function refused(): MemorySocket {
  return MemorySocket.pair().client.destroy()
}
