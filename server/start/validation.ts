// The rules between the keys of a configuration, and for the certificates that it names. Every server applies them before
// it opens anything, and so does `varve config check`. The code that starts a server relies on them. base/config/ has
// checked the single values.

import { isIP } from 'node:net'
import { resolve } from 'node:path'
import { isUrl, messageOf, networkFault } from '../../lib/internal/base.ts'
import { parseCredentials } from '../../lib/internal/tools.ts'
import type { ServerConfig } from '../base/config/config.ts'
import { type KeyName, keyNames } from '../base/config/keys.ts'
import type { Effective } from '../base/config/load.ts'
import { endpointText, isWildcard, socketPathFault } from '../base/net/addresses.ts'
import { readCertificates } from '../base/net/certificates.ts'
import { isLoopback, plainMembersFault } from '../base/net/loopback.ts'
import { missingCaFault } from '../base/net/tls.ts'
import { seedFault } from '../core/auth/users.ts'

export interface Findings {
  /** The server does not start. */
  readonly faults: readonly string[]
  readonly warnings: readonly string[]
}

export interface Circumstances {
  /** The server runs in a program, which can reach a member without a TCP port. */
  readonly isEmbedded?: boolean | undefined
  /** Default: true. */
  readonly readsFiles?: boolean
}

/** The key that a rule is about, and the sentence if the rule is broken. */
export type Rule = readonly [name: KeyName, fault: string | false | undefined]

export function validate(
  effective: Effective,
  { isEmbedded = false, readsFiles = true }: Circumstances = {}
): Findings {
  const { config } = effective
  const rules = [
    ...(isMember(effective) ? memberRules(effective, isEmbedded) : singleRules(config)),
    ...listeningRules(effective),
    ...accessRules(config, readsFiles),
    ...storageRules(config)
  ]
  return { faults: faultsOf(rules, effective), warnings: warningsOf(effective) }
}

/** The sentences of the broken rules, each after the place where its key is set. */
export const faultsOf = (rules: readonly Rule[], { settings }: Pick<Effective, 'settings'>): string[] =>
  rules.flatMap(([name, fault]) => {
    const origin = settings.get(name)?.origin
    return fault ? `${origin === 'default' ? '' : `${origin}: `}${fault}` : []
  })

/** `config.peers` does not tell this, because it leaves out this node. */
export function isMember({ settings }: Effective): boolean {
  const listed = settings.get('peers')?.value
  return Array.isArray(listed) && listed.length > 0
}

const isSet = ({ settings }: Effective, name: KeyName): boolean => settings.get(name)?.origin !== 'default'

const peersAdvice = 'Name the members in peers; a list with only this node founds a cluster of one.'

const tokenRule = ({ cluster, peers }: ServerConfig): Rule => [
  'cluster.join_token',
  cluster.joinToken !== undefined &&
    peers.length === 0 &&
    'cluster.join_token needs peers: name at least one member of the cluster.'
]

const singleRules = (config: ServerConfig): Rule[] => [
  tokenRule(config),
  [
    'node.role',
    config.node.role === 'follower' &&
      'node.role "follower" needs peers, and this server runs alone: use "leader", or name the peers.'
  ],
  [
    'replication.advertise',
    config.replication.advertise !== undefined &&
      `replication.advertise needs peers. ${peersAdvice} For a single server, leave the key out.`
  ]
]

function memberRules(effective: Effective, isEmbedded: boolean): Rule[] {
  const { server, storage } = effective.config
  return [
    tokenRule(effective.config),
    [
      'storage.durability',
      storage.durability !== 'sync' &&
        isSet(effective, 'storage.durability') &&
        `storage.durability "${storage.durability}" is not for a cluster, which confirms a write only when a majority has it on disk. Leave it out, or use "sync".`
    ],
    [
      'server.tcp',
      !server.hasTcp &&
        !isEmbedded &&
        'A member of a cluster needs its TCP port, to which other members send clients. Leave out --no-tcp or server.tcp.'
    ],
    [
      'server.host',
      isWildcard(server.host) &&
        server.advertise === undefined &&
        `server.host ${server.host} is not an address that other members can connect to: set server.advertise to the host and port of this node.`
    ],
    ['server.host', mayBePlain(effective.config) && plainMembersFault(server.host)]
  ]
}

/** Whether connections between members may lack TLS although the configuration does not declare the network private. */
const mayBePlain = ({ server, tls }: ServerConfig): boolean =>
  !server.insecure && (tls.mode !== 'require' || [tls.cert, tls.key, tls.ca].includes(undefined))

export interface Port {
  readonly name: KeyName
  readonly hostName: 'server.host' | 'http.host'
  readonly host: string
  readonly port: number
}

/** The TCP ports that the configuration asks for. */
export function portsOf(effective: Effective): Port[] {
  const { server, replication, http } = effective.config
  const ports = [
    ['server.port', server.hasTcp ? server.port : undefined],
    ['replication.port', isMember(effective) ? replication.port : undefined],
    ['server.cluster_port', isMember(effective) && server.hasTcp ? server.clusterPort : undefined],
    ['http.port', http.port]
  ] as const
  return ports.flatMap(([name, port]): Port | [] => {
    if (port === undefined) return []
    return name === 'http.port'
      ? { name, hostName: 'http.host', host: http.host, port }
      : { name, hostName: 'server.host', host: server.host, port }
  })
}

/** Other systems let one socket listen on all addresses, and another on one of them. */
const covers = (host: string, other: string): boolean =>
  host === other || (process.platform === 'linux' && (host === '::' || (host === '0.0.0.0' && isIP(other) === 4)))

function listeningRules(effective: Effective): Rule[] {
  const { socket } = effective.config.server
  const ports = portsOf(effective).filter(({ port }) => port !== 0)
  const clashes = ports.map(({ name, host, port }, index): Rule => {
    const other = ports
      .slice(0, index)
      .find((one) => one.port === port && (covers(one.host, host) || covers(host, one.host)))
    if (other === undefined) return [name, undefined]
    const fault = `${other.name} and ${name} are both ${port}. Give each its own port.`
    return [isSet(effective, name) ? name : other.name, fault]
  })
  const listener = socket === undefined ? portsOf(effective)[0]?.name : 'server.socket'
  return [
    ...clashes,
    ['server.socket', socket && socketPathFault(resolve(socket.path))],
    // The addon would listen without the right, and Node.js would throw an uncaught error.
    [listener ?? 'server.port', listener && networkFault('a server to listen')]
  ]
}

function accessRules({ auth, tls }: ServerConfig, readsFiles: boolean): Rule[] {
  const { cert, key, ca, clientAuth, mode } = tls
  const login = auth.password === undefined ? undefined : seedFault(auth.user, Buffer.from(auth.password))
  const asked =
    (['cert', 'key', 'ca'] as const).find((name) => tls[name] !== undefined) ?? (clientAuth && 'client_auth')
  const hasPair = cert !== undefined && key !== undefined
  return [
    ['auth.password', login && `auth: ${login}.`],
    [`tls.${asked || 'cert'}`, asked && !hasPair && 'TLS needs both tls.cert and tls.key.'],
    ['tls.client_auth', clientAuth && ca === undefined && missingCaFault],
    [
      'tls.client_auth',
      clientAuth &&
        mode !== 'require' &&
        `tls.client_auth needs tls.mode require: with ${mode}, clients connect without a certificate.`
    ],
    hasPair && readsFiles ? certificateRule({ cert, key, ca }) : ['tls.cert', undefined]
  ]
}

function certificateRule(paths: Parameters<typeof readCertificates>[0]): Rule {
  try {
    readCertificates(paths)
    return ['tls.cert', undefined]
  } catch (error) {
    const fault = messageOf(error)
    return [(['tls.key', 'tls.ca'] as const).find((name) => fault.startsWith(name)) ?? 'tls.cert', fault]
  }
}

/** The upper limits are those of the options of `open`. */
function storageRules({ storage, archive }: ServerConfig): Rule[] {
  const { credentials } = archive.bucket
  const hasArchive = archive.url !== undefined
  return [
    ['storage.cache_size', (storage.cacheBytes ?? 0) > 2 ** 40 && 'storage.cache_size must be at most 1TiB.'],
    ['storage.history', (storage.historyBytes ?? 0) > 2 ** 40 && 'storage.history must be at most 1TiB.'],
    ['archive.every', hasArchive && archive.intervalMs > 86_400_000 && 'archive.every must be at most 1d.'],
    [
      'archive.access_key_id',
      hasArchive &&
        credentials !== undefined &&
        parseCredentials(credentials) === undefined &&
        'archive.access_key_id must be printable ASCII, and neither it nor archive.secret_access_key may be blank.'
    ],
    [
      'archive.restore_if_missing',
      !hasArchive && archive.restoreIfMissing && 'archive.restore_if_missing needs archive.url.'
    ]
  ]
}

/** A single server accepts these keys, so that it can share a file with the members of a cluster. */
const isOfCluster = (name: KeyName): boolean =>
  /^(cluster|shards)\./.test(name) ||
  ['server.cluster_port', 'server.advertise', 'replication.snapshot_rate', 'replication.log_size'].includes(name)

function warningsOf(effective: Effective): string[] {
  const { archive, backup, tls } = effective.config
  const given = keyNames.filter((name) => isSet(effective, name))
  const ofCluster = isMember(effective) ? [] : given.filter(isOfCluster)
  const usesBucket = archive.url !== undefined || isUrl(backup.dir ?? '')
  const ofArchive = usesBucket ? [] : given.filter((name) => name.startsWith('archive.'))
  return [
    ofCluster.length > 0 &&
      `This server runs alone, without a cluster, despite ${ofCluster.join(', ')}. ${peersAdvice}`,
    ofArchive.length > 0 && `This server has no archive, despite ${ofArchive.join(', ')}. Set archive.url.`,
    tls.cert !== undefined &&
      tls.mode !== 'require' &&
      `tls.mode is ${tls.mode}, so connections without TLS are accepted. Remove the key once all members and clients use TLS.`,
    ...peerWarnings(effective.config)
  ].filter((warning) => typeof warning === 'string')
}

/** These are no faults, because a member that knows its cluster does not need its peers. */
function peerWarnings(config: ServerConfig): (string | false | undefined)[] {
  const { peers, server, replication } = config
  const spelt = peers.map(endpointText)
  const twice = spelt.find((peer, index) => spelt.indexOf(peer) < index)
  const own = peers.find(
    ({ host, port }) =>
      port === replication.port &&
      [host, server.host].every((one) => ['localhost', '127.0.0.1'].includes(one) || isWildcard(one))
  )
  const remote = peers.find(({ host }) => !isLoopback(host))
  return [
    twice && `peers names ${twice} twice, so no cluster can begin. Name each node once.`,
    own &&
      `The peer ${endpointText(own)} is this node, so no cluster can begin. Leave it out, or use the host of server.host or server.advertise.`,
    remote && isLoopback(server.host) && mayBePlain(config) && plainMembersFault(remote.host)
  ]
}
