// Checks the certificates of a member as the other members will: by a handshake with itself in memory, through the
// same code as their connections. It assumes that they trust the same CAs.
import type { Socket, TcpNetConnectOpts } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { SecureContextOptions, TLSSocket } from 'node:tls'
import type { CertificatePaths, Objection } from '../../base/net/certificates.ts'
import { MemorySocket } from '../../base/net/memory-socket.ts'
import { certificateCause, handshakeCause } from '../../base/net/tls-causes.ts'
import { defaultTransportLimits } from '../transport/limits.ts'
import { Security } from '../transport/security.ts'

export interface Trial {
  readonly paths: CertificatePaths & { readonly ca: string }
  /** The name of the member and its own hosts, at which clients and other shards reach it. */
  readonly ownNames: readonly string[]
  /** The hosts of its peers, for which the members of its group accept a certificate too. */
  readonly peerHosts: readonly string[]
  /** The others have the same list of peers, and so know the member by no further name. */
  readonly knowsAllNames: boolean
}

export async function objectionsOfMembers(certificates: SecureContextOptions, trial: Trial): Promise<Objection[]> {
  const files = { current: certificates, fault: undefined, refusal: undefined, onChange: () => () => {} }
  const security = new Security({ tls: { ...trial.paths, files }, handshakeMs: defaultTransportLimits.handshakeMs })
  const { client, server } = MemorySocket.pair()
  try {
    const sides = await shakeHands(security, client, server)
    await setImmediate()
    const failed = sides.find((socket) => security.handshakeFault(socket, 'listening') !== undefined)
    const cause = failed && `the certificate ${certificateCause(String(failed.authorizationError), 'tls.ca')}`
    return objectionsOf(trial, cause, (names) => security.certificateFault(sides[0], names))
  } catch (error) {
    return objectionsOf(trial, handshakeCause(error as Error), () => 'the handshake fails')
  } finally {
    security.close()
    client.destroy()
    server.destroy()
  }
}

/** A certificate that is rejected fails the checks of its names too, so that any other one may replace it. */
function objectionsOf(
  { paths: { cert, ca }, ownNames, peerHosts, knowsAllNames }: Trial,
  rejection: string | undefined,
  faultWith: (names: readonly string[]) => string | undefined
): Objection[] {
  const misnamed = (check: string, isCertain: boolean, names: readonly string[]): Objection[] => {
    const text = `${cert} is not issued for the node.id or the host of this member. Renew it with all hosts.`
    const detail = faultWith([...new Set(names)])
    return detail === undefined ? [] : [{ check, isCertain, text, detail }]
  }
  const text = `Members that trust ${ca} reject ${cert}: ${rejection}.`
  return [
    ...(rejection === undefined ? [] : [{ check: 'handshake', isCertain: true, text }]),
    ...misnamed('names', knowsAllNames, [...ownNames, ...peerHosts]),
    ...misnamed('own names', false, ownNames)
  ]
}

/** Resolves with the accepted and the dialling socket. Each side takes milliseconds to load the keys, so each has its turn. */
async function shakeHands(
  security: Security,
  client: MemorySocket,
  server: MemorySocket
): Promise<[TLSSocket, TLSSocket]> {
  await setImmediate()
  const accepted = new Promise<Socket>((resolve, reject) => {
    const onSocket = (socket: Socket): void => resolve(socket.on('error', reject))
    security.createServer(onSocket, (_, fault) => reject(fault)).emit('connection', server)
  })
  const dial = (): Promise<Socket> =>
    new Promise((resolve, reject) => {
      const socket: Socket = security.connect({ socket: client } as unknown as TcpNetConnectOpts, () => resolve(socket))
      socket.on('error', reject).once('close', () => reject(new Error('the handshake was cut short')))
    })
  return Promise.all([accepted, setImmediate().then(dial)]) as Promise<[TLSSocket, TLSSocket]>
}
