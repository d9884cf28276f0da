// Connection: the part of net.Socket that the server uses. Node's sockets, also those of TLS, implement it, and so do the
// connections of the reactor.

export interface Connection {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly localAddress?: string | undefined
  readonly localPort?: number | undefined
  readonly destroyed: boolean
  /** The number of written bytes that the system has not taken yet. */
  readonly writableLength: number
  /** The connection is full, and 'drain' will follow. */
  readonly writableNeedDrain: boolean
  /** Returns false if the connection is full. `done` is called when `bytes` may be changed or freed. */
  write(bytes: Uint8Array, done?: () => void): boolean
  /** Whether a write of this size would be copied at once, and sent with the other short writes of the turn. */
  copies?(bytes: number): boolean
  /** Buffers written data until `uncork`. */
  cork(): void
  uncork(): void
  /** Ends the server's side. `done` is called when everything written before is sent. */
  end(done?: () => void): unknown
  /** Closes the connection at once; 'close' follows. */
  destroy(): unknown
  pause(): unknown
  resume(): unknown
  isPaused(): boolean
  setNoDelay(on: boolean): unknown
  /** TCP keepalive after `ms` milliseconds of silence, in whole seconds. */
  setKeepAlive(on: boolean, ms: number): unknown
  /** Emits 'timeout' when nothing could be sent for `ms` milliseconds; 0 turns it off. */
  setTimeout(ms: number): unknown
  on(event: 'data', listener: (chunk: Buffer) => void): unknown
  on(event: 'end' | 'drain' | 'timeout' | 'close', listener: () => void): unknown
  on(event: 'error', listener: (error: Error) => void): unknown
  once(event: 'close', listener: () => void): unknown
}

/**
 * The highWaterMark of accepted sockets of Node.js. No limit counts what a paused socket has read: up to this much, and
 * one further read. With the default of Node.js, that would be two whole reads.
 */
export const highWaterMark: number = 16 * 2 ** 10

/** A source of connections. */
export interface Listener {
  readonly address: Address | undefined
  /** Further connections are closed without a reply. */
  limit(connectionsMax: number): void
  /** Stops accepting connections. Resolves when all connections are closed. */
  close(): Promise<void>
}

/** What the I/O threads have done so far. */
export interface IoThreadCounts {
  /** The threads that have been started. */
  readonly started: number
  readonly sends: number
  readonly reads: number
  readonly cpuMicros: number
}

/** What an I/O thread has to know of a connection to answer its reads. Connections share the object. */
export interface Profile {
  readonly number: number
  readonly bytes: Uint8Array
}

/** The server's side of a connection whose reads an I/O thread may answer. */
export interface Lessee {
  /** Undefined unless it has answered all input, and may have a lease. */
  profile(): Profile | undefined
  /** It has not seen its last request, which had this command. */
  noteRequest(command: number): void
}

/** A connection whose write runs with those of others. Unless the write is withdrawn, exactly one of the calls follows. */
export interface Sharer {
  readonly lessee: Lessee | undefined
  answer(reply: Uint8Array): void
  /** The write has not run, and the connection has to serve it. */
  takeBack(): void
}

export interface SharedWrite {
  /** Returns false if it has run already. */
  withdraw(): boolean
}

export interface Address {
  readonly host: string
  readonly port: number
}

/** An address, whose port 0 lets the system choose, or the absolute path of a Unix socket. */
export type ListenAddress = Address | { readonly path: string }

export interface ListenEvents<Accepted = Connection> {
  /** Must add its event listeners before it returns, because events without a listener are lost. */
  readonly onConnection: (connection: Accepted) => void
  readonly onFault: (error: unknown) => void
}

/**
 * Ends the server's side. Once everything is sent, the client has `lingerMs` to end its side; then the connection is
 * closed.
 */
export function endAndLinger(connection: Connection, lingerMs: number): void {
  connection.end(() => {
    const timer = setTimeout(() => connection.destroy(), lingerMs)
    connection.once('close', () => clearTimeout(timer))
  })
}
