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
  /** Only the reactor has I/O threads. */
  readonly threadCounts?: IoThreadCounts | undefined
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

export function threadCountsOf(listeners: readonly Listener[]): IoThreadCounts {
  const all = listeners.map(({ threadCounts }) => threadCounts)
  const sumOf = (name: keyof IoThreadCounts): number => all.reduce((sum, counts) => sum + (counts?.[name] ?? 0), 0)
  return { started: sumOf('started'), sends: sumOf('sends'), reads: sumOf('reads'), cpuMicros: sumOf('cpuMicros') }
}

export interface Address {
  readonly host: string
  readonly port: number
}

/** An address, whose port 0 lets the system choose, or the absolute path of a Unix socket. */
export type ListenAddress = Address | { readonly path: string }

export type ListenOptions = ListenAddress & ListenEvents

export interface ListenEvents {
  /** Must add its event listeners before it returns, because events without a listener are lost. */
  readonly onConnection: (connection: Connection) => void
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
