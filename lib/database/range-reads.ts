// RangeReads: the reads of ranges in a key space: iterators, counts and sizes. Space has their public types.

import native from '#native'
import { unlessAborted } from '../base/abort.ts'
import { noBytes } from '../base/empty.ts'
import { timers } from '../base/timers.ts'
import { spaceEnd, storedKey } from '../bytes/codec.ts'
import {
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  keyEncodingOf,
  type ValueEncoding,
  valueEncodingOf
} from '../bytes/encodings.ts'
import type { Components } from '../components/components.ts'
import { type Bounds, boundsOf, type RangeOptions } from '../engine/read/bounds.ts'
import { countEntries, countIn, estimateEntries } from '../engine/read/counting.ts'
import { Iterator } from '../engine/read/items.ts'
import { type CollectionsOption, EntryIterator, type IteratorOptions } from '../engine/read/iterator.ts'
import type { Shape } from '../engine/read/page.ts'
import { diskNeeded, tiers } from '../engine/read/reader.ts'
import type { Snapshot } from '../engine/read/snapshot.ts'
import { bytesOf, isValueFile, type TableFile } from '../engine/tree/version.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import { limits } from '../options/options.ts'
import { pointOf } from './point-reads.ts'
import type { CountOptions } from './space-options.ts'

/**
 * A bound lies in one table of each level, but it may lie in each of thousands of value files. Each of those has the
 * values of another time, so a sample stands for all of them.
 */
const sampledFilesMax = 64

export class RangeReads {
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings

  constructor(components: Components, space: KnownSpace, encodings: Encodings) {
    this.#components = components
    this.#space = space
    this.#encodings = encodings
  }

  #checkReadable(): void {
    this.#components.checkOpen()
    checkNotDropped(this.#space)
  }

  count(options: CountOptions<unknown, KeyEncoding>): Promise<number> {
    const { order, turn, time } = this.#components
    this.#checkReadable()
    const bounds = boundsOf(options, encodingsOf(options, this.#encodings).keyEncoding)
    const { sequence, nowMs } = pointOf(options)
    const { snapshot, signal, collections } = options
    const read = (): Promise<number> => {
      const atMs = nowMs === 0 ? time.now() : nowMs
      const engine = snapshot?.engine ?? this.#components.engine
      return countEntries({
        engine,
        space: this.#space.id,
        bounds,
        sequence,
        nowMs: atMs,
        turn,
        signal,
        withHeads: collections === true
      })
    }
    const counting = order.readRange(this.#space, snapshot, read)
    return unlessAborted('The count', signal, counting)
  }

  estimateCount(range: RangeOptions<unknown> & CollectionsOption): number {
    this.#components.access.checkNotAttached()
    const { engine, writer, time, tree } = this.#components
    this.#checkReadable()
    writer.drainSync()
    const bounds = boundsOf(range, this.#encodings.keyEncoding)
    const some = { space: this.#space.id, ...bounds, nowMs: time.now(), entriesMax: limits.slicedOperations }
    const counted = countIn(engine, { ...some, withHeads: range.collections === true }, tiers.noWait)
    if (counted !== diskNeeded && counted.entries <= some.entriesMax) return counted.entries
    const { first, last } = this.storedSpan(range)
    return Math.max(limits.slicedOperations, estimateEntries(tree, first, last))
  }

  async first<Found>(options: AnyOptions, reverse: boolean, opened: Opened): Promise<Found | undefined> {
    const iterator = this.#entriesOf({ ...options, reverse, limit: 1 }, encodingsOf(options, this.#encodings), opened)
    try {
      return (await iterator.next()) as Found | undefined
    } finally {
      await iterator.close()
    }
  }

  iterate<ItsKey, ItsValue, Item>(options: AnyOptions, shape: Shape, opened: Opened): Iterator<ItsKey, ItsValue, Item> {
    const entries = this.#entriesOf<Item>(options, encodingsOf(options, this.#encodings), opened, shape)
    const items = new Iterator<ItsKey, ItsValue, Item>(entries)
    if (entries.pin !== undefined) entries.pin.holder = items
    return items
  }

  #entriesOf<Item = [unknown, unknown]>(
    options: AnyOptions,
    encodings: Encodings,
    opened: Opened,
    shape: Shape = 'entry'
  ): EntryIterator<Item> {
    const components = this.#components
    const { turn, slabs, writer, tree, pins, fileGc, time } = components
    this.#checkReadable()
    const { snapshot } = options
    snapshot?.check()
    if (snapshot === undefined)
      components.order.beforeIterator(this.#space, () => boundsOf(options, encodings.keyEncoding))
    const at = snapshot ?? components.now()
    // The view of a snapshot's own engine never changes.
    const own = snapshot?.engine
    const iterator = new EntryIterator<Item>(
      {
        engine: own ?? components.engine,
        space: this.#space.id,
        keyEncoding: encodings.keyEncoding,
        valueEncoding: encodings.valueEncoding,
        clock: time.local,
        view: own === undefined ? () => components.access.viewNumber : () => 0,
        turn,
        slabs,
        drain: () => writer.drain(),
        drainSync: () => writer.drainSync(),
        onClose: ({ pin }) => {
          if (pin !== undefined) pins.delete(pin)
          if (tree.obsolete.size > 0) timers.nextTurn(() => void fileGc.collect())
        }
      },
      options,
      at,
      shape
    )
    if (snapshot?.kept !== undefined) iterator.keep(snapshot.kept)
    iterator.pin = pins.add('iterator', at, iterator, opened)
    return iterator
  }

  scan({ start, end }: Bounds, reverse: boolean, snapshot?: Snapshot, withHeads = false): EntryIterator {
    const range = { ...(start === null ? {} : { gte: start }), ...(end === null ? {} : { lt: end }) }
    const options = { ...range, reverse, heads: withHeads ? 'included' : undefined } as const
    return this.#entriesOf(snapshot === undefined ? options : { ...options, snapshot }, asBuffers, this.scan)
  }

  /** Unless it `waits` for the disk, it estimates more roughly where an index is not in memory. */
  approximateSize(range: RangeOptions<unknown>, waits: boolean): number {
    this.#components.access.checkNotAttached()
    this.#checkReadable()
    const { tree } = this.#components
    const { first, last } = this.storedSpan(range)
    const bytesIn = (files: readonly TableFile[]): number =>
      files.reduce((sum, { number }) => {
        const { handle } = tree.table(number)
        return sum + native.tableOffset(handle, last, waits) - native.tableOffset(handle, first, waits)
      }, 0)
    const cut: TableFile[] = []
    const others: TableFile[] = []
    for (const file of tree.openFiles()) {
      const isInside = (key: Buffer): boolean => file.keyFirst.compare(key) < 0 && key.compare(file.keyLast) <= 0
      if (isValueFile(file) && (isInside(first) || isInside(last))) cut.push(file)
      else others.push(file)
    }
    const step = Math.ceil(cut.length / sampledFilesMax)
    const sample = cut.filter((_, at) => at % step === step >>> 1)
    const bytes = bytesIn(others) + Math.round(bytesIn(sample) * (bytesOf(cut) / Math.max(1, bytesOf(sample))))
    return Math.max(0, bytes)
  }

  countsInTables(): { entries: number; expiring: number } {
    const { tree } = this.#components
    const { first, last } = this.storedSpan({})
    const counts = { entries: 0, expiring: 0 }
    for (const { number, fileBytes, entries, tombstones, expiring } of tree.openTables()) {
      const { handle } = tree.table(number)
      const share = Math.max(0, native.tableOffset(handle, last) - native.tableOffset(handle, first)) / fileBytes
      counts.entries += share * (entries - tombstones)
      counts.expiring += share * expiring
    }
    return counts
  }

  /** The range as keys of tables, which begin with the id of the space. */
  storedSpan(range: RangeOptions<unknown>): { first: Buffer; last: Buffer } {
    const { start, end } = boundsOf(range, this.#encodings.keyEncoding)
    const last = storedKey(this.#space.id, end ?? noBytes)
    return { first: storedKey(this.#space.id, start ?? noBytes), last: end === null ? spaceEnd(last) : last }
  }
}

type AnyOptions = IteratorOptions<unknown, KeyEncoding, ValueEncoding>
/** The public method that was called. The recorded stack begins with its caller. */
type Opened = (...options: never[]) => unknown

const asBuffers: Encodings = { keyEncoding: keyEncodingOf('buffer'), valueEncoding: valueEncodingOf('buffer') }
