// A link sends this node's messages to one peer in one channel. It keeps a connection open, and drops messages that
// cannot be sent at once: Raft repeats them, and a late message is worse than a lost one.
//
//   waiting ──▶ dialling ──▶ ready
//      ▲            │          │
//      └── backoff ─┴──────────┘
//
// The messages of one turn of the event loop are sent in one write. The queue includes the bytes that the operating
// system has not accepted yet. Raft and each kind of peer message have a limited share of it (queue-share.ts).

import { backoffMs } from '../../../lib/internal/base.ts'
import type { Address } from '../../base/net/connection.ts'
import { type PeerMessageKind, peerMessageKindOf } from '../../base/peers/messages.ts'
import type { PeerMessage as RaftMessage } from '../raft/types.ts'
import { parseAddress } from './address.ts'
import type { SteadyChannel } from './channels.ts'
import type { Connection, EndCause } from './connection.ts'
import { dial } from './dial.ts'
import { badBytes, TransportFault } from './fault.ts'
import { encodeFrame, type Frame, frameKinds, frameOverheadBytes } from './frames.ts'
import type { Welcome } from './handshake.ts'
import type { MemberInfo } from './identity.ts'
import { QueueShare } from './queue-share.ts'
import type { Notice, Wiring } from './wiring.ts'

export interface LinkEvents {
  onReady(link: Link, welcome: Welcome): void
  onEnd(link: Link, cause: EndCause): void
}

export interface LinkStatus {
  readonly state: 'waiting' | 'dialling' | 'ready'
  /** Messages since the start: sent; dropped because there was no connection; dropped because the queue was full. */
  readonly sent: number
  readonly dropped: number
  readonly overflowed: number
  readonly waitingBytes: number
  /** Why there is no connection; undefined while there is one, or before the first attempt has failed. */
  readonly fault: string | undefined
}

type ShareKind = 'raft' | PeerMessageKind | undefined

export class Link {
  readonly channel: SteadyChannel
  #peer: MemberInfo
  readonly #wiring: Wiring
  readonly #events: LinkEvents
  readonly #queueBytesMax: number
  readonly #frameBytesMax: number
  #state: LinkStatus['state'] = 'waiting'
  #connection: Connection | undefined
  #cancel: () => void = () => {}
  #failures = 0
  #attempts = 0
  #dialledMs = 0
  #fault: TransportFault | undefined
  readonly #shares = new Map<ShareKind, QueueShare>()
  /** The bytes that were queued since the start. */
  #position = 0
  #queue: Uint8Array[] = []
  #queuedBytes = 0
  #queued = 0
  #sent = 0
  #dropped = 0
  #overflowed = 0
  #isClosed = false

  constructor(channel: SteadyChannel, peer: MemberInfo, wiring: Wiring, events: LinkEvents) {
    const { limits } = wiring
    this.channel = channel
    this.#peer = peer
    this.#wiring = wiring
    this.#events = events
    this.#queueBytesMax = channel === 'control' ? limits.controlQueueBytesMax : limits.logQueueBytesMax
    this.#frameBytesMax = channel === 'control' ? limits.controlBytesMax : limits.logBytesMax
    this.#dial()
  }

  get peer(): MemberInfo {
    return this.#peer
  }

  get isReady(): boolean {
    return this.#state === 'ready'
  }

  get status(): LinkStatus {
    return {
      state: this.#state,
      sent: this.#sent,
      dropped: this.#dropped,
      overflowed: this.#overflowed,
      waitingBytes: this.waitingBytes,
      fault: this.#fault?.message
    }
  }

  /** Set if the last attempt has reached the peer, and refused its release. */
  get versionFault(): string | undefined {
    return this.#fault?.code === 'OUTDATED' ? this.#fault.message : undefined
  }

  get waitingBytes(): number {
    return this.#queuedBytes + (this.#connection?.waitingBytes ?? 0)
  }

  /** Queues a Raft message for the next `flush`. Returns false if it is dropped. */
  send(message: RaftMessage): boolean {
    return this.#enqueue('raft', this.#queueBytesMax, () => this.#encode(message))
  }

  /** Queues a peer message. Returns false if it is dropped. `shareBytesMax` limits the messages of its kind. */
  sendPeerMessage(message: Uint8Array, shareBytesMax = this.#queueBytesMax): boolean {
    return this.#enqueue(peerMessageKindOf(message), shareBytesMax, () =>
      this.#fitting(encodeFrame(frameKinds.peerMessage, (writer) => writer.raw(message)))
    )
  }

  #enqueue(kind: ShareKind, bytesMax: number, encode: () => Frame | undefined): boolean {
    if (this.#connection === undefined) {
      this.#dropped++
      return false
    }
    const share = this.#shareOf(kind)
    const left = Math.max(0, this.#position - this.waitingBytes)
    // Checked before encoding too, so that a dropped message costs nothing.
    const frame = share.isFull(left, bytesMax) ? undefined : encode()
    if (frame === undefined || !share.add({ end: this.#position + frame.bytes, bytes: frame.bytes }, left, bytesMax)) {
      this.#overflowed++
      return false
    }
    for (const part of frame.parts) this.#queue.push(part)
    this.#position += frame.bytes
    this.#queuedBytes += frame.bytes
    this.#queued++
    return true
  }

  #shareOf(kind: ShareKind): QueueShare {
    const share = this.#shares.get(kind) ?? new QueueShare()
    this.#shares.set(kind, share)
    return share
  }

  /** The size of the messages that wait for `flush`. */
  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /** Sends the queued messages in one write. */
  flush(): void {
    if (this.#queue.length === 0) return
    const parts = this.#queue
    this.#sent += this.#queued
    this.#clear()
    this.#connection?.write(parts)
  }

  /**
   * Dials again at once, because the peer is known to be reachable. An attempt in progress that is older than
   * a quarter of `dialMs` is replaced, since it was probably lost.
   */
  wake(): void {
    if (this.#isClosed || this.#state === 'ready') return
    const { clock, limits } = this.#wiring
    if (this.#state === 'dialling' && clock.monotonicMs() - this.#dialledMs < limits.dialMs / 4) return
    this.#cancel()
    this.#failures = 0
    this.#dial()
  }

  /** Updates the peer's addresses, which the next attempt uses. */
  update(peer: MemberInfo): void {
    const hasMoved = String(peer.addresses.peer) !== String(this.#peer.addresses.peer)
    this.#peer = peer
    if (hasMoved) this.wake()
  }

  keepAlive(nowMs: number, wasBlocked: boolean): void {
    const connection = this.#connection
    if (wasBlocked) connection?.resetSilence(nowMs)
    connection?.keepAlive(nowMs, this.#wiring.limits.silentMs)
  }

  /**
   * Closes the link without a `bye`, as if the process had ended; or with one, for a peer that was removed from the
   * cluster.
   */
  close(sendsBye = false): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancel()
    const fault = new TransportFault(
      'CLOSED',
      sendsBye ? 'This node was removed from the cluster.' : 'The link was closed.'
    )
    if (sendsBye) this.#connection?.bye('own', fault)
    else this.#connection?.end('own', fault)
  }

  #encode(message: RaftMessage): Frame | undefined {
    return this.#fitting(this.#wiring.frames.of(message))
  }

  /** Returns undefined if the frame is longer than the peer accepts. */
  #fitting(frame: Frame): Frame | undefined {
    if (frame.bytes - frameOverheadBytes <= this.#frameBytesMax) return frame
    const sentence = `A message of ${frame.bytes} bytes exceeds the limit of the ${this.channel} lane.`
    this.#notify('failed', new TransportFault('BYTES', sentence))
    return undefined
  }

  #clear(): void {
    this.#queue = []
    this.#queuedBytes = 0
    this.#queued = 0
  }

  #dial(): void {
    const address = this.#nextAddress()
    if (address === undefined) {
      this.#fail(new TransportFault('UNREACHABLE', `Node "${this.#peer.name}" has no address.`))
      return
    }
    const { id, name } = this.#peer
    this.#state = 'dialling'
    this.#dialledMs = this.#wiring.clock.monotonicMs()
    this.#cancel = dial(this.#wiring, {
      address,
      channel: this.channel,
      target: { id, name },
      onReady: (connection, welcome) => this.#ready(connection, welcome),
      onEnd: (cause, fault) => this.#ended(cause, fault)
    })
  }

  #nextAddress(): Address | undefined {
    const { peer } = this.#peer.addresses
    const text = peer[this.#attempts++ % Math.max(peer.length, 1)]
    return text === undefined ? undefined : parseAddress(text)
  }

  #ready(connection: Connection, welcome: Welcome): void {
    this.#connection = connection
    this.#state = 'ready'
    this.#failures = 0
    this.#fault = undefined
    connection.become(this.#wiring.limits.helloBytesMax, (kind) => {
      throw badBytes(`a frame of kind ${kind} arrived over a connection that only this node may use for messages`)
    })
    this.#events.onReady(this, welcome)
  }

  #ended(cause: EndCause, fault: TransportFault): void {
    const wasReady = this.#connection !== undefined
    this.#connection = undefined
    this.#dropped += this.#queued
    this.#clear()
    if (wasReady && !this.#isClosed) this.#notify('ended', fault)
    if (!this.#isClosed) this.#fail(fault)
    if (wasReady) this.#events.onEnd(this, cause)
  }

  #fail(fault: TransportFault): void {
    this.#failures++
    // A repeated failure for the same reason is reported only once.
    if (this.#fault?.message !== fault.message && this.#state !== 'ready') {
      this.#notify(fault.code === 'OUTDATED' ? 'refusing' : fault.code === 'REFUSED' ? 'refused' : 'failed', fault)
    }
    this.#fault = fault
    this.#state = 'waiting'
    const { clock, limits, random } = this.#wiring
    const backoff = { firstMs: limits.backoffMsMin, mostMs: limits.backoffMsMax, jitter: 0.5 }
    this.#cancel = clock.after(backoffMs(this.#failures, backoff, random()), () => this.#dial())
  }

  #notify(kind: Notice['kind'], fault: TransportFault): void {
    this.#wiring.onNotice({ peer: this.#peer.name, channel: this.channel, kind, fault })
  }
}
