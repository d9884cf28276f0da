// The checks of a server's certificates, for the server itself, `varve config check` and `varve doctor`.
import type { SecureContextOptions } from 'node:tls'
import { invalid, messageOf } from '../../lib/internal/base.ts'
import type { Peer, ServerConfig } from '../base/config/config.ts'
import type { Effective } from '../base/config/load.ts'
import { bareHost, isWildcard } from '../base/net/addresses.ts'
import { CertificateFiles } from '../base/net/certificate-files.ts'
import {
  type CertificatePaths,
  type Objection,
  objectionsOfAll,
  readCertificates,
  sentenceOf
} from '../base/net/certificates.ts'
import { isLoopback } from '../base/net/loopback.ts'
import type { Log } from '../core/logging/log.ts'
import { type Findings, isMember } from './validation.ts'

const pathsOf = ({ tls: { cert, key, ca } }: ServerConfig): CertificatePaths | undefined =>
  cert === undefined || key === undefined ? undefined : { cert, key, ca }

const namesOthers = ({ peers, shards }: ServerConfig): boolean => peers.length + shards.etcd.endpoints.length > 0

/** Undefined without TLS. `hasGrown` tells whether the cluster has further members, which `peers` need not name. */
export async function openCertificates(
  effective: Effective,
  log: Log,
  hasGrown: () => boolean
): Promise<CertificateFiles | undefined> {
  const paths = pathsOf(effective.config)
  if (paths === undefined) return undefined
  const files = await CertificateFiles.open({
    paths,
    objectionsTo: (certificates) =>
      objectionsTo(certificates, paths, effective, namesOthers(effective.config) || hasGrown()),
    onFault: (sentence) => {
      if (sentence === undefined) log.info('the certificates are in order again')
      else log.error(sentence)
    }
  }).catch((error: unknown) => {
    throw invalid(messageOf(error))
  })
  files.onChange(() => log.info('new certificates are in force'))
  return files
}

/**
 * What is wrong with the files as they are. A fault keeps a member from connecting to the others. Throws if the files
 * cannot be used at all.
 */
export async function certificateFindings(effective: Effective): Promise<Findings> {
  const paths = pathsOf(effective.config)
  if (paths === undefined) return { faults: [], warnings: [] }
  const objections = await objectionsTo(readCertificates(paths), paths, effective, true)
  const [first] = objections.filter(({ check }) => check !== 'own names')
  if (first === undefined) return { faults: [], warnings: [] }
  const isFault = first.isCertain && isMember(effective) && namesOthers(effective.config) && paths.ca !== undefined
  return isFault ? { faults: [sentenceOf(first)], warnings: [] } : { faults: [], warnings: [sentenceOf(first)] }
}

async function objectionsTo(
  certificates: SecureContextOptions,
  paths: CertificatePaths,
  effective: Effective,
  hasOthers: boolean
): Promise<Objection[]> {
  const { ca } = paths
  const general = objectionsOfAll(paths, certificates, Date.now())
  if (ca === undefined || !hasOthers || !isMember(effective)) return general
  const { objectionsOfMembers } = await import('../cluster/member/trial-handshake.ts')
  return [...general, ...(await objectionsOfMembers(certificates, { paths: { ...paths, ca }, ...namesOf(effective) }))]
}

function namesOf({
  config,
  settings
}: Effective): Record<'ownNames' | 'peerHosts', string[]> & { knowsAllNames: boolean } {
  const { node, server, replication, peers } = config
  const listed = settings.get('peers')?.value as readonly Peer[]
  const advertised = replication.advertise ?? (isWildcard(server.host) ? server.advertise : undefined)
  const host = bareHost((advertised ?? server).host)
  const peerHosts = peers.map((peer) => peer.host)
  // `peers` leaves out this node, which the list may name by the host for its clients.
  const ownEntries = listed.filter(
    (one) => !peers.some((peer) => peer.host === bareHost(one.host) && peer.port === one.port)
  )
  const aliases = isLoopback(host) ? peerHosts.filter((other) => other === 'localhost') : []
  return {
    ownNames: [...new Set([String(node.id), host, ...ownEntries.map((one) => bareHost(one.host)), ...aliases])],
    peerHosts,
    knowsAllNames: ownEntries.length > 0
  }
}
