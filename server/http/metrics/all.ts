// All metrics of a server as one text, and the checks for its readiness.

import { constants } from 'node:os'
import type { Database, Stats } from '../../../lib/index.ts'
import { diskSpaceAt } from '../../base/files/free-bytes.ts'
import type { CertificateFiles } from '../../base/net/certificate-files.ts'
import type { ClusterEvents } from '../../base/topology/events.ts'
import { type ClusterView, leaderOf } from '../../base/topology/view.ts'
import type { BackupStatus, PlainPlaces } from '../../core/backup/backups.ts'
import { type ClusterFigures, exposeCluster, exposeEvents, exposeShards } from './cluster.ts'
import { exposeEngine } from './engine.ts'
import { Exposition } from './exposition.ts'
import { exposeArchive, exposeBackups, exposeCertificates } from './operations.ts'
import type { ProcessMetrics } from './process.ts'
import { exposeServer, type ServerFigures } from './server.ts'

export interface MetricSources {
  /** Undefined while the server is starting. */
  readonly server: ServerFigures | undefined
  readonly database:
    | (Pick<Database, 'stats' | 'health'> & Partial<Pick<Database, 'path' | 'putRefusal' | 'archiveConflict'>>)
    | undefined
  /** The cluster of a member that does not serve yet. */
  readonly view?: ClusterView | undefined
  /** The name of the member's shard. It labels all samples, so that queries can tell the groups apart. */
  readonly shard?: string | undefined
  readonly events?: ClusterEvents | undefined
  /** `reason`: what the database waits for while its disk has stalled. */
  readonly stalls?: { readonly reason: string | undefined } | undefined
  /** What a starting server waits for. */
  readonly waiting?: () => string
  readonly backups?: BackupStatus | undefined
  readonly plainPaths?: (() => PlainPlaces) | undefined
  readonly certificates?: Pick<CertificateFiles, 'expiries' | 'fault'> | undefined
  readonly process: ProcessMetrics
  readonly nodeId: number
  readonly version: string
}

/** The metric families in a fixed order. */
export async function exposeAll(sources: MetricSources): Promise<string> {
  const { server, database, view, shard, events, stalls, backups, certificates, process, nodeId, version } = sources
  const to = new Exposition(shard === undefined ? {} : { shard })
  to.gauge('varve_build_info', 'Always 1; its labels say what runs.', [
    { labels: { version, node: nodeId, nodejs: globalThis.process.version }, value: 1 }
  ])
  to.gauge('varve_starting', 'Whether the server is starting and accepts no clients yet.', server === undefined ? 1 : 0)
  const isStalled = stalls?.reason !== undefined
  const stats = database?.stats()
  // A disk that hangs may not report its free space either.
  if (stats !== undefined) exposeEngine(to, await withFreeSpace(stats, isStalled ? undefined : database?.path))
  to.gauge(
    'varve_disk_stalled',
    'Whether a sync, or all writes, have waited for the disk for seconds.',
    isStalled ? 1 : 0
  )
  if (stats !== undefined) exposeEncryption(to, stats, sources.plainPaths?.())
  if (server !== undefined) exposeServer(to, server)
  const cluster = server?.cluster ?? (view && { view, watch: { switches: 0 } })
  if (cluster !== undefined) exposeCluster(to, cluster)
  if (events !== undefined) exposeEvents(to, events)
  const shards = server?.cluster?.shards?.figures()
  if (shards !== undefined) exposeShards(to, shards, server?.statistics?.errors.get('MOVED') ?? 0)
  if (backups !== undefined) exposeBackups(to, backups)
  if (stats?.archive !== undefined) exposeArchive(to, stats.archive)
  exposeCertificates(to, certificates?.expiries ?? [], certificateFaultOf(sources))
  await process.expose(to)
  return to.text
}

/** `places` is undefined while the server is starting. */
function exposeEncryption(to: Exposition, { encryption }: Stats, places: PlainPlaces | undefined): void {
  to.gauge('varve_storage_encrypted', 'Whether the database is encrypted.', encryption.isEncrypted ? 1 : 0)
  if (places === undefined) return
  to.gauge(
    'varve_storage_all_files_encrypted',
    'Whether the database, the files that were set aside, the backups and the archive are all known to be encrypted.',
    encryption.isEncrypted && places.plain.length + places.unchecked.length === 0 ? 1 : 0
  )
}

/** The engine measures the free space only while it writes, but other programs can fill the disk of an idle server. */
async function withFreeSpace(stats: Stats, path: string | undefined): Promise<Stats> {
  const disk = path === undefined ? undefined : await diskSpaceAt(path)
  return disk === undefined ? stats : { ...stats, disk: { ...stats.disk, freeBytes: disk.freeBytes } }
}

/** Name of each check → why it fails, or undefined. */
export type Checks = Readonly<Record<string, string | undefined>>

export function checksOf({
  server,
  database,
  stalls,
  waiting
}: Pick<MetricSources, 'server' | 'database' | 'stalls' | 'waiting'>): Checks {
  if (server === undefined || database === undefined) return { accepting: waiting?.() ?? 'the server is starting' }
  const { health, putRefusal, archiveConflict } = database
  const slots = server.cluster?.shards?.health()?.ownProblem
  return {
    accepting: server.isStopping ? 'the server is stopping' : undefined,
    log: health === 'poisoned' ? 'a write of the log failed: start the server again' : undefined,
    disk: health === 'stopped' && (putRefusal || !archiveConflict) ? stopReason(putRefusal) : undefined,
    ...(archiveConflict === undefined ? {} : { archive: conflict }),
    ...(stalls?.reason === undefined ? {} : { stall: stalls.reason }),
    ...(server.cluster?.freshness?.isStale === true ? { reads: stale } : {}),
    ...(server.cluster === undefined ? {} : { leader: leaderFault(server.cluster) }),
    ...(server.cluster?.view.damage === undefined ? {} : { tables: damaged }),
    ...(server.cluster?.view.shortageOf?.(server.cluster.view.ownId) === undefined ? {} : { snapshot: noRoom }),
    ...(slots === undefined ? {} : { slots }),
    ...(isDrained(server.cluster?.view) ? { drain: 'this member is drained: restart it, or cancel the drain' } : {})
  }
}

const certificateFaultOf = ({ view, certificates }: Pick<MetricSources, 'view' | 'certificates'>): string | undefined =>
  view?.certificateFault?.() ?? certificates?.fault

/** What is wrong with a server that is ready all the same. A member is not ready while a table is damaged. */
export function warningsOf({
  database,
  view,
  certificates
}: Pick<MetricSources, 'database' | 'view' | 'certificates'>): Checks {
  const certificate = certificateFaultOf({ view, certificates })
  return {
    ...(view === undefined && database?.stats().damage !== undefined ? { tables: damagedAlone } : {}),
    ...(certificate === undefined ? {} : { certificate })
  }
}

/**
 * A server with a full disk answers reads and deletes, so it should keep its clients unless other members can take their
 * writes. If those can, it must not count as ready, because a disruption budget would let one of them stop. A conflict
 * of the archive would follow the leadership, so it is always excused.
 */
export function excusedChecksOf({ server, database }: Pick<MetricSources, 'server' | 'database'>): string[] {
  if (server === undefined || database?.health !== 'stopped') return []
  const excused = database.archiveConflict === undefined ? [] : ['archive']
  const { cluster } = server
  // Equal disks fill together, and until the next reports arrive, the others seem to have room.
  if (cluster === undefined || cluster.conditions?.hasJustStopped) return [...excused, 'disk']
  return cluster.assess?.().verdict === 'unavailable' ? [...excused, 'disk'] : excused
}

/** For monitoring. Unlike readiness, these checks also fail because of another shard. */
export function clusterChecksOf(sources: Parameters<typeof checksOf>[0]): Checks {
  const { accepting, leader, reads } = checksOf(sources)
  const shards = sources.server?.cluster?.shards
  const isRemoved = shards?.map?.removedIds.includes(shards.ownId ?? '')
  const slots = isRemoved ? 'this shard was removed: ask another one' : shards?.health()?.problems.join(' ')
  return { accepting, leader, reads, slots: slots || undefined }
}

const isDrained = (view: ClusterView | undefined): boolean =>
  view !== undefined && view.drains?.member?.id === view.ownId

export async function stopChecksOf({ database, view }: Pick<MetricSources, 'database' | 'view'>): Promise<Checks> {
  return { cluster: database === undefined ? 'The server is starting.' : await view?.drains?.obstacle() }
}

const stale = 'this member is cut off or behind the leader: reads wait or fail'
const conflict =
  'the archive has another writer: writes are refused; restore the archive, or run "varve backup --take-over-archive"'
const noRoom = 'the disk has no room for the snapshot that this member needs: see its log'
const damaged = 'a table of this member is damaged: it takes the tables of the leader'

const damagedAlone =
  'a table is damaged, so some reads fail: stop the server, run "varve verify", and restore or repair the database'

const leaderFault = ({ view }: ClusterFigures): string | undefined =>
  leaderOf(view) === undefined ? 'no leader is known: calls wait for one' : undefined

function stopReason(refusal: Error | undefined): string {
  if ((refusal as NodeJS.ErrnoException | undefined)?.code !== 'VARVE_IO_ERROR')
    return 'the disk is full: puts are refused until there is space'
  const errno = (refusal?.cause as NodeJS.ErrnoException | undefined)?.errno
  return errno === constants.errno.EMFILE || errno === constants.errno.ENFILE
    ? 'the process has no file descriptor left: writes are refused until some are free; raise the limit with ulimit -n'
    : 'flushes or compactions keep failing: writes are refused until the disk works again; see the log'
}
