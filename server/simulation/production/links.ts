// Links: the paths between nodes, each with its own delay and rate, and the TCP connections of the channel `log` on them.
// The short messages of the channel `control` have a connection of their own, so only the delay applies to them.
//
//   open ──▶ stalled ──▶ closed ──▶ open
//
// A connection delivers its messages in order. If its path drops large packets, it stalls at the first large message, and
// the small ones behind it wait too. The receiver then hears nothing, and closes the connection as the transport does.
// The waiting messages are lost, and so are those that are sent before the sender has dialled again.
import { defaultTransportLimits } from '../../cluster/transport/limits.ts'
import type { Link } from '../network.ts'
import type { Scheduler } from '../scheduler.ts'

/** One direction between two nodes. */
export interface Path {
  /** It adds to the usual delay of the network. */
  readonly delayMs: number
  readonly bytesPerSecond: number
  readonly dropsLarge: boolean
}

export const clearPath: Path = { delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY, dropsLarge: false }

interface LinksContext {
  readonly scheduler: Scheduler
  /** The transport closes a connection after this time without bytes. */
  readonly silentMs: number
  /** Tells the sender that its connection has ended. */
  readonly onClosed: (link: Link) => void
}

interface Connection {
  readonly link: Link
  state: 'open' | 'stalled' | 'closed'
  receivedBytes: number
  readonly queue: { readonly bytes: number; leftBytes: number; readonly onPassed: () => void }[]
}

/** A longer message needs a large packet. */
const smallBytesMax = 1_400
/** The receiver of a long message sees its bytes arrive in steps of this size. */
const sliceBytes = 4 << 10
const helloBytes = 200

const keyOf = ({ from, to }: Link): string => `${from} ${to}`

export class Links {
  pathOf: (link: Link) => Path = () => clearPath
  /** The number of connections that have stalled behind a large message. */
  stalls = 0
  readonly #context: LinksContext
  readonly #connections = new Map<string, Connection>()
  /** The time until which each path is in use. */
  readonly #busyUntilMs = new Map<string, number>()

  constructor(context: LinksContext) {
    this.#context = context
  }

  isClosed(link: Link): boolean {
    return this.#connectionOf(link).state === 'closed'
  }

  /** As in the transport, each connection counts from 0. */
  receivedBytes(link: Link): number {
    return this.#connectionOf(link).receivedBytes
  }

  /** Calls back when the message has passed, except for its delay. It never does if the connection ends before. */
  send(link: Link, bytes: number, onPassed: () => void): void {
    const connection = this.#connectionOf(link)
    if (connection.state === 'closed') return
    if (connection.queue.push({ bytes, leftBytes: bytes, onPassed }) === 1) this.#transmit(connection)
  }

  /** A snapshot has a connection of its own on the same path. Resolves to false if that has stalled and was closed. */
  async sendChunk(link: Link, bytes: number): Promise<boolean> {
    const { scheduler, silentMs } = this.#context
    const stalls = this.#drops(link, bytes)
    await scheduler.pass(stalls ? silentMs : this.#occupy(link, bytes))
    return !stalls
  }

  /** Ends the connection, and lets the sender dial again after this time. */
  close(link: Link, outageMs: number): void {
    const { scheduler, onClosed } = this.#context
    const closed: Connection = { link, state: 'closed', receivedBytes: 0, queue: [] }
    this.#connections.set(keyOf(link), closed)
    onClosed(link)
    // TCP and the handshake take a round trip each.
    scheduler.after(outageMs + 4 * this.pathOf(link).delayMs, () => {
      if (this.#isCurrent(closed)) this.#connections.delete(keyOf(link))
    })
  }

  /** The process of a node has ended, and with it its connections. */
  forget(id: Link['from']): void {
    for (const [key, { link }] of this.#connections)
      if (link.from === id || link.to === id) this.#connections.delete(key)
  }

  #connectionOf(link: Link): Connection {
    const known = this.#connections.get(keyOf(link))
    if (known !== undefined) return known
    const connection: Connection = { link, state: 'open', receivedBytes: helloBytes, queue: [] }
    this.#connections.set(keyOf(link), connection)
    return connection
  }

  #isCurrent(connection: Connection): boolean {
    return this.#connections.get(keyOf(connection.link)) === connection
  }

  #drops(link: Link, bytes: number): boolean {
    return bytes > smallBytesMax && this.pathOf(link).dropsLarge
  }

  /** Returns the time until these bytes and all earlier ones on the path have passed. */
  #occupy(link: Link, bytes: number): number {
    const { bytesPerSecond } = this.pathOf(link)
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return 0
    const { nowMs } = this.#context.scheduler
    const endMs = Math.max(nowMs, this.#busyUntilMs.get(keyOf(link)) ?? 0) + (1_000 * bytes) / bytesPerSecond
    this.#busyUntilMs.set(keyOf(link), endMs)
    return Math.floor(endMs - nowMs)
  }

  #transmit(connection: Connection): void {
    const { link, queue } = connection
    for (let [message] = queue; message !== undefined; [message] = queue) {
      if (message.leftBytes === 0) {
        queue.shift()
        message.onPassed()
        continue
      }
      if (this.#drops(link, message.bytes)) {
        this.#stall(connection)
        return
      }
      const bytes = Math.min(message.leftBytes, sliceBytes)
      const ms = this.#occupy(link, bytes)
      message.leftBytes -= bytes
      if (ms > 0) {
        this.#context.scheduler.after(ms, () => {
          connection.receivedBytes += bytes
          if (this.#isCurrent(connection)) this.#transmit(connection)
        })
        return
      }
      connection.receivedBytes += bytes
    }
  }

  #stall(connection: Connection): void {
    const { scheduler, silentMs } = this.#context
    connection.state = 'stalled'
    this.stalls++
    scheduler.after(silentMs, () => {
      if (this.#isCurrent(connection)) this.close(connection.link, defaultTransportLimits.backoffMsMin)
    })
  }
}
