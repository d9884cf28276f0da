// Reactor: serves plain connections without Node's streams. One call of the addon returns all events of a turn of
// the event loop, and another one sends all short writes of the turn. A request then costs little beyond its two system
// calls (native/net/reactor.h), and I/O threads can take over a socket (docs/internals/io-threads.md).
//
// The chunks that are received lie one after the other in a slab, a buffer that connections share. Any part of a chunk
// that is kept longer than its request keeps the whole slab in memory, so slabs are no larger than the buffers into
// which Node reads.
//
// For example, if 50 clients each send a GET, JavaScript is called once with 50 chunks, and passes the 50 replies to the
// addon in one call. A subscription outlasts its request, so it has to copy the name of its channel out of the slab.
import { lookup } from 'node:dns/promises'
import { getSystemErrorName } from 'node:util'
import native from '#native'
import { copyAll, noop, SlabBuffer } from '../../../lib/internal/base.ts'
import type { Address, ListenAddress, ListenEvents, Listener } from './connection.ts'
import { ReactorConnection, type ReactorPort } from './reactor-connection.ts'
import { turn } from './turn.ts'

const slabBytes = 64 * 2 ** 10
/** A new slab is begun when less than this is free, so that a read has enough room. */
const roomMin = 16 * 2 ** 10
const eventsMax = 1_536
/** The largest number of polls in one turn of the event loop, so that other work is not delayed. */
const pollsMax = 16
const backlog = 511
const sendBytes = 64 * 2 ** 10
const partsMax = 1_024
/** With fewer replies in a turn, the event loop has time to spare or too few clients for I/O threads. */
const crowdedRepliesMin = 8
const acceptRetryMs = 1_000

/** The kinds of events that the addon reports. */
const accepted = 1
const data = 2
const end = 3
const sent = 4
const closed = 5
const acceptFailed = 6
const hungUp = 7

type SystemError = Error & { readonly code?: string; readonly errno?: number }

/** Puts the input of a reactor in order with that of I/O threads (threads/input-order.ts). */
export interface ReactorOrder {
  /** It has to call `poll`. */
  run(): void
  inOrder(step: () => void): void
  hungUp(connection: ReactorConnection): void
}

export class Reactor implements Listener, ReactorPort {
  order: ReactorOrder | undefined
  /** Is called with the number of connections if many get a short reply together. */
  onCrowded: (replies: number) => void = noop
  readonly #handle: native.Reactor
  readonly #onConnection: (connection: ReactorConnection) => void
  readonly #onFault: (error: unknown) => void
  readonly #connections: (ReactorConnection | undefined)[] = []
  readonly #events = new Int32Array(3 + 3 * eventsMax)
  #slab = Buffer.allocUnsafeSlow(slabBytes)
  /** `#slab.buffer`, which is a call into the runtime. */
  #slabMemory = this.#slab.buffer
  #used = 0
  #reusesSlab = false
  readonly #shortWrites = Buffer.allocUnsafeSlow(sendBytes)
  #shortWritesBytes = 0
  readonly #parts = new Uint32Array(2 * partsMax)
  readonly #writers: ReactorConnection[] = []
  #isFlushPlanned = false
  readonly #flush = () => this.flush()
  #acceptRetry: NodeJS.Timeout | undefined
  #count = 0
  #countMax = Number.POSITIVE_INFINITY
  #address: Address | undefined
  #isClosing = false
  #isReleased = false
  readonly #closed = Promise.withResolvers<void>()

  private constructor({ onConnection, onFault }: ListenEvents<ReactorConnection>) {
    this.#onConnection = onConnection
    this.#onFault = onFault
    this.#handle = native.openReactor(this.#wake)
  }

  /** A reactor that has only the sockets that it borrows. Each poll overwrites the chunks of the last one. */
  static withoutListener(onFault: (error: unknown) => void): Reactor {
    const reactor = new Reactor({ onConnection: noop, onFault })
    reactor.#reusesSlab = true
    return reactor
  }

  /** Returns undefined if the system has no epoll. Rejects with the system's error if the address cannot be used. */
  static async listen(options: ListenAddress & ListenEvents<ReactorConnection>): Promise<Reactor | undefined> {
    const [host, port] = 'path' in options ? [options.path, 0] : [(await lookup(options.host)).address, options.port]
    let reactor: Reactor
    try {
      reactor = new Reactor(options)
    } catch {
      return undefined
    }
    try {
      reactor.#address = addressOf(native.listen(reactor.#handle, host, port, backlog))
    } catch (error) {
      native.release(reactor.#handle)
      throw listenError(error as SystemError, host, port)
    }
    return reactor
  }

  get address(): Address | undefined {
    return this.#address
  }

  get descriptor(): number | undefined {
    return this.#isReleased ? undefined : native.descriptorOf(this.#handle)
  }

  /** The connections that it reads itself. */
  get unlent(): ReactorConnection[] {
    return this.#connections.filter((connection): connection is ReactorConnection => connection?.isLent === false)
  }

  /** Makes a connection of a socket that the reactor of another thread has lent. */
  borrow(descriptor: number): ReactorConnection {
    return this.#add(native.borrowConnection(this.#handle, descriptor))
  }

  limit(connectionsMax: number): void {
    this.#countMax = connectionsMax
  }

  close(): Promise<void> {
    if (!this.#isClosing) {
      this.#isClosing = true
      this.#address = undefined
      native.stopListening(this.#handle)
      this.#releaseIfClosed()
    }
    return this.#closed.promise
  }

  #releaseIfClosed(): void {
    if (!this.#isClosing || this.#isReleased || this.#count > 0) return
    this.#isReleased = true
    clearTimeout(this.#acceptRetry)
    native.release(this.#handle)
    this.#closed.resolve()
  }

  readonly #wake = (): void => {
    if (this.order === undefined) turn.serveTogether(this.poll)
    else this.order.run()
  }

  readonly poll = (): void => {
    for (let poll = 0; poll < pollsMax && !this.#isReleased; poll++) {
      if (this.#reusesSlab) this.#used = 0
      else if (slabBytes - this.#used < roomMin) {
        this.#slab = Buffer.allocUnsafeSlow(slabBytes)
        this.#slabMemory = this.#slab.buffer
        this.#used = 0
      }
      native.takeEvents(this.#handle, this.#slab, this.#used, this.#events)
      if (!this.#dispatchEvents()) return
    }
  }

  /** Passes the events of a poll to their connections. Returns whether there may be more events. */
  #dispatchEvents(): boolean {
    const events = this.#events
    const [count = 0, bytes = 0, isFull] = events
    const slab = this.#slabMemory
    let at = this.#used
    this.#used += bytes
    for (let i = 0; i < count; i++) {
      const number = events[3 + 3 * i] as number
      const what = events[4 + 3 * i] as number
      const detail = events[5 + 3 * i] as number
      const from = at
      if (what === data) at += detail
      if (this.#isReleased) return false
      try {
        const connection = this.#connections[number]
        if (what === accepted) this.#accept(number)
        else if (what === acceptFailed) this.#reportAcceptError(detail)
        else if (connection === undefined) continue
        else if (what === data) this.#receive(connection, new SlabBuffer(slab, from, detail))
        else this.#dispatch(connection, what)
      } catch (error) {
        this.#connections[number]?.destroy()
        this.#report(error)
      }
    }
    return isFull !== 0
  }

  #receive(connection: ReactorConnection, chunk: Buffer): void {
    const { order } = this
    if (order === undefined) connection.received(chunk)
    else order.inOrder(connection.hold(chunk))
  }

  #dispatch(connection: ReactorConnection, what: number): void {
    const { order } = this
    if (what === sent) connection.sent()
    else if (what === hungUp) {
      if (!connection.destroyed) order?.hungUp(connection)
    } else if (what === end || what === closed) {
      const step = connection.holdEnd(what === closed)
      if (order === undefined) step()
      else order.inOrder(step)
    }
  }

  /**
   * An exception of the error handler is thrown later, because the events of other connections still have to be passed
   * on.
   */
  #report(error: unknown): void {
    try {
      this.#onFault(error)
    } catch (thrown) {
      process.nextTick(() => {
        throw thrown
      })
    }
  }

  /** Reports failed accepts at most once a second, and polls again after that time. */
  #reportAcceptError(errno: number): void {
    if (this.#acceptRetry !== undefined) return
    this.#report(acceptError(errno))
    this.#acceptRetry = setTimeout(() => {
      this.#acceptRetry = undefined
      this.#wake()
    }, acceptRetryMs)
    this.#acceptRetry.unref()
  }

  #add(number: number): ReactorConnection {
    const connection = new ReactorConnection(number, this)
    this.#connections[number] = connection
    this.#count++
    return connection
  }

  #accept(number: number): void {
    const connection = this.#add(number)
    if (this.#isClosing || this.#count > this.#countMax) connection.destroy()
    else this.#onConnection(connection)
  }

  // ── called by connections ────────────────────────────────────────────────────────────────────────────────────

  write(connection: number, bytes: Uint8Array): number {
    return native.writeConnection(this.#handle, connection, bytes)
  }

  writeLater(connection: ReactorConnection, bytes: Uint8Array): void {
    if (this.#shortWritesBytes + bytes.length > sendBytes || this.#writers.length === partsMax) this.flush()
    this.#shortWritesBytes = copyAll(bytes, this.#shortWrites, this.#shortWritesBytes)
    const writers = this.#writers
    if (writers.length === 0 || writers[writers.length - 1] !== connection) {
      this.#parts[2 * writers.length] = connection.number
      writers.push(connection)
    }
    this.#parts[2 * writers.length - 1] = this.#shortWritesBytes
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    process.nextTick(this.#flush)
  }

  flush(): void {
    this.#isFlushPlanned = false
    const writers = this.#writers
    if (writers.length === 0) return
    if (writers.length >= crowdedRepliesMin) this.onCrowded(writers.length)
    native.writeParts(this.#handle, this.#shortWrites, this.#parts, writers.length)
    this.#shortWritesBytes = 0
    for (let i = 0; i < writers.length; i++) writers[i]?.flushed(this.#parts[2 * i + 1] as number)
    writers.length = 0
  }

  waiting(connection: number): number {
    return native.waitingBytes(this.#handle, connection)
  }

  setReading(connection: number, on: boolean): void {
    native.setReading(this.#handle, connection, on)
  }

  setKeepAlive(connection: number, seconds: number): void {
    native.setKeepAlive(this.#handle, connection, seconds)
  }

  cork(connection: number): void {
    native.corkConnection(this.#handle, connection)
  }

  finish(connection: number): number {
    return native.finishConnection(this.#handle, connection)
  }

  addresses(connection: number): string {
    return native.addressesOf(this.#handle, connection)
  }

  lend(connection: number): number | undefined {
    const descriptor = native.lendConnection(this.#handle, connection)
    return descriptor < 0 ? undefined : descriptor
  }

  forget({ number }: ReactorConnection): void {
    native.closeConnection(this.#handle, number)
    this.#connections[number] = undefined
    this.#count--
    this.#releaseIfClosed()
  }
}

function addressOf(text: string): Address {
  const [host = '', port] = text.split(' ')
  return { host, port: Number(port) }
}

function acceptError(errno: number): Error {
  const code = getSystemErrorName(-errno)
  return Object.assign(new Error(`accept ${code}: a connection could not be accepted`), { code, errno: -errno })
}

function listenError(error: SystemError, host: string, port: number): Error {
  if (error.errno === undefined) return error
  const code = getSystemErrorName(-error.errno)
  const what = code === 'EADDRINUSE' ? 'address already in use' : error.message
  return Object.assign(new Error(`listen ${code}: ${what} ${host}:${port}`), {
    code,
    errno: -error.errno,
    syscall: 'listen',
    address: host,
    port
  })
}
