// PAGE from to [REV] [KEYS [TALLY] | TIMES | RDB] [COLLECTIONS] [PIN | PINNED] [COUNT n] [BYTES n]: one page of the entries from `from`
// (inclusive) to `to` (exclusive). An empty `to` is the end of all keys, and REV starts there.
//
// The reply begins with 1 if there may be more entries, else 0. Then come keys and values; with KEYS only the keys;
// with TIMES each key has its value and its expiry time in milliseconds since 1970 (-1: it does not expire).
// TALLY replaces the keys by their number and the last of them, which is nil unless there may be more.
//
// Only with COLLECTIONS it includes hashes, lists, sets, sorted sets and streams. In the place of its key, a collection has
// the list key, type, size, and its value is nil. With TIMES, the value of a packed one is the list of its elements, and the
// list of a stream ends with the number of its elements, which are more than its entries.
// ELEMENTS key cursor returns the next cursor and some elements of any collection in the snapshot of the connection.
//
// RDB is like TIMES, but both commands return a collection in the format of Redis instead of its elements. They then read
// the selected database also from a snapshot that was taken in another one, so an export of all databases shows one moment.
// ELEMENTS adds 1 to its reply once the `Framing` matters, else 0, and NEWRDB asks for the new one.
//
// TIMES and RDB refuse a hash in which fields expire, unless FIELDTIMES says that the client keeps their times. Its list
// then ends with the number of its elements and a time before which none expires. Its elements are never encoded, and
// each has its time as a third item, also in ELEMENTS with FIELDTIMES. With FORMAT the reply is only a number: 4 if
// fields may expire, and otherwise 3.
//
// Pages are small whatever the size of the range. A client continues from the last key of the previous page. With PIN,
// the connection keeps the snapshot of this page, and pages with PINNED read the same one. Other pages show the moment
// at which they are read. A shard shows the slots that it owned at that moment. WITHSLOTS adds them as the last item;
// without it or PINNED, a shard that lacks some slots refuses.

import { features, type Pair, type Steps } from '../../../../lib/internal/base.ts'
import {
  type AnyElement,
  collectionOf,
  earliestExpiryOf,
  fetched,
  type HashField,
  isPaged,
  itemsOf,
  portionedCountOf,
  portionOf
} from '../../../../lib/internal/collections.ts'
import { type Arguments, argument, oneKey, wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  doubleReply,
  errorReply,
  integerReply,
  missing,
  type Reply,
  textValue,
  valueOrMissing,
  valueReply
} from '../../../base/protocol/reply.ts'
import { redisNameOf } from '../../../base/protocol/type-names.ts'
import { Encoding, type FieldConversion } from '../../../base/rdb/write-value.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { KeptSnapshot } from '../../services/kept-snapshot.ts'
import { PinnedDatabase } from '../../store/reading.ts'
import type { SnapshotStore } from '../../store/snapshot-collections.ts'
import type { PageLimits, StoredDatabases } from '../../store/store.ts'
import { conversionOf, trueTime } from '../../store/true-times.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { wrongType } from '../base/keyspace.ts'
import { smallNumberOf, wholeNumberOf } from '../base/number.ts'
import { invalidCursor } from '../base/scan-options.ts'
import { checkAllSlots, lacksSlots, onlyWith, pastFence, redirectTo, slotsReply } from '../base/slots.ts'
import { rangeOf } from './range.ts'

const entriesMax = 1_000
const bytesMax = 256 * 2 ** 10

const needsFieldTimes = errorReply('a hash has fields that expire: export it with a later varve, or add FIELDTIMES')

interface Options extends PageLimits {
  readonly reverse: boolean
  readonly values: boolean
  readonly times: boolean
  readonly collections: boolean
  readonly isEncoded: boolean
  readonly withSlots: boolean
  readonly fieldTimes: boolean
  readonly isFormat: boolean
  readonly isTally: boolean
  /** Whether the page takes a snapshot for the connection, reads that of the connection, or has its own. */
  readonly snapshot: 'taken' | 'kept' | 'own'
}

const formatOf = ({ hasExpiringFields }: StoredDatabases): number =>
  (hasExpiringFields ? features.fieldExpiry : features.collections).format

export const page: Command = {
  name: 'PAGE',
  arity: -3,
  flags: ['read', 'alone'],
  rangesIn: (args) => [rangeOf(argument(args, 0), argument(args, 1))],
  group: 'varve',
  summary: 'Some entries of a range, in order, and whether there may be more.',
  usage:
    'from to [REV] [KEYS [TALLY] | TIMES | RDB] [COLLECTIONS] [PIN | PINNED] [COUNT entries] [BYTES bytes] [WITHSLOTS] [FIELDTIMES] [FORMAT]',
  serve: (caller, args) => {
    const options = optionsOf(args)
    if ('kind' in options) return options
    if (options.isFormat) return integerReply(formatOf(caller.server.store.databases))
    const { reverse, values, collections, snapshot } = options
    const range = { ...rangeOf(argument(args, 0), argument(args, 1)), reverse, values, collections }
    const database = options.isEncoded ? caller.database : undefined
    const read = async (pinned: PinnedDatabase): Promise<Reply> => {
      const counted = options.isTally ? await pinned.countBelow(range, options.entriesMax) : undefined
      const entries = counted === undefined ? await pinned.page(range, options, database) : []
      const ownership = await pinned.ownership()
      // An export has to be possible while the target of a fenced move is down.
      if (snapshot === 'own' || ownership?.isFenced !== true) checkAllSlots(ownership)
      if (snapshot !== 'kept' && !options.withSlots && lacksSlots(ownership)) return onlyWith('WITHSLOTS')
      const items = options.isTally
        ? tallyItems(entries, counted, options)
        : await pinned.run((store) => pageItems(store, entries, options), database)
      if (items === undefined) return needsFieldTimes
      return arrayReply(options.withSlots ? [...items, slotsReply(ownership)] : items)
    }
    return pastFence(caller, () => withSnapshot(caller, snapshot, read))
  }
}

export const elements: Command = {
  name: 'ELEMENTS',
  arity: -3,
  flags: ['read', 'alone'],
  keys: oneKey,
  group: 'varve',
  summary: 'The next cursor and some elements of a collection, in the snapshot that PAGE has taken with PIN.',
  usage: 'key cursor [RDB | NEWRDB | FIELDTIMES]',
  serve: (caller, args) => {
    const key = argument(args, 0)
    const from = smallNumberOf(argument(args, 1)) ?? -1
    if (from < 0) return invalidCursor
    const form = args[2] && wordOf(args[2])
    if (args.length > 3 || (form !== undefined && !['RDB', 'NEWRDB', 'FIELDTIMES'].includes(form))) return syntaxError
    if (form === 'RDB' || form === 'NEWRDB') {
      const place = { database: caller.database, key: Buffer.from(key), cursor: from }
      return withKey(caller, key, (pinned) => encodedPortion(pinned, place, form === 'NEWRDB'))
    }
    function* read(store: SnapshotStore): Steps<Reply> {
      const entry = yield* fetched(store, () => store.getAny(key))
      const collection = yield* fetched(store, () => collectionOf(store, key, entry))
      if (collection === undefined) return entry === undefined ? missing : wrongType
      const { elements, cursor } = yield* portionOf(collection, from)
      const hasTimes = form === 'FIELDTIMES' && collection.type === 'hash'
      return arrayReply([integerReply(cursor), elementsReply(elements, hasTimes, yield* conversionOf(collection))])
    }
    return withKey(caller, key, (pinned) => pinned.run(read))
  }
}

interface Place {
  readonly database: number
  readonly key: Buffer
  readonly cursor: number
}

/** The encoding that each snapshot has begun. It cannot be resumed from a cursor alone, so only the last one is valid. */
const unfinished = new WeakMap<PinnedDatabase, Place & { readonly encoding: Encoding }>()

function encodedPortion(
  pinned: PinnedDatabase,
  { database, key, cursor: from }: Place,
  isNew: boolean
): Promise<Reply> {
  const last = unfinished.get(pinned)
  unfinished.delete(pinned)
  function* read(store: SnapshotStore): Steps<Reply> {
    let encoding: Encoding
    if (from === 0) {
      const entry = yield* fetched(store, () => store.getAny(key))
      const collection = yield* fetched(store, () => collectionOf(store, key, entry))
      if (collection === undefined) return entry === undefined ? missing : wrongType
      encoding = new Encoding(collection, { isNew, matters: false }, yield* conversionOf(collection))
    } else if (last?.cursor === from && last.database === database && last.key.equals(key)) encoding = last.encoding
    else return invalidCursor
    const chunks = yield* encoding.next()
    const cursor = encoding.isDone ? 0 : from + 1
    if (cursor > 0) unfinished.set(pinned, { database, key, encoding, cursor })
    return arrayReply([integerReply(cursor), chunksReply(chunks), integerReply(Number(encoding.framing.matters))])
  }
  return pinned.run(read, database)
}

const chunksReply = (chunks: readonly Uint8Array[]): Reply => arrayReply(chunks.map((chunk) => valueReply(chunk)))

const timedField = ({ 0: name, 1: value, expiresAt = -1 }: HashField): Reply[] => [
  valueReply(name),
  valueReply(value),
  integerReply(expiresAt)
]

const elementsReply = (all: readonly AnyElement[], hasTimes: boolean, conversion: FieldConversion | undefined): Reply =>
  arrayReply(
    hasTimes
      ? (all as readonly HashField[]).flatMap((field) => timedField(conversion?.convert(field) ?? field))
      : all.flatMap(itemsOf).map((item) => (typeof item === 'number' ? doubleReply(item) : valueReply(item)))
  )

function withKey(caller: Caller, key: Buffer, read: (pinned: PinnedDatabase) => Promise<Reply>): Promise<Reply> {
  return withSnapshot(caller, 'kept', async (pinned) => {
    const ownership = await pinned.ownership()
    return ownership?.owns(slotOf(key)) === false ? redirectTo(slotOf(key), caller, ownership) : read(pinned)
  })
}

async function withSnapshot(
  caller: Caller,
  snapshot: Options['snapshot'],
  read: (pinned: PinnedDatabase) => Promise<Reply>
): Promise<Reply> {
  const pin = () => new PinnedDatabase(caller.reads, caller.database, 'owned')
  if (snapshot === 'own') {
    const pinned = pin()
    try {
      return await read(pinned)
    } finally {
      await pinned.close()
    }
  }
  caller.keptSnapshot ??= new KeptSnapshot()
  const kept = caller.keptSnapshot
  if (snapshot === 'taken') await kept.take(pin)
  const reply = await kept.read(caller.server.monotonicMs, read)
  // The connection may have ended while the snapshot was taken.
  if (caller.link.isGone) await kept.close()
  return reply ?? errorReply('this connection has no snapshot: begin again with PIN')
}

const isFull = (entries: readonly Pair[], bytes: number, limits: PageLimits): boolean =>
  entries.length >= limits.entriesMax || (entries.length > 0 && bytes >= limits.bytesMax)

/** `counted`: the number of keys in the whole range, if that is known without reading them. */
function tallyItems(entries: readonly Pair[], counted: number | undefined, limits: PageLimits): Reply[] {
  const bytes = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
  const last = isFull(entries, bytes, limits) ? entries.at(-1)?.[0] : undefined
  return [integerReply(last === undefined ? 0 : 1), integerReply(counted ?? entries.length), valueOrMissing(last)]
}

/** Undefined if the client would lose the expiry of a field. */
function* pageItems(store: SnapshotStore, entries: readonly Pair[], options: Options): Steps<Reply[] | undefined> {
  const { values, times, isEncoded, ...limits } = options
  const items: Reply[] = []
  let bytes = 0
  for (const { 0: key, 1: stored, isTyped } of entries) {
    // The page has counted only the heads of paged strings.
    if (bytes >= limits.bytesMax) break
    const entry =
      times || isTyped ? yield* fetched(store, () => (values ? store.get(key) : store.getAny(key))) : undefined
    const value = isPaged({ value: stored, isTyped }) ? (entry?.value ?? stored) : stored
    const collection = isTyped && (yield* fetched(store, () => collectionOf(store, key, entry)))
    if (collection === undefined) {
      items.push(valueReply(key))
      if (values) items.push(valueOrMissing(times ? entry?.value : value))
    } else {
      const { type, size, id } = collection
      const counts =
        times && type === 'stream' ? [size, yield* fetched(store, () => portionedCountOf(collection))] : [size]
      const conversion = times ? yield* conversionOf(collection) : undefined
      const earliestMs = times ? (conversion?.earliestMs ?? earliestExpiryOf(collection)) : undefined
      const hasTimes = earliestMs !== undefined
      if (hasTimes && !options.fieldTimes) return undefined
      if (hasTimes) counts.push(size, earliestMs)
      items.push(arrayReply([valueReply(key), textValue(redisNameOf(type)), ...counts.map(integerReply)]))
      if (isEncoded && !hasTimes && id === undefined) items.push(chunksReply(yield* new Encoding(collection).next()))
      else if (times && id === undefined)
        items.push(elementsReply((yield* portionOf(collection, 0)).elements, hasTimes, conversion))
      else if (values) items.push(missing)
      store.spend(id === undefined ? size : 1)
    }
    const { expiresAt = -1 } = collection ?? entry ?? {}
    if (times) items.push(integerReply(yield* fetched(store, () => trueTime(store, expiresAt, 'key'))))
    bytes += key.length + (values ? value.length : 0)
    if (entry !== undefined) store.spend(1)
    if (store.isSliceOver) yield
  }
  return [integerReply(isFull(entries, bytes, limits) ? 1 : 0), ...items]
}

function optionsOf(args: Arguments): Options | Reply {
  let reverse = false
  let values = true
  let times = false
  let collections = false
  let isEncoded = false
  let withSlots = false
  let fieldTimes = false
  let isFormat = false
  let isTally = false
  let snapshot: Options['snapshot'] = 'own'
  const limits = { entriesMax, bytesMax }
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'REV') reverse = true
    else if (option === 'KEYS' && !times) values = false
    else if (option === 'TALLY' && !values) isTally = true
    else if (option === 'TIMES' && values) times = true
    else if (option === 'RDB' && values) isEncoded = times = true
    else if (option === 'COLLECTIONS') collections = true
    else if (option === 'WITHSLOTS') withSlots = true
    else if (option === 'FIELDTIMES') fieldTimes = true
    else if (option === 'FORMAT') isFormat = true
    else if (option === 'PIN') snapshot = 'taken'
    else if (option === 'PINNED') snapshot = 'kept'
    else if ((option === 'COUNT' || option === 'BYTES') && !reader.isAtEnd) {
      const number = wholeNumberOf(reader.bytes())
      if (number === undefined || number < 1n) return errorReply(`${option} takes a whole number above 0`)
      const limit = option === 'COUNT' ? 'entriesMax' : 'bytesMax'
      limits[limit] = number < limits[limit] ? Number(number) : limits[limit]
    } else return syntaxError
  }
  return {
    reverse,
    values,
    times,
    collections,
    isEncoded,
    withSlots,
    fieldTimes,
    isFormat,
    isTally,
    snapshot,
    ...limits
  }
}
