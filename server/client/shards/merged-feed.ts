// MergedFeed: the changes of all shards. It holds one page of each, and keeps the order of each key: at the marker
// `slotsIn`, a shard's changes wait until those of the slots' previous owner have been returned. That marker may have
// left the history, so the changes from before the feed began are also merged by their times, which do not decrease
// when a slot moves.
//
// Its token is `shard=position,…`. A position is the token of that shard's feed, `start`, or `gone` for a shard that
// was removed before the feed began. A `~` follows while the feed passes over what a group did before it got its first
// slots.
import { barePoint, encodeToken, type ResumePoint, resumePointOf, unnamed } from '../../../lib/internal/base.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../base/protocol/resp-requests.ts'
import { parseSlots, type Slots } from '../../base/topology/shards/slot-set.ts'
import { listOf, numberOf } from '../answers.ts'
import { ChangePages, type FeedRequest } from '../change-pages.ts'
import { ClientError, invalid } from '../errors.ts'
import { Fifo } from '../fifo.ts'
import type { Settings } from '../options.ts'
import { slotOfKey, touching } from './keys.ts'
import { Limits } from './limits.ts'
import type { Shards } from './shards.ts'

type Fields = readonly ReplyValue[]

interface Reader {
  readonly id: string
  readonly items: Fifo<Fields>
  /** All changes up to here have been returned. */
  point: ResumePoint | undefined
  /** Where the next page begins. */
  cursor: ResumePoint | undefined
  last: number
  isJoined: boolean
  state: 'idle' | 'loading' | 'ended' | 'gone'
  pages?: ChangePages
  /** The latest marker `slotsOwned`, which precedes each deleted range. */
  owned?: { readonly sequence: number; readonly slots: Slots }
}

export interface ShardChange {
  readonly fields: Fields
  readonly covers: ((key: string | Uint8Array) => boolean) | undefined
  /** Moves the token past the change. */
  pass(): void
}

const gone = (why: string): ClientError =>
  new ClientError('HISTORY_GONE', `${why} Read the data again, and begin a new feed.`)

const pointIn = (fields: Fields): ResumePoint => resumePointOf(String(fields.at(-1))) as ResumePoint

export class MergedFeed {
  readonly #shards: Shards
  readonly #settings: Settings
  readonly #request: FeedRequest
  readonly #readers = new Map<string, Reader>()
  readonly #begun: Promise<void>
  /** The positions of the shards when the feed began. */
  #ends = new Map<string, ResumePoint>()
  #mapId: string | undefined
  #error: unknown
  #wake = (): void => {}

  /** `since` is 'now', 'start', a token of this class, or a position from before the cluster was sharded. */
  constructor(shards: Shards, settings: Settings, request: FeedRequest, since: string | ResumePoint) {
    this.#shards = shards
    this.#settings = settings
    this.#request = { ...request, replyOptions: [...request.replyOptions, 'WITHMOVES'] }
    if (typeof since === 'string' && since !== 'now' && since !== 'start') this.#resume(since)
    request.signal.addEventListener('abort', () => this.#wake())
    this.#begun = this.#begin(since)
    this.#begun.catch(() => undefined)
  }

  get token(): string | undefined {
    const positionOf = ({ id, point, state, isJoined }: Reader): string =>
      `${id}=${state === 'gone' ? state : point === undefined ? 'start' : encodeToken(point)}${isJoined ? '' : '~'}`
    return [...this.#readers.values()].map(positionOf).join(',') || undefined
  }

  async *read(): AsyncGenerator<ShardChange, void> {
    await this.#begun
    for (;;) {
      this.#request.signal.throwIfAborted()
      if (this.#error !== undefined) throw this.#error
      const reader = this.#choose()
      if (reader !== undefined) {
        const change = this.#take(reader)
        if (change !== undefined) yield change
      } else if (![...this.#readers.values()].some(({ state }) => state === 'loading')) return
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve
        })
      }
    }
  }

  #resume(token: string): void {
    for (const part of token.split(',')) {
      const [, id = '', position, mark] = /^([^=]*)=([^~]+)(~?)$/.exec(part) ?? []
      const point = resumePointOf(position)
      if (point === undefined && position !== 'start' && position !== 'gone')
        throw invalid(`since is no token of a feed: ${token}.`)
      this.#add(id, point, mark === '').state = position === 'gone' ? 'gone' : 'idle'
    }
  }

  async #begin(since: string | ResumePoint): Promise<void> {
    const { follows } = this.#request
    const ends = await this.#askEnds(since === 'now')
    this.#ends = ends
    const { map, shardIds } = this.#shards.directory
    const removedIds = map?.removedIds ?? []
    this.#mapId = map?.id
    if (since === 'now' || since === 'start') {
      for (const id of removedIds) this.#add(id, undefined, true).state = 'gone'
      for (const id of since === 'now' ? ends.keys() : shardIds)
        this.#add(id, since === 'now' ? ends.get(id) : undefined, true)
    } else if (typeof since === 'object') {
      const [id, other] = [...ends.keys()].filter((each) =>
        since.line === unnamed ? each === this.#shards.firstId : ends.get(each)?.line === since.line
      )
      if (id === undefined || other !== undefined) throw gone('The position of the feed belongs to none of the shards.')
      this.#add(id, since, true)
    } else if ([...this.#readers.keys()].some((id) => !shardIds.includes(id) && !removedIds.includes(id)))
      throw gone('The token belongs to another cluster.')
    for (const id of shardIds) this.#readerOf(id)
    if (!follows) for (const [id, { sequence }] of ends) this.#readerOf(id).last = sequence
  }

  /**
   * Updates the map. If the feed begins or ends at these positions, their requests do not count as reads, and so
   * precede later writes.
   */
  async #askEnds(beginsNow: boolean): Promise<Map<string, ResumePoint>> {
    const { signal, range, replyOptions, follows } = this.#request
    const { directory } = this.#shards
    const limits = new Limits(this.#settings, { signal })
    const bytes = encodeRequest(['CHANGES', 'SINCE', 'NOW', ...range, ...replyOptions])
    const ask = async (id: string): Promise<[string, ResumePoint]> => {
      try {
        return [
          id,
          pointIn(listOf(await directory.groupOf(id)?.leader.submit(bytes, follows && !beginsNow, limits.left)))
        ]
      } catch (cause) {
        if ((cause as ClientError).code === 'DENIED') throw cause
        throw new ClientError(
          'UNREACHABLE',
          `Shard ${directory.shardName(id)} has not told where the feed begins. Create it again.`,
          { cause }
        )
      }
    }
    const holds = touching(beginsNow || !follows ? [range.slice(1)] : [])
    // Only a feed that ends could miss an earlier write that is redirected. That write may wait for a shard that is down.
    const ordering = { holds, follows: follows ? undefined : holds }
    const asked = await this.#shards.inOrder(ordering, limits, async () => {
      await directory.refresh(limits.left)
      return directory.shardIds.map(ask)
    })
    return new Map(await Promise.all(asked))
  }

  #add(id: string, point: ResumePoint | undefined, isJoined: boolean): Reader {
    const last = this.#request.follows ? Number.POSITIVE_INFINITY : 0
    const reader: Reader = { id, items: new Fifo(), point, cursor: point, last, isJoined, state: 'idle' }
    this.#readers.set(id, reader)
    return reader
  }

  #readerOf(id: string): Reader {
    return this.#readers.get(id) ?? this.#add(id, barePoint(0), false)
  }

  /** Asks for the pages that are needed, and returns the reader whose next item is the oldest one that need not wait. */
  #choose(): Reader | undefined {
    const readers = [...this.#readers.values()]
    for (const reader of readers) {
      // A feed that began between a marker and its range would lack the marker.
      if (reader.items.isEmpty && reader.cursor?.sequence !== reader.owned?.sequence) reader.point = reader.cursor
      const first = reader.items.first
      if (first?.[0] !== 'slotsIn' || !this.#counts(reader, first) || numberOf(first[1]) > reader.last) continue
      const source = this.#readerOf(String(first[5]))
      if (source.last >= numberOf(first[6])) continue
      source.last = numberOf(first[6])
      return this.#choose()
    }
    for (const reader of this.#readers.values()) {
      const isWanted = reader.items.isEmpty && (reader.cursor?.sequence ?? -1) < reader.last
      if (reader.state === 'idle' && isWanted) void this.#load(reader)
    }
    if (readers.some((reader) => reader.state === 'loading' && this.#isBehind(reader))) return undefined
    const timeOf = ({ items }: Reader): number => numberOf(items.first?.[2])
    return readers.filter((reader) => this.#isReady(reader)).sort((a, b) => timeOf(a) - timeOf(b))[0]
  }

  #isBehind({ id, cursor }: Reader): boolean {
    return (cursor?.sequence ?? -1) < (this.#ends.get(id)?.sequence ?? -1)
  }

  /** A group that was a shard before has the markers of that time too, under another id. */
  #counts({ id, isJoined }: Reader, fields: Fields): boolean {
    return fields[0] === 'slotsIn' ? String(fields[7]) === id : isJoined
  }

  #isReady(reader: Reader): boolean {
    const { first } = reader.items
    if (first === undefined || numberOf(first[1]) > reader.last) return false
    if (first[0] !== 'slotsIn' || !this.#counts(reader, first)) return true
    const { items, cursor, state } = this.#readerOf(String(first[5]))
    const reached = items.first === undefined ? (cursor?.sequence ?? -1) : numberOf(items.first[1]) - 1
    if (state === 'gone' || reached >= numberOf(first[6])) return true
    if (state === 'ended') throw gone('A shard was removed before the feed had read all of its changes.')
    return false
  }

  /** Returns undefined for a marker. */
  #take(reader: Reader): ShardChange | undefined {
    const fields = reader.items.shift() as Fields
    const type = fields[0]
    const counts = this.#counts(reader, fields)
    const pass = (): void => {
      reader.point = pointIn(fields)
    }
    if (type === 'slotsOwned') reader.owned = { sequence: numberOf(fields[1]), slots: parseSlots(String(fields[3])) }
    else if (counts && type !== 'slotsIn' && type !== 'slotsOut') {
      const slots = type === 'deleteRange' ? reader.owned?.slots : undefined
      return { fields, pass, covers: slots && ((key) => isAmong(key, slots)) }
    } else {
      pass()
      if (counts) reader.isJoined = true
      // The target may be new to the map.
      if (counts && type === 'slotsOut')
        void this.#shards.directory.refresh({ signal: this.#request.signal }).catch(() => undefined)
    }
    return undefined
  }

  async #load(reader: Reader): Promise<void> {
    const { directory } = this.#shards
    const isRemoved = (): boolean => directory.map?.removedIds.includes(reader.id) === true
    const wasRemoved = isRemoved()
    reader.state = 'loading'
    try {
      reader.pages ??= await this.#pagesOf(reader.id, isRemoved)
      const page = listOf(await reader.pages.read(reader.cursor, this.#isBehind(reader)))
      for (const item of listOf(page[1])) reader.items.push(listOf(item))
      reader.state = wasRemoved && page[0] === reader.cursor?.sequence ? 'ended' : 'idle'
      reader.cursor = pointIn(page)
    } catch (error) {
      // If changes of a removed shard are missing, the marker of their next owner shows it.
      if (!isRemoved()) this.#error ??= directory.explained(reader.id, error as ClientError)
      reader.state = 'ended'
    }
    if (reader.state === 'ended') reader.pages?.close()
    if (directory.map?.id !== this.#mapId) this.#error = gone('The sharded cluster was dissolved or replaced.')
    else for (const id of directory.shardIds) this.#readerOf(id)
    this.#wake()
  }

  async #pagesOf(id: string, isRemoved: () => boolean): Promise<ChangePages> {
    const { directory } = this.#shards
    const limits = new Limits(this.#settings, { signal: this.#request.signal })
    for (let tries = 0; !isRemoved(); tries++) {
      const settings = directory.settingsOf(id)
      if (settings !== undefined)
        return new ChangePages({ ...settings, timeoutMs: this.#settings.timeoutMs }, this.#request)
      await limits.within(directory.changed(tries))
    }
    throw gone('The shard was removed.')
  }
}

function isAmong(key: RequestArgument, slots: Slots): boolean {
  const slot = slotOfKey(key)
  return slots.some(([first, last]) => first <= slot && slot <= last)
}
