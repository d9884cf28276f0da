// Mutual TLS between members, and the rule that connections to other machines need it.
//
// 1. Both sides show a certificate that is signed by `ca` and issued for the member: for its name, or for the host of
//    one of its known addresses.
// 2. Without TLS, the transport listens and dials only on loopback, unless `insecure` is set.
// 3. Renewed certificates apply to new connections.
// 4. The TLS handshake completes whatever the certificates are, so that the side that rejects one can tell the other
//    side why. No frame of a connection with a `handshakeFault` is handled.
// 5. In the modes `allow` and `prefer`, connections without TLS are accepted too, and rule 2 applies.
import { createServer, connect as plainConnect, type Server, type Socket, type TcpNetConnectOpts } from 'node:net'
import {
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  TLSSocket,
  connect as tlsConnect
} from 'node:tls'
import { keepAliveOptions, withKeepAlive } from '../../base/net/keep-alive.ts'
import { plainMembersFault } from '../../base/net/loopback.ts'
import { TlsAcceptor, type TlsMode, type TlsOptions } from '../../base/net/tls.ts'
import { certificateCause, handshakeCause } from '../../base/net/tls-causes.ts'
import { TransportFault } from './fault.ts'
import { tlsFault } from './tls-failures.ts'

export interface TransportTls extends Omit<TlsOptions, 'clientAuth'> {
  readonly ca: string
}

export interface SecurityOptions {
  readonly tls?: TransportTls | undefined
  readonly insecure?: boolean | undefined
  readonly handshakeMs: number
}

export class Security {
  readonly #isInsecure: boolean
  readonly #handshakeMs: number
  readonly #tls: TransportTls | undefined
  readonly #mode: TlsMode | 'off'
  #acceptor: TlsAcceptor | undefined
  #dialling: { readonly certificates: SecureContextOptions; readonly context: SecureContext } | undefined

  constructor({ tls, insecure, handshakeMs }: SecurityOptions) {
    this.#isInsecure = insecure ?? false
    this.#handshakeMs = handshakeMs
    this.#tls = tls
    this.#mode = tls === undefined ? 'off' : (tls.mode ?? 'require')
  }

  /** Throws if other machines could read the connection to this host. */
  check(host: string): void {
    const fault = this.#mode === 'require' || this.#isInsecure ? undefined : plainMembersFault(host)
    if (fault !== undefined) throw new TransportFault('INSECURE', fault)
  }

  /**
   * Creates the one server of the transport, and must precede `connect`. `onSocket` has to check `handshakeFault`.
   * Throws an error with an explanation if the certificate files cannot be used.
   */
  createServer(
    onSocket: (socket: Socket) => void,
    onFailure: (host: string | undefined, fault: TransportFault) => void
  ): Server {
    if (this.#tls === undefined) return createServer({ noDelay: true, ...keepAliveOptions }, onSocket)
    const acceptor = new TlsAcceptor(this.#tls, {
      handshakeMs: this.#handshakeMs,
      asksForCertificate: true,
      onSecure: onSocket,
      onPlain: onSocket,
      onFailure: (error, host) => onFailure(host, tlsFault(handshakeCause(error)))
    })
    this.#acceptor = acceptor
    return createServer({ noDelay: true, ...keepAliveOptions }, (socket) => acceptor.accept(socket))
  }

  /** Dials a node. `onConnect` is called once bytes can be written, and has to check `handshakeFault`. */
  connect(options: TcpNetConnectOpts, onConnect: () => void): Socket {
    this.check(options.host ?? '')
    if (this.#mode === 'off' || this.#mode === 'allow')
      return withKeepAlive(plainConnect({ ...options, noDelay: true }, onConnect))
    const certificates = this.#acceptor?.certificates ?? {}
    if (this.#dialling?.certificates !== certificates) {
      this.#dialling = { certificates, context: createSecureContext(certificates) }
    }
    const socket = tlsConnect(
      {
        ...options,
        secureContext: this.#dialling.context,
        rejectUnauthorized: false,
        // `certificateFault` checks the names after the handshake.
        checkServerIdentity: () => undefined
      },
      onConnect
    )
    socket.setNoDelay(true)
    return withKeepAlive(socket)
  }

  /** Returns why the peer, which is the `side` of the connection, has not proved that the CA signed its certificate. */
  handshakeFault(socket: Socket, side: 'connecting' | 'listening'): TransportFault | undefined {
    if (!(socket instanceof TLSSocket)) {
      if (this.#mode !== 'require') return undefined
      return tlsFault(
        `the ${side} node does not use TLS: give it tls.cert, tls.key and tls.ca, and tls.mode prefer or require`
      )
    }
    // Node.js calls a resumed session authorized even if it began without a certificate.
    if (socket.getPeerCertificate().raw === undefined) return tlsFault(`the ${side} node has no certificate`)
    if (socket.authorized) return undefined
    return tlsFault(
      `the certificate of the ${side} node ${certificateCause(String(socket.authorizationError), 'tls.ca')}`
    )
  }

  /** Returns why the peer's certificate is not issued for any of these names, or undefined if it is. */
  certificateFault(socket: Socket, names: readonly string[]): string | undefined {
    if (this.#mode !== 'require' && !(socket instanceof TLSSocket)) return undefined
    if (!(socket instanceof TLSSocket) || !socket.authorized) return 'the certificate is not signed'
    const certificate = socket.getPeerCertificate()
    if (names.some((name) => certificateIsFor(name, certificate))) return undefined
    const alternatives = certificate.subjectaltname ?? 'no other names'
    return `the certificate is for ${certificate.subject?.CN} (${alternatives}), and not for ${names.join(', ')}`
  }

  close(): void {
    this.#acceptor?.close()
  }
}

function certificateIsFor(name: string, certificate: PeerCertificate): boolean {
  return certificate.subject?.CN === name || checkServerIdentity(name, certificate) === undefined
}
