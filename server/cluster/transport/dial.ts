// One attempt to connect to another node: name resolution, connection, TLS and handshake. Names are looked up again for
// each attempt (lib/names/resolver.ts). A machine that accepts the connection is reachable and may only be busy, so it
// gets a longer deadline.

import { TLSSocket } from 'node:tls'
import { lookupVerb, resolvedSocket } from '../../../lib/internal/names.ts'
import type { Address } from '../../base/net/connection.ts'
import { handshakeCause } from '../../base/net/tls-causes.ts'
import { addressText } from './address.ts'
import { ByteReader } from './bytes.ts'
import { type Channel, isForMembers } from './channels.ts'
import { Connection, type EndCause } from './connection.ts'
import { badBytes, faultOf, outdatedFault, TransportFault } from './fault.ts'
import { frameKinds } from './frames.ts'
import { checkWelcome, type DialTarget, helloFrame, readRefusal, readWelcome, type Welcome } from './handshake.ts'
import { tlsFault } from './tls-failures.ts'
import { certificateNames, type Wiring } from './wiring.ts'

export interface DialOptions {
  readonly address: Address
  readonly channel: Channel
  readonly target: DialTarget
  /** The peer has accepted the handshake. The caller now owns the connection and must call `become` on it. */
  readonly onReady: (connection: Connection, welcome: Welcome) => void
  /** The attempt failed, or the connection ended after `onReady`. */
  readonly onEnd: (cause: EndCause, fault: TransportFault) => void
}

/** Returns a function that aborts the attempt. It has no effect once the connection is ready or has ended. */
export function dial(wiring: Wiring, options: DialOptions): () => void {
  const { clock, limits, security } = wiring
  const { address, channel, target, onReady, onEnd } = options
  let connection: Connection | undefined
  let isOver = false
  let isGivenUp = false
  let isInTlsHandshake = false
  const end = (cause: EndCause, ending: TransportFault) => {
    cancelDeadline()
    const wasReady = isOver
    isOver = true
    if (isGivenUp) return
    const fault = isInTlsHandshake
      ? tlsFault(handshakeCause(ending.cause instanceof Error ? ending.cause : ending))
      : wasReady
        ? ending
        : withLookupCause(wiring, address, ending)
    if (fault.code === 'TLS') wiring.tlsFailures.report(`to ${addressText(address)}`, fault)
    onEnd(cause, fault)
  }
  const giveUp = (): void => {
    const fault = new TransportFault('UNREACHABLE', `${addressText(address)} did not answer in time.`)
    connection?.bye('own', fault)
  }
  // After this process was blocked, its timers run before it sees that the connection was made.
  let cancelDeadline = clock.after(limits.dialMs, () => setImmediate(() => connection?.socket.connecting && giveUp()))
  try {
    const onConnect = (): void => {
      isInTlsHandshake = false
      const fault = security.handshakeFault(socket, 'listening')
      const { id: recipient = 0, route } = target
      const introduction = isForMembers(channel) ? wiring.introductionFor(recipient) : undefined
      const { versions, release } = wiring
      if (fault !== undefined) connection?.bye('own', fault)
      else
        connection?.begin(
          helloFrame({ ...versions, identity: wiring.identity(), channel, recipient, route, introduction, release })
        )
    }
    const socket = connectTo(wiring, address, onConnect)
    socket.once('connect', () => {
      isInTlsHandshake = socket instanceof TLSSocket
      cancelDeadline()
      if (!isOver && !isGivenUp) cancelDeadline = clock.after(limits.handshakeMs, giveUp)
    })
    connection = new Connection(socket, {
      clock,
      payloadBytesMax: limits.helloBytesMax,
      onFrame: (kind, payload) => {
        const welcome = takeAnswer(wiring, options, socket, kind, payload)
        cancelDeadline()
        isOver = true
        if (connection !== undefined) onReady(connection, welcome)
      },
      onEnd: end
    })
  } catch (error) {
    // `onEnd` must not be called before `dial` has returned.
    queueMicrotask(() => end('own', faultOf(error, 'UNREACHABLE')))
  }
  return () => {
    if (isOver) return
    isGivenUp = true
    cancelDeadline()
    // A `bye` is sent, because the peer may just have accepted the handshake and would otherwise treat this node as
    // crashed.
    connection?.bye('own', new TransportFault('CLOSED', 'The attempt was cancelled.'))
  }
}

/** An old address of the host will do, because the handshake finds out if it belongs to another node by now. */
function connectTo({ security, resolver }: Wiring, address: Address, onConnect: () => void): Connection['socket'] {
  const options = { resolver, acceptsOld: true }
  return resolvedSocket(address.host, (lookup) => security.connect({ ...address, ...lookup }, onConnect), options)
}

function withLookupCause({ resolver }: Wiring, address: Address, fault: TransportFault): TransportFault {
  const trouble = fault.code === 'UNREACHABLE' || fault.code === 'LOST' ? resolver.troubleOf(address.host) : undefined
  if (trouble === undefined) return fault
  return new TransportFault(
    fault.code,
    `${fault.message.replace(/\.$/, '')}: the lookup of its name ${lookupVerb(trouble)}.`,
    fault
  )
}

/** Handles the first frame of the dialled node. Throws unless it is the welcome of the expected node. */
function takeAnswer(
  wiring: Wiring,
  { address, channel, target }: DialOptions,
  socket: Connection['socket'],
  kind: number,
  payload: Buffer
): Welcome {
  const reader = new ByteReader(payload)
  if (kind === frameKinds.refusal) {
    const { code, sentence } = readRefusal(reader)
    if (code === 'bootstrapping') throw new TransportFault('STARTING', sentence)
    throw new TransportFault(code === 'certificate' ? 'TLS' : 'REFUSED', sentence)
  }
  if (kind !== frameKinds.welcome) throw badBytes(`a frame of kind ${kind} arrived before the welcome`)
  const welcome = readWelcome(reader)
  checkWelcome(welcome, wiring.identity(), channel, target)
  const { name } = welcome.identity
  const names =
    channel === 'shard' ? [name, address.host] : certificateNames(wiring.directory(), name, [addressText(address)])
  const fault = wiring.security.certificateFault(socket, names)
  if (fault !== undefined) throw tlsFault(`node "${name}" could not be authenticated: ${fault}`)
  const outdated = wiring.versionFault(welcome, channel)
  if (outdated !== undefined) throw outdatedFault(welcome.identity, outdated)
  // A copy must not receive records.
  const objection = isForMembers(channel) ? wiring.objectionTo(welcome) : undefined
  if (objection !== undefined) throw new TransportFault('REFUSED', objection)
  return welcome
}
