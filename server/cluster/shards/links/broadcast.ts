// Broadcast: sends the messages of PUBLISH straight to every member of the other shards, so that their delivery and their
// order do not depend on leaders. The messages of one turn form a batch.
//
// 1. A batch is never repeated, and one that arrives after a later one is dropped.
// 2. Batches are numbered, so a receiver notices a gap. A member that may have missed one is told the number once a
//    second until it answers, with the age of the loss: its subscribers have missed nothing from before its start.
// 3. A batch has the numbers of its first and last message. A message that follows one of another member begins a batch, which names
//    that one (base/peers/message-ids.ts).
//
//   request  { name: 'publish', member, run: incarnation, after, lostAgoMs, first, last, follows }
//            with the bytes (channel bytes · message bytes)*

import { randomBytes } from 'node:crypto'
import { fieldsOf, withinMs } from '../../../../lib/internal/base.ts'
import { countOf } from '../../../base/peers/calls.ts'
import { type MessageId, type MessagePlace, placeOf } from '../../../base/peers/message-ids.ts'
import type { ShardClients } from '../../../base/topology/shards/view.ts'
import { ByteReader, ByteWriter } from '../../transport/bytes.ts'
import type { CallMessage } from '../../transport/shards/call-frames.ts'
import type { Recipient, ShardConnections } from './connections.ts'
import type { LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'

interface Loss {
  /** When the last lost batch was published. */
  readonly lostMs: number
  /** Until then the member is not dialled. */
  readonly retryMs: number
}

interface Batch {
  readonly writer: ByteWriter
  readonly follows: MessageId | undefined
  readonly first: number | undefined
  last: number | undefined
  count: number
  bytes: number
}

const batchBytesMax = 2 ** 16
const backoffMs = 100
const closingMsMax = 500

export class Broadcast {
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #connections: ShardConnections
  readonly #clients: ShardClients
  readonly #incarnation = randomBytes(6).toString('base64')
  readonly #startedMs: number
  /** Both have the ids of members as keys. */
  readonly #losses = new Map<unknown, Loss>()
  readonly #received = new Map<unknown, { readonly incarnation: unknown; readonly batches: number }>()
  #batch: Batch | undefined
  #batches = 0
  /** The number of the last message of these batches. */
  #lastNumber: number | undefined
  #lastSent: Promise<unknown> | undefined

  constructor(context: LinksContext, live: LiveMap, connections: ShardConnections, clients: ShardClients) {
    this.#context = context
    this.#live = live
    this.#connections = connections
    this.#clients = clients
    this.#startedMs = context.clock.monotonicMs()
  }

  publish(channel: Buffer, message: Buffer, place?: MessagePlace): void {
    if ((this.#live.map?.shards.length ?? 0) < 2) return
    if (place?.follows !== undefined) this.#flush()
    if (this.#batch === undefined) setImmediate(() => this.#flush())
    this.#batch ??= {
      writer: new ByteWriter(),
      follows: place?.follows,
      first: place?.number,
      last: undefined,
      count: 0,
      bytes: 0
    }
    const batch = this.#batch
    batch.last = place?.number
    batch.count++
    batch.bytes += channel.length + message.length + 2
    const isFull = batch.bytes >= batchBytesMax
    // The writer keeps long bytes, and those of a request are valid only during the request.
    for (const bytes of [channel, message]) batch.writer.bytes(isFull ? bytes : Buffer.from(bytes))
    if (isFull) this.#flush()
  }

  /** Throws if the request is invalid. */
  receive({ head, bytes }: CallMessage): void {
    const { member, run: incarnation, after, lostAgoMs, first, last, follows } = fieldsOf(head)
    const known = this.#received.get(member)
    const expected = known === undefined ? undefined : known.incarnation === incarnation ? known.batches : 0
    const batches = countOf(after)
    if (batches < (expected ?? 0)) return
    this.#received.set(member, { incarnation, batches: batches + Number(bytes !== undefined) })
    const ageMs = this.#context.clock.monotonicMs() - this.#startedMs
    if (expected === undefined ? Number(lostAgoMs) < ageMs : batches > expected) this.#clients.onLoss()
    if (bytes === undefined && typeof last === 'number') this.#clients.passed?.(String(member), last)
    if (!Buffer.isBuffer(bytes)) return
    for (let reader = new ByteReader(bytes), isFirst = true; reader.left > 0; isFirst = false) {
      const channel = reader.bytes()
      const message = reader.bytes()
      const number = isFirst ? first : reader.left === 0 ? last : undefined
      const place = placeOf(String(member), number, isFirst ? follows : undefined)
      this.#clients.deliver(channel, message, place)
    }
  }

  /** Has to be called about once a second. */
  tick(): void {
    if (this.#losses.size + this.#received.size === 0) return
    const recipients = this.#recipients()
    const ids = new Set<unknown>(recipients.map(({ member }) => member.id))
    for (const known of [this.#losses, this.#received])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id)
    for (const recipient of recipients) if (this.#losses.has(recipient.member.id)) void this.#send(recipient)
  }

  /** Gives the last messages a moment to arrive. */
  async close(): Promise<void> {
    this.#flush()
    if (this.#lastSent) await withinMs(this.#context.clock, closingMsMax, this.#lastSent, '').catch(() => {})
  }

  #recipients(): Recipient[] {
    const shards = this.#live.own === undefined ? [] : this.#live.others
    return shards.flatMap(({ id, members }) =>
      members.map((member): Recipient => ({ shardId: id, member, kind: 'published' }))
    )
  }

  #flush(): void {
    if (this.#batch === undefined) return
    const { writer, count, first, last, follows } = this.#batch
    const bytes = Buffer.concat(writer.finish())
    this.#batch = undefined
    const sent = this.#recipients().map(async (recipient) => {
      const outcome = (await this.#send(recipient, bytes, { first, last, follows })) ? 'relayed' : 'dropped'
      this.#clients.counts[outcome] += count
    })
    this.#lastSent = Promise.all(sent)
    this.#batches++
    this.#lastNumber = last
  }

  /** Resolves with whether the member has confirmed the request. */
  async #send(
    recipient: Recipient,
    bytes?: Buffer,
    place?: Pick<Batch, 'first' | 'last' | 'follows'>
  ): Promise<boolean> {
    const { clock, view } = this.#context
    const { id } = recipient.member
    const nowMs = clock.monotonicMs()
    const loss = this.#losses.get(id)
    let retryMs = loss?.retryMs ?? nowMs
    if (nowMs >= retryMs) {
      const lostAgoMs = loss && Math.round(nowMs - loss.lostMs)
      const head = {
        name: 'publish',
        member: view.ownId,
        run: this.#incarnation,
        after: this.#batches,
        lostAgoMs,
        last: this.#lastNumber,
        ...place
      }
      try {
        await this.#connections.call(recipient, { head, bytes }, { queuedBytesMax: this.#clients.queuedBytesMax() })
        if (this.#losses.get(id) === loss) this.#losses.delete(id)
        return true
      } catch {
        retryMs = clock.monotonicMs() + backoffMs
      }
    }
    if (bytes !== undefined) this.#losses.set(id, { lostMs: nowMs, retryMs })
    return false
  }
}
