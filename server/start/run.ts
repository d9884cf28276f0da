// The life of a server: starts its components one after the other, and stops them when its host says so. The HTTP port
// opens first and closes last, so probes are answered during a long recovery, an election and the shutdown.

import { resolve } from 'node:path'
import type { Database } from '../../lib/index.ts'
import { invalid, isUrl, urlFault } from '../../lib/internal/base.ts'
import { lookupVerb, systemResolver } from '../../lib/internal/names.ts'
import { checkNoOtherStore } from '../../lib/internal/tools.ts'
import type { Peer, ServerConfig } from '../base/config/config.ts'
import { endpointText } from '../base/net/addresses.ts'
import type { CertificateFiles } from '../base/net/certificate-files.ts'
import type { Address } from '../base/net/connection.ts'
import { findingsOf, isFailure } from '../base/topology/health/findings.ts'
import { type ClusterView, leaderOf, memberOf, ownOf } from '../base/topology/view.ts'
import type { Sharding } from '../cluster/shards/sharding.ts'
import type { Users } from '../core/auth/users.ts'
import { type BackupOutcome, type BackupSource, Backups } from '../core/backup/backups.ts'
import { answerRequests } from '../core/backup/copy-requests.ts'
import { logEngineEvents } from '../core/logging/engine-events.ts'
import type { Log } from '../core/logging/log.ts'
import { StallWatch } from '../core/store/stall-watch.ts'
import type { AdminServer } from '../http/admin-server.ts'
import type { ConsoleApi } from '../http/console/api.ts'
import type { RestApi } from '../http/rest/api.ts'
import { logWaits } from './archive.ts'
import { openCertificates } from './certificates.ts'
import { codeOf, failure, rejectable, untilAborted } from './errors.ts'
import { consoleUrlOf, listen, listenHttp, openConsole, openRest, type SettingNames, tlsOf } from './listen.ts'
import { refuseOpenCreation } from './misnamed-secrets.ts'
import { PlainPaths } from './plain-paths.ts'
import type { Server, ServerOptions } from './server.ts'
import { openServedStore, type ServedStore, type StoreContext } from './store.ts'
import { openUsers } from './users.ts'
import { type Circumstances, isMember, validate } from './validation.ts'
import { protectDataDirectory, reportDataDirectory, warnOfExpiries } from './warnings.ts'

/** A server that answers clients. */
export interface Serving {
  readonly server: Server
  readonly served: ServedStore
  readonly dataDir: string
  readonly address: Address | undefined
  readonly socket: string | undefined
  readonly http: Address | undefined
}

/** The program in which a server runs. */
export interface Host
  extends StoreContext,
    Pick<Circumstances, 'isEmbedded'>,
    Pick<ServerOptions, 'onShutdown' | 'configFile'> {
  readonly names: SettingNames
  /** The data directory is new, or open already, and needs no checks. */
  readonly trustsDirectory?: boolean
  /** The ports are open. The server stops when the result resolves. */
  onListening(users: Users): Promise<unknown>
  onServing(serving: Serving): void
  /** All components stop and start again, because the member has to join its cluster under a new id. */
  onRejoin(): void
}

interface ServerComponents {
  certificates?: CertificateFiles | undefined
  stopWarning?: (() => void) | undefined
  http?: AdminServer | undefined
  restoredShare?: number
  served?: ServedStore
  stalls?: WatchedStalls
  backups?: Backups
  plainPaths?: PlainPaths
  sharding?: Sharding | undefined
  server?: Server
  console?: ConsoleApi | undefined
  rest?: RestApi | undefined
  stopLogging?: () => void
  stopRequests?: () => Promise<void>
}

/**
 * Resolves when all components have stopped. It rejects after that if the server could not start, or its store has
 * failed.
 */
export async function runServer(host: Host): Promise<void> {
  const { log, names, signal, onShutdown, configFile } = host
  const config = checkedConfig(host)
  const dataDir = absoluteDirectory(config.storage.dataDir)
  const components: ServerComponents = {}
  const waiting = (): string => waitingReason(config.peers, components.served?.store.cluster, components.restoredShare)
  const stopLoggingWaits = logWaiting(waiting, log)
  let mustRejoin = false
  try {
    const certificates = await watchCertificates(components, host)
    components.http = await listenHttp(components, withProgress(waiting, components), config, log, names)
    if (host.trustsDirectory !== true) await prepareDirectory(dataDir, host)
    const served = await openServedStore(dataDir, {
      ...host,
      certificates,
      onRestoring: (share) => (components.restoredShare = share)
    })
    components.served = served
    const { store, database, shardFolder } = served
    components.stopLogging = logEngineEvents(database, log)
    components.stalls = watchStalls(database, store.cluster, log)
    const opening = openUsers(store, host.effective, log, signal)
    const users = await untilAborted(Promise.race([opening, served.failed]), signal)
    if (host.trustsDirectory !== true) reportDataDirectory(dataDir, restrictsClients(config, users.isOpen), log)
    const source: BackupSource = { database, catchUp: async () => store.reads.barrier(), shardFolder }
    const onUnanswered = (err: unknown): void => log.warn({ err }, 'requests of "varve backup" cannot be answered')
    components.stopRequests = await answerRequests(source, onUnanswered)
    components.plainPaths = new PlainPaths({ archive: config.archive, database, onFound: (text) => log.warn(text) })
    components.backups = await openBackups(source, served, config, log, components.plainPaths)
    const lost = rejectable()
    const failures = [served.failed, lost.promise]
    components.sharding = await shardingOf(components, config, log, lost.reject)
    if (components.sharding) await untilAborted(Promise.race([...failures, components.sharding.ready]), signal)
    const given = {
      store,
      shards: components.sharding?.shards,
      users,
      backups: components.backups,
      stalls: components.stalls,
      plainPaths: components.plainPaths.list,
      consoleUrl: () => consoleUrlOf(components, config),
      configFile,
      ...(onShutdown && { onShutdown })
    }
    const server = await listen({ ...given, tls: tlsOf(config, certificates) }, config, log, names)
    components.server = server
    stopLoggingWaits()
    const stopped = host.onListening(users)
    components.console = await openConsole(server, served, config, log)
    components.rest = await openRest(server, config, log)
    const address = config.server.hasTcp ? server.address : undefined
    announce(
      { server, served, dataDir, address, socket: server.view.socket?.path, http: components.http?.address },
      host
    )
    drainAtRemoval(server, log)
    await Promise.race([stopped, ...failures])
    await served.handOver()
    await server.drain()
  } catch (error) {
    if (codeOf(error) !== 'MUST_REJOIN') throw error
    mustRejoin = true
    host.onRejoin()
  } finally {
    stopLoggingWaits()
    await stop(components)
  }
  if (mustRejoin) return runServer(host)
  log.info('stopped')
}

function announce(serving: Serving, host: Host): void {
  const { server, served, dataDir, address, socket, http } = serving
  const { isEncrypted } = served.database.stats().encryption
  host.log.info({ dataDir, isEncrypted, ...address, socket, clusterPort: server.cluster?.ports.own, http }, 'listening')
  host.onServing(serving)
}

function checkedConfig({ effective, isEmbedded, log }: Host): ServerConfig {
  const { faults, warnings } = validate(effective, { isEmbedded })
  if (faults.length > 0) throw invalid(faults.join('\n'))
  for (const warning of warnings) log.warn(warning)
  return effective.config
}

async function watchCertificates(
  components: ServerComponents,
  { effective, log, prepareMember }: Host
): Promise<CertificateFiles | undefined> {
  // The check of a member's certificates loads the code of the cluster.
  if (effective.config.tls.ca !== undefined && isMember(effective)) await prepareMember?.(effective.config)
  const hasGrown = (): boolean => (components.served?.store.cluster?.members.length ?? 0) > 1
  const files = await openCertificates(effective, log, hasGrown)
  components.certificates = files
  components.stopWarning = files && warnOfExpiries(files, log)
  return files
}

async function stop(components: ServerComponents): Promise<void> {
  components.certificates?.close()
  components.stopWarning?.()
  components.stalls?.stop()
  components.plainPaths?.close()
  await Promise.all([components.server?.stop(), components.backups?.close(), components.stopRequests?.()])
  components.console?.close()
  await components.rest?.close()
  await components.sharding?.close()
  await components.http?.stop()
  await components.served?.close().finally(components.stopLogging)
}

async function shardingOf(
  components: ServerComponents,
  config: ServerConfig,
  log: Log,
  fail: (error: Error) => void
): Promise<Sharding | undefined> {
  const node = components.served?.node
  if (node === undefined) return undefined
  const { openSharding } = await import('../cluster/shards/sharding.ts')
  const isOverQuota = (): boolean => components.server?.view.activity.quota.isExceeded === true
  const onLoss = (message: string): void => fail(failure('MEMBER_FAILED', message, undefined))
  const certificates = () => components.server?.certificates
  const { clusterPort } = config.server
  return openSharding({ node, config: config.shards, clusterPort, certificates, log, isOverQuota, onLoss })
}

/** The directory of another store must stay as it is. All other errors are left to the code that opens it. */
async function prepareDirectory(path: string, { effective }: Host): Promise<void> {
  try {
    await checkNoOtherStore(path)
  } catch (error) {
    if (codeOf(error) === 'VARVE_OTHER_STORE') throw error
  }
  refuseOpenCreation(path, effective)
  protectDataDirectory(path)
}

/** Whether clients need a login, a certificate, or the right to open the Unix socket. */
const restrictsClients = ({ auth, tls, server }: ServerConfig, isOpen: boolean): boolean =>
  !isOpen || auth.password !== undefined || tls.clientAuth || (!server.hasTcp && server.socket !== undefined)

async function openBackups(
  source: BackupSource,
  { placeIn, checkPlace }: ServedStore,
  { backup: { dir, keep, everyMs }, archive }: ServerConfig,
  log: Log,
  plainPaths: PlainPaths
): Promise<Backups> {
  const path = dir === undefined ? resolve(source.database.path, 'backup') : isUrl(dir) ? dir : resolve(dir)
  const onEnd = ({ backup, error, durationMs }: BackupOutcome, place: string): void => {
    if (error === undefined) log.info({ dir: place, ...backup, durationMs }, 'a backup is complete')
    else log.error({ dir: place, why: error }, 'a backup failed')
    plainPaths.noteBackup(place)
  }
  const bucket = isUrl(path) ? { ...archive.bucket, onWait: logWaits(log) } : {}
  const backups = await Backups.open({
    source,
    dir: path,
    bucket,
    placeIn,
    checkPlace,
    keep,
    everyMs,
    onEnd,
    onWarning: (sentence) => log.warn({ event: 'backup-conflict' }, sentence)
  })
  await plainPaths.start([path, backups.status.dir])
  return backups
}

/** Says what a starting server waits for. `view` is undefined until the data directory of a member is open. */
function waitingReason(peers: readonly Peer[], view: ClusterView | undefined, restoredShare = 1): string {
  if (restoredShare < 1) return `The server is restoring its archive: ${Math.floor(100 * restoredShare)} %.`
  const addresses = peers.map(endpointText).join(', ')
  if (view === undefined) {
    const troubles = peers.flatMap(({ host }) => systemResolver.troubleOf(host) ?? [])
    const lookups = troubles.map((trouble) => ` The lookup of ${trouble.host} ${lookupVerb(trouble)}.`).join('')
    return `The server is opening its data directory${peers.length === 0 ? '' : ` and waiting for its peers at ${addresses}`}.${lookups}`
  }
  if (view.shortageOf?.(view.ownId) !== undefined) return 'This member has no room for a snapshot: see its log.'
  const leader = leaderOf(view)
  if (leader !== undefined) return `This member is catching up with the leader, member ${leader.name}.`
  const absent = view.peers
    .filter(({ isConnected }) => !isConnected)
    .map(
      ({ id, lookup }) =>
        `member ${memberOf(view, id)?.name ?? id}${lookup === undefined ? '' : ` (the lookup of its name ${lookupVerb(lookup)})`}`
    )
  return [
    'This member is waiting for a majority of the members to elect a leader.',
    ...(absent.length === 0 ? [] : [`It has no connection to ${absent.join(' and ')}.`]),
    ...(peers.length === 0 ? [] : [`Its peers are configured at ${addresses}.`])
  ].join(' ')
}

/** Adds the progress of a snapshot, or what hinders it. The log leaves that out, because it changes every second. */
const withProgress = (reasonOf: () => string, components: ServerComponents) => (): string => {
  const view = components.served?.store.cluster
  const own = view && memberOf(view, view.ownId)
  const findings = view && own ? findingsOf({ view, conditionOf: () => undefined }, own).filter(isFailure) : []
  return [reasonOf(), ...findings.map(({ text }) => text)].join(' ')
}

/** Logs the reason after a second and whenever it has changed, until the returned function is called. */
function logWaiting(reasonOf: () => string, log: Log): () => void {
  let logged = ''
  const timer = setInterval(() => {
    const reason = reasonOf()
    if (reason !== logged) log.info(reason)
    logged = reason
  }, 1_000).unref()
  return () => clearInterval(timer)
}

interface WatchedStalls extends Pick<StallWatch, 'reason'> {
  /** Has to be called before the database is closed. */
  stop(): void
}

function watchStalls(database: Pick<Database, 'stats'>, view: ClusterView | undefined, log: Log): WatchedStalls {
  const watch = new StallWatch((why) => {
    if (why === undefined) log.info({ event: 'disk-back' }, 'the disk answers again')
    else log.error({ event: 'disk-stalled', why }, 'the disk has stalled: check the device and the log of the kernel')
  })
  const timer = setInterval(() => watch.update(database.stats(), view?.quorumSyncMs), 1_000).unref()
  return {
    get reason() {
      return watch.reason
    },
    stop: () => clearInterval(timer)
  }
}

/** Stops serving clients when the removal of this member begins, while the cluster still answers its requests. */
function drainAtRemoval(server: Server, log: Log): void {
  const view = server.cluster?.view
  const stop = view?.onChange(() => {
    if (ownOf(view).standing !== 'leaving') return
    stop?.()
    log.info('this member is being removed: its clients move to the others')
    void server.drain().then(() => server.stop())
  })
}

function absoluteDirectory(path: string): string {
  const fault = urlFault(path)
  if (fault !== undefined) throw invalid(fault)
  return resolve(path)
}
