// Wiring: the settings, codecs and events that all parts of one transport share.

import type { Clock } from '../../../lib/internal/base.ts'
import type { Resolver } from '../../../lib/internal/names.ts'
import type { NodeId } from '../raft/types.ts'
import { hostsOf } from './address.ts'
import type { Channel } from './channels.ts'
import type { TransportFault } from './fault.ts'
import type { Versions, Welcome } from './handshake.ts'
import type { Directory, Identity } from './identity.ts'
import type { TransportLimits } from './limits.ts'
import type { MessageCodec } from './message-codec.ts'
import type { MessageFrames } from './message-frames.ts'
import type { Security } from './security.ts'
import type { TlsFailures } from './tls-failures.ts'

/** An event for the log that requires no action. */
export interface Notice {
  /** The name of a member, or an address. */
  readonly peer: string
  readonly channel?: string | undefined
  readonly fault: TransportFault
  /** refused: the other side refuses this node; refusing: this node refuses the other side; tls: a handshake failed. */
  readonly kind: 'refused' | 'refusing' | 'failed' | 'ended' | 'tls'
}

export interface Wiring {
  readonly clock: Clock
  /** Returns a random number, at least 0 and below 1. */
  readonly random: () => number
  readonly limits: TransportLimits
  readonly versions: Versions
  readonly release: string | undefined
  readonly security: Security
  readonly tlsFailures: TlsFailures
  readonly codec: MessageCodec
  readonly frames: MessageFrames
  readonly resolver: Resolver
  readonly onNotice: (notice: Notice) => void
  /** The identity and the directory change during the transport's life, so they are read at each use. */
  identity(): Identity
  directory(): Directory
  /** @see PeerHandshakes.versionFault */
  versionFault(welcome: Welcome, channel: Channel): string | undefined
  /** Why a node with this welcome must not take part in the cluster, if so. */
  objectionTo(welcome: Welcome): string | undefined
  introductionFor(recipient: NodeId): string | undefined
}

/**
 * Returns the names for which the certificate of node `name` may be issued: its name, its known hosts, and the hosts in
 * `addresses`.
 */
export function certificateNames(directory: Directory, name: string, addresses: readonly string[] = []): string[] {
  const known = [
    ...directory.members.filter((member) => member.name === name).flatMap((member) => member.addresses.peer),
    ...directory.expected
      .filter((peer) => peer.name === undefined || peer.name === name)
      .flatMap((peer) => peer.addresses)
  ]
  return [...new Set([name, ...hostsOf([...addresses, ...known])])]
}
