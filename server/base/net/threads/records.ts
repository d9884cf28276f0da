// What the main thread and an I/O thread tell each other. The id of a record is that of a socket. Counts of bytes are
// totals since the socket was lent, and wrap around at 32 bits.
import type { SecureContextOptions } from 'node:tls'
import type { MessagePort } from 'node:worker_threads'
import type { TlsMode } from '../tls.ts'

export const toThread = {
  /** The value is the descriptor. */
  openPlain: 1,
  openTls: 2,
  write: 3,
  /** The connection has received this many bytes, and wants more. */
  taken: 4,
  /** Like `taken`, and it has answered them all. So the thread may answer the next reads itself. */
  lease: 5,
  /** The reply to `shared`, and a lease up to that request. */
  answer: 6,
  /** The user and the settings of the connection, for later leases. */
  profile: 7,
  /** The client has hung up. The thread has to pass on what it can read, and then send `end`, `gone` or `recalled`. */
  recall: 8,
  finish: 9,
  close: 10,
  /** Certificates wait in `ThreadData.certificates`. */
  renew: 11,
  exit: 12
} as const

export const toMain = {
  /** The TLS handshake has succeeded, or the client may do without one. */
  secure: 1,
  data: 2,
  end: 3,
  gone: 4,
  recalled: 5,
  /** The system has taken this many bytes, and has room for more. */
  sent: 6,
  /** The system has taken this many bytes, and refuses more. */
  full: 7,
  /** The system has taken all bytes before `finish`. */
  finished: 8,
  /** The thread has stopped using the descriptor, and the id is free. */
  closed: 9,
  /** The thread has answered reads. The value is the last command. */
  answered: 10,
  /** The payload is the text of an error. */
  fault: 11,
  /** Like `data`, but it is a single write under a lease. The value is its command. */
  shared: 12,
  /** This kind and all later ones belong to the `Reader`. */
  report: 13
} as const

/** The input that a thread passes on without `taken`, and the output that it is sent without `sent`. */
export const windowBytes = { input: 64 * 2 ** 10, output: 128 * 2 ** 10 } as const

/** The positions in `ThreadData.counts`. `isReady` becomes 1 before the thread uses its first socket. */
export const counted = { sends: 0, reads: 1, cpuMicros: 2, isReady: 3, length: 4 } as const

export interface ThreadTls {
  readonly mode: TlsMode | undefined
  readonly clientAuth: boolean
  readonly handshakeMs: number
  /** With the keys of the session tickets, so that a client can resume its session on any thread. */
  readonly certificates: SecureContextOptions
}

export interface ThreadData<Reading = unknown> {
  /** That of the server. A thread may start after the installed package was replaced. */
  readonly version: string
  readonly memory: SharedArrayBuffer
  readonly port: MessagePort
  readonly counts: Float64Array
  /** The descriptors of the main thread's reactors. */
  readonly reactors: readonly number[]
  /** Not 0 while a closed connection may have writes left (input-order.ts). */
  readonly mayHaveClosed: Int32Array
  readonly tls: ThreadTls | undefined
  readonly certificates: MessagePort
  /** What its `Reader` needs; undefined if the thread answers no requests. */
  readonly reading: Reading | undefined
}
