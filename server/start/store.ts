// Opens the store of a server: a database alone, that of the program, or a member of a cluster if the configuration has peers.

import type { Database, EventListeners } from '../../lib/index.ts'
import { messageOf, VarveError } from '../../lib/internal/base.ts'
import { keyOption } from '../../lib/internal/tools.ts'
import type { LogLevel, ServerConfig } from '../base/config/config.ts'
import type { Effective } from '../base/config/load.ts'
import { storedOptionsOf } from '../base/config/stored-options.ts'
import { version } from '../base/config/version.ts'
import { isWildcard } from '../base/net/addresses.ts'
import type { ServedCertificates } from '../base/net/tls.ts'
import { type ClusterEvent, ClusterEvents } from '../base/topology/events.ts'
import type { ClusterView } from '../base/topology/view.ts'
import type { ClusterNode, NodeOptions } from '../cluster/member/node.ts'
import { refuseRestoredSet, refuseShard, refuseShardAt, refuseUnassigned } from '../cluster/shards/copies/directory.ts'
import { groupPlace, shardFolderOf } from '../cluster/shards/copies/folders.ts'
import { refusePlainFolder } from '../cluster/shards/copies/plain-folders.ts'
import type { BackupSource, PlaceCheck } from '../core/backup/backups.ts'
import type { Log } from '../core/logging/log.ts'
import type { DatabaseStoreOptions } from '../core/store/stand-alone.ts'
import type { Store, SystemRecords } from '../core/store/store.ts'
import { type ArchiveContext, archiveOptionsOf, objectionToEmpty, restoreMissing, uploadRest } from './archive.ts'
import { codeOf, failure, keyAdviceIn, rejectable } from './errors.ts'
import { isMember } from './validation.ts'

export interface ServedStore {
  readonly store: Store & { readonly records: SystemRecords }
  readonly database: Database<Buffer, Buffer>
  readonly events?: ClusterEvents
  readonly node?: ClusterNode
  /** Where a member keeps its copies, in a place that shards may share. */
  readonly placeIn?: (place: string) => Promise<string>
  readonly shardFolder?: BackupSource['shardFolder']
  /** Keeps a group without a key from beginning a folder among encrypted ones. */
  readonly checkPlace?: PlaceCheck
  /** Rejects after an error that ends the store, so that the server has to stop. */
  readonly failed: Promise<never>
  /** Transfers leadership to another member if this one leads and another can take over. */
  handOver(): Promise<void>
  close(): Promise<void>
}

export interface StoreContext extends ArchiveContext {
  /** The database of the program, in place of the data directory. */
  readonly db?: unknown
  readonly certificates?: ServedCertificates | undefined
  /** Runs before the code of a member is loaded. */
  readonly prepareMember?: (config: ServerConfig) => Promise<void>
}

export function openServedStore(dataDir: string, context: StoreContext): Promise<ServedStore> {
  return openByMode(dataDir, context).catch((error: Error) => {
    if (codeOf(error) === 'VARVE_ENCRYPTION_KEY')
      error.message = keyAdviceIn(error.message, 'storage.encryption_key_file')
    throw error
  })
}

async function openByMode(dataDir: string, context: StoreContext): Promise<ServedStore> {
  const { effective, db } = context
  if (db === undefined) await refuseRestoredSet(dataDir)
  if (isMember(effective)) return openMember(dataDir, context)
  const served = await (db === undefined ? openAlone(dataDir, context) : share(db))
  try {
    await refuseShard(served.database)
    return served
  } catch (error) {
    await served.close()
    throw error
  }
}

async function share(db: unknown): Promise<ServedStore> {
  const { DatabaseStore } = await import('../core/store/stand-alone.ts')
  const store = DatabaseStore.sharing(db)
  const { promise: failed, reject } = rejectable()
  const closing = store.library?.handle.closing
  const onClosing = (): void =>
    reject(
      new VarveError('VARVE_CLOSED', 'The database was closed, so its server has stopped. Close the server first.')
    )
  closing?.addEventListener('abort', onClosing)
  const close = (): Promise<void> => {
    closing?.removeEventListener('abort', onClosing)
    return store.close()
  }
  return { store, database: store.database, failed, handOver: async () => {}, close }
}

/** The options that the database of a single server and that of a member have in common. */
function storageOptionsOf(effective: Effective): DatabaseStoreOptions {
  const { storage, server } = effective.config
  const { cacheBytes, diskReserveBytes, encryptionKey, openFilesMax } = storage
  const readThreads = server.threads
  return {
    cacheBytes,
    diskReserveBytes,
    ...keyOption(encryptionKey),
    openFilesMax,
    readThreads,
    ...storedOptionsOf(effective)
  }
}

async function openAlone(dataDir: string, context: StoreContext): Promise<ServedStore> {
  const { effective } = context
  const archive = archiveOptionsOf(context)
  const { durability, encryptionKey } = effective.config.storage
  try {
    // Once it is open, a copy of the first shard would take over the archive from before the shards.
    if (archive !== undefined) await refuseShardAt(dataDir, keyOption(encryptionKey))
    const { DatabaseStore } = await import('../core/store/stand-alone.ts')
    const options = { ...storageOptionsOf(effective), durability, ...(archive && { archive }) }
    const events: EventListeners = { 'time-ahead': ({ aheadMs, message }) => context.log.warn({ aheadMs }, message) }
    const store = await DatabaseStore.open(dataDir, { ...options, events })
    return {
      store,
      database: store.database,
      failed: rejectable().promise,
      handOver: async () => {},
      close: () => store.close()
    }
  } catch (error) {
    if (codeOf(error) === 'VARVE_MEMBER' && error instanceof Error)
      error.message += ' A member needs peers in its configuration.'
    throw error
  }
}

async function openMember(directory: string, context: StoreContext): Promise<ServedStore> {
  const { effective, log, signal } = context
  const { config } = effective
  await context.prepareMember?.(config)
  const { startNode } = await import('../cluster/member/node.ts')
  const { promise: failed, reject } = rejectable()
  const options = await nodeOptions(directory, context, reject)
  const archive = archiveOptionsOf(context)
  const mayBeShard = config.shards.etcd.endpoints.length > 0
  const key = keyOption(config.storage.encryptionKey)
  const seed = archive?.restoreIfMissing ? () => restoreMissing(directory, archive, mayBeShard, key) : undefined
  const checkData = () => refuseUnassigned(directory, key)
  let placeIn = async (place: string): Promise<string> => place
  const checkPlace: PlaceCheck = async (place, folder, access) => {
    if (key.encryptionKey === undefined && (mayBeShard || folder !== place))
      await refusePlainFolder(directory, place, folder, access)
  }
  const onOpen: NodeOptions['onOpen'] = ({ database, identity, archiver }) => {
    placeIn = groupPlace(database, identity.clusterId, mayBeShard)
    if (archive === undefined) return
    archiver?.locate(
      () => placeIn(archive.url),
      (url, signal) => checkPlace(archive.url, url, { ...config.archive.bucket, signal })
    )
  }
  const engine = { ...options.engine, ...(archive && { archive }) }
  try {
    const node = await startNode({
      ...options,
      release: version(),
      engine,
      seed,
      objectionToEmpty: () => objectionToEmpty(directory, config.archive, mayBeShard),
      checkData,
      onOpen,
      ...(signal && { signal })
    })
    const { store } = node
    log.info({ cluster: node.view.clusterId, member: node.view.ownId, ...node.address }, 'a member of the cluster')
    const { events, stop } = logClusterEvents(node.view, config.cluster.electionTimeoutMs, log)
    return {
      store,
      node,
      events,
      placeIn,
      shardFolder: () => shardFolderOf(store.database),
      checkPlace,
      database: store.database,
      failed,
      handOver: () => uploadRest(store.database).then(() => node.handOver()),
      close: () => {
        stop()
        return node.close()
      }
    }
  } catch (error) {
    throw codeOf(error) === '' ? failure('MEMBER_FAILED', messageOf(error), error) : error
  }
}

const obstacleMessages = {
  rate: 'a member receives its snapshot or log more slowly than the cluster writes: raise replication.snapshot_rate, check its disk and network, or write less',
  log: 'the writes during a snapshot do not fit into the log, so another snapshot has to follow: free disk space on the leader, raise replication.snapshot_rate, or write less'
}

const snapshotMessages = {
  outpaced: 'a snapshot is slower than its tables are rewritten; raise replication.snapshot_rate, or enlarge the disk',
  receiving: 'this member is receiving a snapshot',
  received: 'this member has received a snapshot',
  failed: 'a snapshot could not be received: the leader tries again'
}

async function nodeOptions(
  directory: string,
  { effective, log, certificates: files }: StoreContext,
  onFailure: (error: Error) => void
): Promise<NodeOptions> {
  const { systemClock } = await import('../base/net/clock.ts')
  const { openOptionsOf } = await import('../core/store/stand-alone.ts')
  const { config } = effective
  const { node, server, replication, peers, tls } = config
  const { cert, key, ca, mode } = tls
  const endpoint = (host: string, port: number) => `${host.includes(':') ? `[${host}]` : host}:${port}`
  const { advertise } = server
  const isAnywhere = isWildcard(server.host)
  const clients = advertise ?? { host: server.host, port: server.hasTcp ? server.port : 0 }
  return {
    directory,
    name: String(node.id),
    wantsToLead: node.role === 'leader',
    listen: { host: server.host, port: replication.port },
    reachedAt: replication.advertise ?? (isAnywhere ? { host: clients.host } : {}),
    clientAddress: endpoint(clients.host, clients.port),
    peers: peers.map(({ host, port }) => ({ addresses: [endpoint(host, port)] })),
    engine: openOptionsOf(storageOptionsOf(effective)),
    clock: systemClock,
    tls: cert !== undefined && key !== undefined && ca !== undefined ? { cert, key, ca, mode, files } : undefined,
    clientTls: cert !== undefined && mode !== 'allow',
    reads: config.cluster.reads.reads === 'lease' ? 'lease' : 'safe',
    insecure: server.insecure,
    electionTimeoutMs: config.cluster.electionTimeoutMs,
    joinToken: config.cluster.joinToken,
    onWarning: (sentence) => log.warn(sentence),
    onWaiting: (sentence) => log.info(sentence),
    onNotice: ({ peer, channel, kind, fault }) => {
      const level = kind === 'failed' || kind === 'ended' ? 'debug' : 'warn'
      log[level]({ peer, lane: channel, kind, why: fault.message }, 'a connection between members')
    },
    snapshotBytesPerSecond: replication.snapshotBytesPerSecond,
    onSnapshot: ({ kind, ...details }) => log['reason' in details ? 'warn' : 'info'](details, snapshotMessages[kind]),
    logBytesMax: replication.logBytesMax,
    onObstacle: (member, { obstacle = 'rate', receiveBytesPerSecond, writeBytesPerSecond }) =>
      log.warn({ member, receiveBytesPerSecond, writeBytesPerSecond }, obstacleMessages[obstacle]),
    onClock: (member, offsetMs) => {
      if (offsetMs === undefined) log.info({ member }, 'the clock of a member agrees with the majority again')
      else
        log.warn(
          { member, offsetMs },
          'the clock of a member differs from the majority: synchronize it, for example by NTP'
        )
    },
    onSlowHandover: (to, syncMs) =>
      log.warn(
        { event: 'disk-handover', to, syncMs: Math.round(syncMs) },
        'the disk of this leader is slow: it hands over to a member with a better one'
      ),
    onStalled: () =>
      log.warn(
        { event: 'replication-stalled' },
        'the heartbeats of this leader reach the others, but its entries do not: it steps down. Check the MTU of its network'
      ),
    onDamage: (damage, isReplaced) => {
      if (isReplaced) log.info('all tables were replaced by those of the leader')
      else if (damage === undefined) log.info('this member answers from its own tables again')
      else
        log.error({ err: damage }, 'a table is damaged: this member takes the tables of the leader before it answers')
    },
    onFailure
  }
}

const eventPollMs = 100

const eventLines: Readonly<Record<ClusterEvent['kind'], readonly [LogLevel, string]>> = {
  elected: ['info', 'a leader was elected'],
  'peer-lost': ['warn', 'the connection to a member is lost'],
  'peer-unreachable': ['warn', 'a member cannot be reached: start it, or check its log and the network'],
  'peer-back': ['info', 'a member is connected again'],
  'lookup-slow': ['warn', "the lookup of a member's name is slow: start the member, or check the name server (DNS)"],
  'lookup-failed': ['warn', "the lookup of a member's name fails: start the member, or check the name and DNS"],
  'quorum-lost': ['error', 'the quorum is lost: start the missing members, or repair the network'],
  'quorum-slow': ['error', 'the election waits for slow disks: check the devices and the I/O limits of these members'],
  'disk-slow': ['warn', 'the disk of a member is slow: check its device, its I/O limit and what else uses it'],
  'disk-quick': ['info', 'the disk of a member is quick again'],
  'quorum-back': ['info', 'the quorum is restored'],
  drained: ['info', 'a member is drained and can be stopped'],
  undrained: ['info', 'the drain of a member has ended']
}

function logClusterEvents(
  view: ClusterView,
  electionTimeoutMs: number,
  log: Log
): { readonly events: ClusterEvents; readonly stop: () => void } {
  const onEvent = ({ kind, ...details }: ClusterEvent): void => {
    const [level, message] = eventLines[kind]
    log[level]({ event: kind, ...details }, message)
  }
  const events = new ClusterEvents(view, { nowMs: () => performance.now(), electionTimeoutMs, onEvent })
  const unsubscribe = view.onChange(() => events.update())
  const timer = setInterval(() => events.update(), eventPollMs).unref()
  const stop = (): void => {
    unsubscribe()
    clearInterval(timer)
  }
  return { events, stop }
}
