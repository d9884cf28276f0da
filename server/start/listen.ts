// Opens the ports of a server: those for clients, and the one for HTTP.

import { messageOf } from '../../lib/internal/base.ts'
import type { ServerConfig } from '../base/config/config.ts'
import {
  connectionsFor,
  ioThreadsFor,
  ioThreadsWithin,
  lentTlsConnectionsMax,
  memoryBytesPerThreadMin,
  usableCores
} from '../base/config/machine.ts'
import { version } from '../base/config/version.ts'
import { endpointText, isWildcard } from '../base/net/addresses.ts'
import type { CertificateFiles } from '../base/net/certificate-files.ts'
import type { Address } from '../base/net/connection.ts'
import { isLoopback } from '../base/net/loopback.ts'
import type { TlsOptions } from '../base/net/tls.ts'
import { shardNameOf } from '../base/topology/shards/figures.ts'
import type { ClusterMember } from '../base/topology/view.ts'
import type { Log } from '../core/logging/log.ts'
import { scriptLogger } from '../core/logging/script-messages.ts'
import { slowCommandLogger } from '../core/logging/slow-commands.ts'
import { openImportNote } from '../core/store/open-import.ts'
import type { AdminServer, RestRoute } from '../http/admin-server.ts'
import type { ConsoleApi } from '../http/console/api.ts'
import type { MetricSources } from '../http/metrics/all.ts'
import type { RestApi } from '../http/rest/api.ts'
import { codeOf, failure } from './errors.ts'
import type { Server, ServerOptions } from './server.ts'
import type { ServedStore } from './store.ts'

/** The names under which the user sets these values, for messages. */
export interface SettingNames {
  readonly host: string
  readonly port: string
  readonly httpPort: string
}

export const keysAsNames: SettingNames = { host: 'server.host', port: 'the option port', httpPort: 'http.port' }

export async function listen(
  parts: Pick<
    ServerOptions,
    | 'store'
    | 'shards'
    | 'users'
    | 'backups'
    | 'onShutdown'
    | 'configFile'
    | 'stalls'
    | 'plainPaths'
    | 'consoleUrl'
    | 'tls'
  >,
  config: ServerConfig,
  log: Log,
  names: SettingNames
): Promise<Server> {
  const { Server } = await import('./server.ts')
  const { host, port, hasTcp, socket, insecure } = config.server
  const connectionsMax = config.limits.connectionsMax ?? connectionsFor(config)
  const ioThreads = ioThreadsOf(config, hasTcp && parts.tls !== undefined ? connectionsMax : undefined, log)
  const given = Object.entries(config.limits).filter(([, value]) => value !== undefined)
  try {
    const server = await Server.listen({
      ...parts,
      host,
      port: hasTcp ? port : undefined,
      socket,
      nodeId: config.node.id,
      masterName: config.cluster.name,
      reads: config.cluster.reads,
      forwardsWrites: config.cluster.writes === 'auto' ? 'auto' : config.cluster.writes === 'forward',
      clusterPorts:
        parts.store.cluster === undefined || !hasTcp ? [] : clusterPortsOf(config, parts.store.cluster.members),
      limits: { ...Object.fromEntries(given), connectionsMax },
      ioThreads,
      insecure,
      dataBytesMax: config.storage.dataBytesMax,
      evictionPolicy: config.storage.eviction,
      keyspaceEvents: config.server.keyspaceEvents,
      onFault: (error) => log.error({ err: error }, 'a fault of the server; the connection it hit is closed'),
      onStale: (isStale) => {
        if (isStale) log.warn({ event: 'stale' }, 'this member is not up to date: check its network and its disk')
        else log.info({ event: 'fresh' }, 'this member is up to date again')
      },
      onLimit: (client, setting) => log.warn({ client }, `a client is disconnected because of ${setting}`),
      onFull: (limit) => log.warn({ limit }, 'too many connections; raise limits.connections (maxclients)'),
      onClosedEvent: (fields) => log.warn(fields, closedTexts[fields.event]),
      onSlow: slowCommandLogger(log, () => performance.now()),
      onScriptLog: scriptLogger(log, () => performance.now())
    })
    const { phase } = server.importState
    if (phase !== undefined) log.warn(openImportNote(phase))
    return server
  } catch (error) {
    const { clusterPort } = error as { clusterPort?: number }
    const setting = clusterPort === undefined ? names.port : 'server.cluster_port'
    throw listenFailure(error, { host, port: clusterPort ?? port }, { ...names, port: setting })
  }
}

/** `tlsConnections` is undefined without TLS. Threads only add speed, so they never take the descriptors of clients. */
function ioThreadsOf(config: ServerConfig, tlsConnections: number | undefined, log: Log): number {
  const { server } = config
  const wanted = server.ioThreads ?? ioThreadsFor(usableCores())
  if (wanted > 1 && tlsConnections !== undefined && tlsConnections > lentTlsConnectionsMax(config)) {
    log[server.ioThreads === undefined ? 'info' : 'warn'](
      `server.io_threads is lowered to 1, because with threads, each of ${tlsConnections} TLS connections needs a further file descriptor. Raise ulimit -n, or lower limits.connections.`
    )
    return 1
  }
  const count = ioThreadsWithin(wanted)
  const neededMiB = (wanted * memoryBytesPerThreadMin) / 2 ** 20
  if (count < wanted && process.platform === 'linux')
    log.warn(
      `server.io_threads is lowered to ${count}, because ${wanted} threads need ${neededMiB} MiB of memory. Give the server more memory, or remove the setting.`
    )
  return count
}

export const tlsOf = (
  { tls: { cert, key, ca, clientAuth, mode } }: ServerConfig,
  files: CertificateFiles | undefined
): TlsOptions | undefined =>
  cert === undefined || key === undefined ? undefined : { cert, key, ca, clientAuth, mode, files }

/** `started` is read at each request, because its parts start after this port. */
export async function listenHttp(
  started: {
    readonly certificates?: CertificateFiles | undefined
    readonly server?: Server
    readonly served?: ServedStore
    readonly stalls?: MetricSources['stalls']
    readonly console?: ConsoleApi | undefined
    readonly rest?: RestApi | undefined
  },
  waiting: () => string,
  config: ServerConfig,
  log: Log,
  names = keysAsNames
): Promise<AdminServer | undefined> {
  const { host, port } = config.http
  if (port === undefined) return undefined
  const { AdminServer } = await import('../http/admin-server.ts')
  const { checksOf, clusterChecksOf, excusedChecksOf, exposeAll, stopChecksOf, warningsOf } = await import(
    '../http/metrics/all.ts'
  )
  const { ProcessMetrics } = await import('../http/metrics/process.ts')
  const { answerConsole } = await import('../http/console/routes.ts')
  const { refuse } = await import('../http/rest/response.ts')
  const rest: RestRoute = {
    clientsMax: () => started.server?.view.limits.connectionsMax ?? 0,
    serve: (request, response) =>
      started.rest?.serve(request, response) ?? refuse(response, 503, `LOADING ${waiting()}`)
  }
  const process = new ProcessMetrics()
  const sources = (): MetricSources => ({
    // Redis over HTTP opens after the port for clients, and the server is not ready without it.
    server: config.http.rest && started.rest === undefined ? undefined : started.server,
    database: started.served?.database,
    view: started.served?.store.cluster,
    shard: shardNameOf(started.served?.store.shard?.record),
    events: started.served?.events,
    stalls: started.stalls,
    plainPaths: started.server?.view.plainPaths,
    backups: started.server?.view.backups?.status,
    certificates: started.certificates,
    waiting,
    process,
    nodeId: config.node.id,
    version: version()
  })
  try {
    return await AdminServer.listen({
      host,
      port,
      checks: () => checksOf(sources()),
      warnings: () => warningsOf(sources()),
      excusedChecks: () => excusedChecksOf(sources()),
      clusterChecks: () => clusterChecksOf(sources()),
      assessment: () => started.server?.cluster?.assess(),
      stopChecks: () => stopChecksOf(sources()),
      console: config.http.console ? (request) => answerConsole(request, started.console ?? waiting()) : undefined,
      rest: config.http.rest ? rest : undefined,
      tls: tlsOf(config, started.certificates),
      metrics: () => exposeAll(sources()),
      onFault: (error) => log.error({ err: error }, 'a fault of the HTTP port')
    })
  } catch (error) {
    throw listenFailure(error, { host, port }, { ...names, port: names.httpPort })
  }
}

export async function openConsole(
  server: Server,
  { store, database }: ServedStore,
  { http, tls }: ServerConfig,
  log: Log
): Promise<ConsoleApi | undefined> {
  if (http.port === undefined || !http.console) return undefined
  const { ConsoleApi } = await import('../http/console/api.ts')
  const { checksOf } = await import('../http/metrics/all.ts')
  const checks = () => checksOf({ server, database, stalls: server.view.stalls })
  const onAction = (action: object): void => log.info(action, 'an action was requested in the console')
  return new ConsoleApi({
    server: server.view,
    store,
    database,
    needsCertificate: tls.clientAuth,
    writers: http.consoleWrites,
    accept: (socket, identity) => (server.isStopping ? socket.destroy() : server.accept(socket, undefined, identity)),
    checks,
    onAction
  })
}

/** Undefined if the server has no console. */
export function consoleUrlOf(
  started: { readonly http?: AdminServer | undefined; readonly console?: ConsoleApi | undefined },
  { http, tls }: ServerConfig
): string | undefined {
  if (started.http === undefined || started.console === undefined) return undefined
  const { host, port } = started.http.address
  const own = `http${tls.clientAuth ? 's' : ''}://${endpointText({ host: isWildcard(host) ? 'localhost' : host, port })}`
  return `${http.publicUrl?.replace(/\/$/, '') ?? own}${started.console.path}`
}

export async function openRest(
  server: Server,
  { http, tls, cluster }: ServerConfig,
  log: Log
): Promise<RestApi | undefined> {
  if (!http.rest) return undefined
  const { RestApi } = await import('../http/rest/api.ts')
  const { RestTokens } = await import('../http/rest/tokens.ts')
  const { users } = server.view
  if (!users.isOpen) log.info('This server has users, so a token for Redis over HTTP is <user>:<password>.')
  return new RestApi({
    server,
    tokens: await RestTokens.open(users, http.restToken),
    needsTls: tls.cert !== undefined && tls.mode === 'require',
    forwardsWrites: cluster.writes !== 'reject',
    hasStaleReads: cluster.reads.reads === 'local'
  })
}

/** Keeps the code of the system, such as EADDRINUSE. */
function listenFailure(error: unknown, address: Address, names: SettingNames): Error {
  const code = codeOf(error)
  // An error of a file has the same codes, and its path.
  const isOfFile = (error as NodeJS.ErrnoException | undefined)?.path !== undefined
  const message = (isOfFile ? undefined : listenFault(code, address, names)) ?? messageOf(error)
  return failure(code.startsWith('E') ? code : 'ERR_LISTEN', message, error)
}

export function listenFault(
  code: string,
  { host, port }: Address,
  names: Omit<SettingNames, 'httpPort'>
): string | undefined {
  switch (code) {
    case 'EADDRINUSE':
      return `Port ${port} of ${host} is taken. Is varve running already? Choose another with ${names.port}.`
    case 'EACCES':
      return `Port ${port} of ${host} is not allowed to this user. Choose one above 1023 with ${names.port}.`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `${host} is no address of this machine. Choose another with ${names.host}.`
    default:
      return undefined
  }
}

const clusterPortOffset = 10_000

/**
 * Returns the ports that a member tries, in order, for clients of Redis Cluster; 0 is any free port. Clients are sent
 * to this port, so there is a default only where no firewall or port mapping can be in the way. The default avoids the
 * ports of members that may be down at the moment.
 */
export function clusterPortsOf(
  { server, cluster, peers }: ServerConfig,
  members: readonly Pick<ClusterMember, 'port'>[]
): readonly number[] {
  if (server.clusterPort !== undefined) return [server.clusterPort]
  const { host, port } = server.advertise ?? server
  if (cluster.writes === 'reject' || !isLoopback(server.host) || !isLoopback(host) || port !== server.port) return []
  const usual = port + clusterPortOffset < 2 ** 16 ? port + clusterPortOffset : port - clusterPortOffset
  return port === 0 || [...members, ...peers].some((other) => other.port === usual) ? [0] : [usual, 0]
}

const closedTexts = {
  'writes-dropped': 'writes did not run because their connection was closed; let clients wait for their replies',
  'closed-backlog':
    'connections close faster than their writes can run in order, so these run in any order; let clients wait for their replies'
}
