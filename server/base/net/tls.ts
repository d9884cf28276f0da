// TlsAcceptor: performs the TLS handshake before a connection is served.
//
// 1. A connection whose first byte does not begin a TLS handshake (0x16) is closed before more of it is read, unless
//    there is `onPlain`.
// 2. A connection keeps the certificate with which it began.
import type { Socket } from 'node:net'
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream'
import tls, { createServer, type SecureContextOptions, type TLSSocket, type Server as TlsServer } from 'node:tls'
import type { CertificateFiles } from './certificate-files.ts'
import { type CertificatePaths, readCertificates } from './certificates.ts'
import { highWaterMark } from './connection.ts'

/**
 * The steps in which a running cluster turns TLS on. `allow` and `prefer` also accept connections without TLS, and with
 * `allow` a member dials without it. Members in neighbouring steps can connect.
 */
export type TlsMode = 'allow' | 'prefer' | 'require'

export type ServedCertificates = Pick<CertificateFiles, 'current' | 'fault' | 'refusal' | 'onChange'>

export interface TlsOptions extends CertificatePaths {
  /** Default: `require`. */
  readonly mode?: TlsMode | undefined
  /** Clients have to present a certificate. */
  readonly clientAuth?: boolean
  /** Supplies the contents of the files, and their renewals. Without it, they are read once. */
  readonly files?: ServedCertificates | undefined
}

/** TLS with certificates that another thread has read. */
interface RenewedTls {
  readonly clientAuth: boolean
  readonly files: Pick<ServedCertificates, 'current' | 'onChange'>
}

export interface TlsAcceptorOptions {
  readonly handshakeMs: number
  readonly onSecure: (socket: TLSSocket) => void
  /** Receives the connections without TLS. */
  readonly onPlain?: ((socket: Socket) => void) | undefined
  /** Asks each client for a certificate, and leaves it to `onSecure` to refuse a socket that is not `authorized`. */
  readonly asksForCertificate?: boolean
  readonly onFailure?: (error: Error, host: string | undefined) => void
}

/** The first byte that a TLS client sends. */
export const handshakeByte = 0x16

/** The default follows from `process.argv`, which differs between threads. A session resumes only in the same context. */
const sessionIdContext = 'varve'

export const missingCaFault =
  'tls.client_auth needs tls.ca: the certificate authority that signs the certificates of clients.'

export class TlsAcceptor {
  readonly #handshakeMs: number
  readonly #onPlain: (socket: Socket) => void
  readonly #tls: TlsServer
  readonly #stopRenewing: (() => void) | undefined
  #certificates: SecureContextOptions
  /**
   * The connections in their handshake, by the client's address, which the TCP socket and its TLS socket have in
   * common.
   */
  readonly #waiting = new Map<string, Socket>()

  /** Throws an error with a message for the user if the files cannot be used. */
  constructor(options: TlsOptions | RenewedTls, acceptor: TlsAcceptorOptions) {
    const { handshakeMs, onSecure, onPlain, asksForCertificate = false, onFailure } = acceptor
    this.#onPlain = onPlain ?? ((socket) => socket.destroy())
    this.#handshakeMs = handshakeMs
    this.#certificates = options.files?.current ?? readCertificates(options as TlsOptions)
    if (options.clientAuth === true && this.#certificates.ca === undefined) throw new Error(missingCaFault)
    this.#tls = createServer({
      ...this.#certificates,
      sessionIdContext,
      requestCert: options.clientAuth === true || asksForCertificate,
      rejectUnauthorized: options.clientAuth === true,
      handshakeTimeout: handshakeMs,
      allowHalfOpen: true
    })
    this.#stopRenewing = options.files?.onChange((certificates) => {
      this.#certificates = certificates
      this.#tls.setSecureContext({ ...certificates, sessionIdContext })
    })
    this.#tls.on('secureConnection', (socket) => {
      this.#waiting.delete(peerOf(socket))
      onSecure(socket)
    })
    this.#tls.on('tlsClientError', (error, socket) => {
      onFailure?.(error, socket.remoteAddress)
      // After a timeout of the handshake Node.js leaves the socket open.
      socket.destroy()
    })
  }

  /** The certificates in use. A renewal replaces the object. */
  get certificates(): SecureContextOptions {
    return this.#certificates
  }

  /** With these, an acceptor on another thread resumes the sessions of this one, and has the defaults of this thread. */
  get optionsForThread(): SecureContextOptions {
    const defaults = {
      maxVersion: tls.DEFAULT_MAX_VERSION,
      ciphers: tls.DEFAULT_CIPHERS,
      ecdhCurve: tls.DEFAULT_ECDH_CURVE
    }
    return { ...defaults, ...this.#certificates, ticketKeys: this.#tls.getTicketKeys() }
  }

  get waiting(): number {
    return this.#waiting.size
  }

  /** Begins the handshake. The connection is passed to `onSecure` when it succeeds, and closed otherwise. */
  accept(socket: Socket): void {
    const peer = peerOf(socket)
    this.#waiting.set(peer, socket)
    const destroy = (): void => void socket.destroy()
    const timer = setTimeout(destroy, this.#handshakeMs)
    socket.once('close', () => {
      clearTimeout(timer)
      this.#waiting.delete(peer)
    })
    socket.on('error', destroy)
    const readStart = () => {
      const start: Buffer | null = socket.read()
      if (start === null) return
      socket.off('readable', readStart)
      socket.unshift(start)
      clearTimeout(timer)
      if (start[0] === handshakeByte) this.#beginHandshake(socket)
      else {
        this.#waiting.delete(peer)
        socket.off('end', destroy)
        this.#onPlain(socket)
      }
    }
    socket.on('readable', readStart)
    socket.once('end', destroy)
  }

  /** A TLS server does not pass the option `highWaterMark` to its sockets. It makes each socket within this call. */
  #beginHandshake(socket: Socket): void {
    const before = getDefaultHighWaterMark(false)
    setDefaultHighWaterMark(false, highWaterMark)
    try {
      this.#tls.emit('connection', socket)
    } finally {
      setDefaultHighWaterMark(false, before)
    }
  }

  /** Closes all connections that are still in their handshake. */
  close(): void {
    this.#stopRenewing?.()
    for (const socket of this.#waiting.values()) socket.destroy()
  }
}

const peerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress}:${remotePort}`
