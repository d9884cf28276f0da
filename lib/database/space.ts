import { checkArguments, checkFurther, checkQuery, rejectionOf } from '../base/arguments.ts'
import { invalid, VarveError } from '../base/errors.ts'
import { withInherited } from '../base/known-options.ts'
import type { Spans } from '../base/spans.ts'
import { describeType, encodeKey } from '../bytes/codec.ts'
import {
  type carried,
  type Encodings,
  encodingsOf,
  type KeyEncoding,
  type KeyOf,
  type ValueEncoding,
  type ValueOf
} from '../bytes/encodings.ts'
import type { Input, RangeKey } from '../bytes/input.ts'
import { ChangeFeed, type ChangesOptions } from '../changes/feed.ts'
import { spaceBackend } from '../collections/calls/backends.ts'
import { Collections } from '../collections/calls/collections.ts'
import { keyExpiryOf } from '../collections/structures/field-expiry/trailer.ts'
import type { Components } from '../components/components.ts'
import { everySpace } from '../engine/compaction/manual.ts'
import type { Bounds, RangeOptions } from '../engine/read/bounds.ts'
import type { StoredEntry } from '../engine/read/entry.ts'
import type { Iterator } from '../engine/read/items.ts'
import type { CollectionsOption, EntryIterator, IteratorOptions } from '../engine/read/iterator.ts'
import type { RespOutput } from '../engine/read/reader.ts'
import type { Snapshot } from '../engine/read/snapshot.ts'
import { never } from '../engine/write/expiry.ts'
import type { AnyOperation, CheckedOperations } from '../engine/write/operations.ts'
import { defaultSpaceId } from '../engine/write/spaces/space-records.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { Access } from '../engine/write/transactions/access.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import { countMatches, explainQuery, hasConditions, queryEntries, queryPage } from '../indexes/local/queries.ts'
import type { Scope } from '../indexes/local/reader.ts'
import { Index } from '../indexes/local/secondary-index.ts'
import { Definition, type KeysOf } from '../indexes/model/definition.ts'
import type { DeclaredIndexes, IndexDeclarations } from '../indexes/model/inferred-types.ts'
import type {
  AnyIndexes,
  Explanation,
  IndexFields,
  IndexKeys,
  IndexOptions,
  Nearest,
  Neighbour,
  NeighbourPage,
  QueryPage
} from '../indexes/model/types.ts'
import type { AnyQuery } from '../indexes/query/options.ts'
import { EntryLoad } from './load.ts'
import { ofSpace, withoutPaging } from './parameters.ts'
import { PointReads, toEntry } from './point-reads.ts'
import { RangeReads } from './range-reads.ts'
import { loadSpace } from './space-copy.ts'
import type {
  ClearOptions,
  Condition,
  CountIn,
  Decided,
  Entry,
  FirstOptions,
  LoadEntries,
  LoadOptions,
  PutOptions,
  QueryIn,
  ReadIntoOptions,
  ReadOptions,
  WriteOptions
} from './space-options.ts'
import { SpaceWrites } from './space-writes.ts'

/** A space or database, whatever its encodings and indexes are. */
interface AnySpace {
  readonly [carried]: readonly [unknown, unknown]
  readonly name: string
}

/**
 * One key space, returned by `db.space(name)`. The database itself is its default space. `Indexes` has the type of the
 * keys for each name of an index.
 */
export class Space<Key = string, Value = string, Indexes = AnyIndexes> extends Collections<Key, Value> {
  declare readonly [carried]: readonly [Key, Value]
  readonly #components: Components
  readonly #space: KnownSpace
  readonly #encodings: Encodings
  readonly #points: PointReads
  readonly #ranges: RangeReads
  readonly #writes: SpaceWrites

  /** @internal */
  constructor(components: Components, space: KnownSpace, encodings: Encodings) {
    super(encodings, () => spaceBackend(components, space))
    this.#components = components
    this.#space = space
    this.#encodings = encodings
    this.#points = new PointReads(components, space, encodings)
    this.#ranges = new RangeReads(components, space, encodings)
    this.#writes = new SpaceWrites(components, space, encodings, { points: this.#points, writesOf: Space.#writesOf })
  }

  static #writesOf(space: unknown): SpaceWrites | undefined {
    return space instanceof Space ? space.#writes : undefined
  }

  /** @internal */
  protected get components(): Components {
    return this.#components
  }

  /** @internal */
  protected get knownSpace(): KnownSpace {
    return this.#space
  }

  /** @internal */
  protected get encodings(): Encodings {
    return this.#encodings
  }

  /** The name of the space; '' for the default space. */
  get name(): string {
    return this.#space.name
  }

  /** Resolves to the value, or to undefined if the key is missing. A read thread is used only if the disk is needed. */
  get<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: ReadOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<ValueOf<AskedValue, Value> | undefined> {
    if (options === undefined && further.length === 0) return this.#points.get(key, options)
    return rejectionOf(ofSpace.get, options, ...further) ?? this.#points.get(key, options)
  }

  /** Returns the value, or undefined if the key is missing. Blocks the event loop if the disk is needed. */
  getSync<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: ReadOptions<AskedKey, AskedValue>,
    ...further: []
  ): ValueOf<AskedValue, Value> | undefined {
    if (options !== undefined || further.length > 0) checkArguments(ofSpace.get, options, ...further)
    return this.#points.getSync(key, options)
  }

  /**
   * Copies the stored bytes of the value to the start of `target`, which saves the allocation of a Buffer. Resolves to
   * their number, or to undefined if the key is missing. If they do not fit, it rejects with VARVE_TOO_LARGE, whose
   * `valueBytes` is their number, and leaves the target unchanged. Do not use the target until the call has resolved.
   *
   * The copy into a SharedArrayBuffer is not atomic, and a transferred target gives VARVE_INVALID_ARGUMENT. No allocation
   * is saved for a paged bitmap, or if the call needs the disk or an uncached value of over 512 KiB.
   *
   * @example
   * const target = Buffer.alloc(65_536)
   * const size = await db.getInto('page', target)
   * if (size !== undefined) console.log(target.subarray(0, size))
   */
  getInto<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    target: Uint8Array,
    options?: ReadIntoOptions<AskedKey>
  ): Promise<number | undefined> {
    return (
      (options !== undefined && rejectionOf(ofSpace.getInto, options)) || this.#points.getInto(key, target, options)
    )
  }

  /** The same as `getInto`, but returns the result. Blocks the event loop if the disk is needed. */
  getIntoSync<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    target: Uint8Array,
    options?: ReadIntoOptions<AskedKey>
  ): number | undefined {
    if (options !== undefined) checkArguments(ofSpace.getInto, options)
    return this.#points.getIntoSync(key, target, options)
  }

  /**
   * Resolves to the values in the order of the keys, with undefined for each missing key. Up to 1 000 keys are read at
   * the state of the call; more need a snapshot for that. They are read in slices, between which the event loop
   * continues. You may change the array after the call, but not keys that are objects until the call has resolved.
   */
  getMany<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    keys: readonly Input<KeyOf<AskedKey, Key>>[],
    options?: ReadOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<(ValueOf<AskedValue, Value> | undefined)[]> {
    if (options === undefined && further.length === 0) return this.#points.getMany(keys, options)
    return rejectionOf(ofSpace.get, options, ...further) ?? this.#points.getMany(keys, options)
  }

  /** Resolves to whether the key exists. */
  has<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: ReadOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    if (options === undefined && further.length === 0) return this.#points.has(key, options)
    return rejectionOf(ofSpace.get, options, ...further) ?? this.#points.has(key, options)
  }

  /** Resolves to an array that tells for each key whether it exists. */
  hasMany<AskedKey extends KeyEncoding = KeyEncoding>(
    keys: readonly Input<KeyOf<AskedKey, Key>>[],
    options?: ReadOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean[]> {
    if (options === undefined && further.length === 0) return this.#points.hasMany(keys, options)
    return rejectionOf(ofSpace.get, options, ...further) ?? this.#points.hasMany(keys, options)
  }

  /** Resolves to the value with its sequence and expiry, or to undefined if the key is missing. */
  async getEntry<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: ReadOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<Entry<ValueOf<AskedValue, Value>> | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofSpace.get, options, ...further)
    const { keyEncoding, valueEncoding } = encodingsOf(options, this.encodings)
    const keyed = encodeKey(keyEncoding, key)
    this.#points.noteUse(keyed)
    const entry = await this.#points.storedEntry(keyed, options?.snapshot, true)
    return entry && toEntry<ValueOf<AskedValue, Value>>(keyed, entry, valueEncoding)
  }

  /**
   * Resolves to the milliseconds until the entry expires: Infinity if it does not expire, undefined if the key is
   * missing.
   */
  async ttl<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: ReadOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<number | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofSpace.get, options, ...further)
    const { keyEncoding } = encodingsOf(options, this.encodings)
    const entry = await this.#points.storedEntry(encodeKey(keyEncoding, key), options?.snapshot, 'head')
    if (entry === undefined) return undefined
    const expiresAt = keyExpiryOf(entry) ?? never
    return expiresAt === never ? Number.POSITIVE_INFINITY : expiresAt - this.components.time.now()
  }

  /** @internal */
  getRespEncoded(keys: Spans, respOutput: RespOutput): number | undefined {
    return this.#points.getRespEncoded(keys, respOutput)
  }

  /** @internal */
  storedEntry(
    key: string | Uint8Array,
    snapshot: Snapshot | undefined,
    wantsValue: boolean
  ): Promise<StoredEntry | undefined> {
    return this.#points.storedEntry(key, snapshot, wantsValue)
  }

  /**
   * Iterates over the entries of a range in key order. The iterator returns the entries as they were at the call, or in
   * the given snapshot. Later writes do not change its results.
   */
  iterator<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: IteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): Iterator<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>, [KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>]> {
    checkArguments(ofSpace.iterator, options, ...further)
    return this.#ranges.iterate(options, 'entry', this.iterator)
  }

  /** Iterates over the keys of a range. */
  keys<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: IteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> & CollectionsOption = {},
    ...further: []
  ): Iterator<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>, KeyOf<AskedKey, Key>> {
    checkArguments(ofSpace.keys, options, ...further)
    return this.#ranges.iterate(without(options, 'values'), 'key', this.keys)
  }

  /** Iterates over the values of a range. */
  values<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: IteratorOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): Iterator<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>, ValueOf<AskedValue, Value>> {
    checkArguments(ofSpace.values, options, ...further)
    return this.#ranges.iterate(without(options, 'keys'), 'value', this.values)
  }

  /** Resolves to the first entry of the range, or to undefined if the range is empty. */
  first<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: FirstOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): Promise<[KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>] | undefined> {
    checkArguments(ofSpace.first, options, ...further)
    return this.#ranges.first(withInherited(options), false, this.first)
  }

  /** Resolves to the last entry of the range, or to undefined if the range is empty. */
  last<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: FirstOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue> = {},
    ...further: []
  ): Promise<[KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>] | undefined> {
    checkArguments(ofSpace.last, options, ...further)
    return this.#ranges.first(withInherited(options), true, this.last)
  }

  /**
   * Resolves to the number of entries in the range that meet the conditions of a query, if there are any. Without
   * conditions this reads all of them; `estimateCount` is faster.
   */
  async count<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options: CountIn<Key, Value, Indexes, AskedKey, AskedValue> = {},
    ...further: []
  ): Promise<number> {
    const query = options as AnyQuery
    if (!hasConditions(query)) {
      checkArguments(ofSpace.count, withoutPaging(options), ...further)
      return this.#ranges.count(options)
    }
    checkQuery('count', query, further)
    return countMatches(this.scope, query)
  }

  /**
   * Returns the approximate number of entries in the range. Up to 1 000 entries are counted exactly, unless that needs
   * the disk. Larger numbers are estimated from the sizes of the tables.
   */
  estimateCount(range: RangeOptions<RangeKey<Key>> & CollectionsOption = {}, ...further: []): number {
    checkArguments(ofSpace.estimateCount, range, ...further)
    return this.#ranges.estimateCount(range)
  }

  /**
   * Returns the approximate number of bytes that the entries of the range take in table files. It may read
   * parts of their indexes from the disk. Of more than 64 value files it measures a sample.
   */
  approximateSize(range: RangeOptions<RangeKey<Key>> = {}, ...further: []): number {
    checkArguments(ofSpace.approximateSize, range, ...further)
    return this.#ranges.approximateSize(range, true)
  }

  /** `approximateSize` of the whole space, without waiting for the disk. @internal */
  bytesInTables(): number {
    return this.#ranges.approximateSize({}, false)
  }

  /** Estimates how many entries of this space are in tables, and how many of them expire. @internal */
  countsInTables(): { entries: number; expiring: number } {
    return this.#ranges.countsInTables()
  }

  /** Iterates over keys and values as Buffers. @internal */
  scan(bounds: Bounds, reverse: boolean, snapshot?: Snapshot, withHeads = false): EntryIterator {
    return this.#ranges.scan(bounds, reverse, snapshot, withHeads)
  }

  /** Iterates over all entries of a snapshot and marks the heads of collections, without filling the cache. @internal */
  scanMarked(snapshot: Snapshot): Iterator<Key, Value, [Key, Value]> {
    return this.#ranges.iterate({ snapshot, fillCache: false, heads: 'marked' }, 'entry', this.scanMarked)
  }

  /** The reads that a transaction needs, at its snapshot. @internal */
  access(snapshot: Snapshot): Access {
    return {
      space: this.knownSpace,
      ...this.encodings,
      entry: (key) => this.#points.storedEntry(key, snapshot, true),
      scan: (bounds, reverse, withHeads) => this.scan(bounds, reverse, snapshot, withHeads)
    }
  }

  /**
   * Returns a feed of the changes of the space, in the order in which they were written. It yields a change when that
   * is on disk.
   *
   * @throws VarveError: VARVE_HISTORY_GONE
   * @example
   * for await (const change of db.changes({ prefix: 'user:' })) console.log(change.type, change.sequence)
   */
  changes<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    options?: ChangesOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey, AskedValue>
  ): ChangeFeed<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>
  changes(
    options: ChangesOptions<unknown, KeyEncoding, ValueEncoding> = {},
    ...further: []
  ): ChangeFeed<unknown, unknown> {
    checkFurther('changes', further)
    const { settings, recovered } = this.components
    this.#points.checkReadable()
    if (recovered.version.member !== undefined) {
      throw new VarveError(
        'VARVE_MEMBER',
        'A member of a cluster has no change feed: its log may hold uncommitted writes.'
      )
    }
    // A database that keeps writers out has nothing to wait for.
    const follows = !settings.readOnly || settings.attach ? 'by default' : settings.lock ? 'never' : 'if asked'
    return new ChangeFeed(
      { context: this.components, space: this.knownSpace, encodings: this.encodings, follows },
      options
    )
  }

  /** @internal */
  get scope(): Scope {
    this.#points.checkReadable()
    return { space: this, indexed: IndexedSpace.of(this.components, this.knownSpace), encodings: this.encodings }
  }

  /** Returns an index that is declared already, or a stored index by field. */
  index<Name extends keyof Indexes & string>(name: Name): Index<Key, Value, Indexes[Name]>
  /**
   * Declares a secondary index by a function or by fields. Every later write updates it in the same atomic batch, and
   * existing entries are added in the background.
   *
   * An index by field needs the valueEncoding 'json'. It is stored with the database, and every `open` maintains it.
   * Declare an index by function after each `open`, before the first write; otherwise it has to be built again, and a
   * unique one refuses puts. The function must be synchronous, and its result must depend only on its arguments.
   *
   * @example
   * const byEmail = users.index('email', 'email', { unique: true })
   * const byName = users.index('name', (user) => user.name.toLowerCase())
   * const ada = await byEmail.get('ada@example.com')
   */
  index(
    name: string,
    source: ((value: Value, key: Key) => IndexKeys) | IndexFields,
    options?: IndexOptions
  ): Index<Key, Value>
  index(name: string, ...declared: [source?: unknown, options?: IndexOptions | undefined]): Index<Key, Value, never> {
    if (this.components.recovered.version.member !== undefined) {
      const text = `A cluster does not maintain indexes. Declare the index '${name}' on a checkpoint of it.`
      throw new VarveError('VARVE_MEMBER', text)
    }
    const { scope } = this
    if (declared.length === 0) return new Index(scope, scope.indexed.named(name))
    const [source, options = {}, ...further] = declared
    checkFurther('index', further)
    return new Index(scope, scope.indexed.declare(Definition.declared(name, source as KeysOf, options, this.encodings)))
  }

  /**
   * Declares several indexes, and returns the space with a type that knows them. A query on it does not compile with
   * another name, or with a key of another type.
   *
   * @example
   * const users = db.space<string, User>('users', { valueEncoding: 'json' }).withIndexes({
   *   email: { on: 'email', unique: true },
   *   place: ['address.city', 'born'],
   *   name: (user) => user.name.toLowerCase()
   * })
   */
  withIndexes<const Declared extends IndexDeclarations<Key, Value>>(
    declarations: Declared
  ): Space<Key, Value, DeclaredIndexes<Value, Declared>> {
    if (typeof declarations !== 'object' || declarations === null || Array.isArray(declarations))
      throw invalid(`withIndexes takes an object with the names of the indexes, not ${describeType(declarations)}.`)
    for (const [name, declared] of Object.entries<unknown>(declarations)) {
      const hasOptions = typeof declared === 'object' && !Array.isArray(declared)
      const { on, ...options } = (hasOptions ? { ...declared } : { on: declared }) as { readonly on: IndexFields }
      this.index(name, on, options)
    }
    return this as unknown as Space<Key, Value, DeclaredIndexes<Value, Declared>>
  }

  /** The sorted names of the stored indexes of the space, whether they are declared or not. */
  indexes(): string[] {
    return this.scope.indexed.names()
  }

  /** Removes an index in one small write, and cancels its build. Does nothing if there is no such index. */
  async dropIndex(name: string, ...further: []): Promise<void> {
    checkArguments(ofSpace.dropIndex, ...further)
    await this.scope.indexed.drop(name)
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  query<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue> & { readonly nearest: Nearest }
  ): Promise<Neighbour<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>[]>
  /**
   * Resolves to the entries `[key, value]` that meet all conditions. It chooses the index through which they are read.
   *
   * @example
   * await users.query({ where: { country: { in: ['NO', 'SE'] }, born: { gte: 1900 } }, orderBy: 'born', limit: 10 })
   */
  query<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue>
  ): Promise<[KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>][]>
  async query(query: object, ...further: []): Promise<unknown> {
    checkQuery('query', query, further)
    return await queryEntries(this.scope, query as AnyQuery)
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  page<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue> & { readonly nearest: Nearest }
  ): Promise<NeighbourPage<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>>
  /**
   * Resolves to the first `limit` entries of a query (default 100), a cursor for the following ones, and one for those
   * before them.
   *
   * @example
   * const first = await users.page({ orderBy: 'born', limit: 20 })
   * if (first.cursor !== undefined) await users.page({ orderBy: 'born', limit: 20, cursor: first.cursor })
   */
  page<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue>
  ): Promise<QueryPage<KeyOf<AskedKey, Key>, ValueOf<AskedValue, Value>>>
  async page(query: object, ...further: []): Promise<unknown> {
    checkQuery('page', query, further)
    return await queryPage(this.scope, query as AnyQuery)
  }

  /** Runs a query, and resolves to the plan that was chosen, the reason, and the cost. */
  async explain<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, AskedKey, AskedValue>,
    ...further: []
  ): Promise<Explanation> {
    checkQuery('explain', query, further)
    return explainQuery(this.scope, query as AnyQuery)
  }

  /**
   * Stores a value under a key. Resolves when the write has the durability that was chosen at `open`, or with
   * `sync: true` when it is on disk.
   */
  put<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    value: Input<ValueOf<AskedValue, Value>>,
    options?: PutOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<void> {
    return this.#writes.put(key, value, options, ...further)
  }

  /**
   * The same as `put`, but returns when the write has its durability. It blocks the event loop for earlier writes and for
   * the disk. Where it would have to wait for the event loop, it throws VARVE_WOULD_BLOCK and writes nothing.
   *
   * @example
   * process.on('exit', (code) => db.putSync('exit', String(code), { sync: true }))
   */
  putSync<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    value: Input<ValueOf<AskedValue, Value>>,
    options?: PutOptions<AskedKey, AskedValue>,
    ...further: []
  ): void {
    this.#writes.putSync(key, value, options, ...further)
  }

  /**
   * Stores keys and values that are spans of one buffer. Each put is a separate write.
   * @internal
   */
  putZeroCopy(puts: Spans, sync: boolean): Promise<void> {
    return this.#writes.putZeroCopy(puts, sync)
  }

  /** Removes a key. Does nothing if the key is missing. */
  del<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: WriteOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<void> {
    return this.#writes.del(key, options, ...further)
  }

  /** The same as `del`, but synchronous like `putSync`. */
  delSync<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: WriteOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): void {
    this.#writes.delSync(key, options, ...further)
  }

  /**
   * Writes all operations atomically: they become visible together, and after a crash either all or none of them are
   * there. Each operation may name another space of the same database in `space`.
   */
  batch<Operations extends readonly AnyOperation[]>(
    operations: CheckedOperations<Operations, Key, Value>,
    options?: WriteOptions,
    ...further: []
  ): Promise<void> {
    return this.#writes.batch(operations, options, ...further)
  }

  /** The same as `batch`, but synchronous like `putSync`. */
  batchSync<Operations extends readonly AnyOperation[]>(
    operations: CheckedOperations<Operations, Key, Value>,
    options?: WriteOptions,
    ...further: []
  ): void {
    this.#writes.batchSync(operations, options, ...further)
  }

  /**
   * Stores any number of entries in any order, with bounded memory, and faster than batches. The last entry of a key
   * counts. Resolves to the number of given entries when they are on disk. It is not atomic: until then, and after a
   * failure, any part of them may be stored.
   *
   * Given another space, also of another database, it copies all keys as they are at the call: values, collections and
   * expiries. The only option is then `signal`.
   *
   * @example
   * await db.load(new Map([['ada', '1815'], ['alan', '1912']]))
   * await db.space('copy').load(db)
   */
  async load<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    entries: LoadEntries<Input<KeyOf<AskedKey, Key>>, Input<ValueOf<AskedValue, Value>>> | AnySpace,
    options: LoadOptions<AskedKey, AskedValue> = {},
    ...further: []
  ): Promise<number> {
    checkFurther('load', further)
    const { components, knownSpace: space } = this
    if (entries instanceof Space) {
      const from = { components: entries.components, space: entries.knownSpace, encodings: entries.encodings }
      return loadSpace(from, { components, space, encodings: this.encodings }, options)
    }
    return new EntryLoad(components, space, this.encodings, options).run(entries as Iterable<unknown>)
  }

  /**
   * Removes all keys of a range with one small write, however many keys there are. The range needs a bound or a
   * `prefix`, and refuses one that is undefined. An empty `prefix` matches every key.
   */
  deleteRange<AskedKey extends KeyEncoding = KeyEncoding>(
    range: RangeOptions<RangeKey<KeyOf<AskedKey, Key>>>,
    options?: WriteOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<void> {
    return this.#writes.deleteRange(range, options, further)
  }

  /**
   * Removes all keys of a range, or of the whole space if there are no bounds. With `limit` it removes only the first
   * keys of the range, or the last ones if `reverse` is set. A large number of them is removed in several writes.
   * A bound or a `limit` that is named but undefined is refused.
   */
  clear<AskedKey extends KeyEncoding = KeyEncoding>(
    options: ClearOptions<RangeKey<KeyOf<AskedKey, Key>>, AskedKey> = {},
    ...further: []
  ): Promise<void> {
    return this.#writes.clear(options, further)
  }

  /**
   * Stores the value if the condition holds. No other write happens between the check and the write. Resolves to
   * whether the condition held.
   */
  putIf<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    value: Input<ValueOf<AskedValue, Value>>,
    condition: Condition<Input<ValueOf<AskedValue, Value>>>,
    options?: PutOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<boolean> {
    return this.#writes.putIf(key, value, condition, options, ...further)
  }

  /**
   * Removes the key if the condition holds. No other write happens between the check and the write. Resolves to whether
   * the condition held.
   */
  delIf<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    condition: Condition<Input<ValueOf<AskedValue, Value>>>,
    options?: WriteOptions<AskedKey, AskedValue>,
    ...further: []
  ): Promise<boolean> {
    return this.#writes.delIf(key, condition, options, ...further)
  }

  /**
   * Adds `by` to the whole number at a key, and resolves to the sum. Concurrent calls do not overwrite each other. A
   * missing key counts as 0. `ttl` and `expiresAt` apply only then: an existing entry keeps its expiry.
   *
   * @example
   * const isAllowed = (await db.increment('requests:ada', 1, { ttl: 60_000 })) <= 100
   */
  increment<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    by = 1,
    options?: PutOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<number> {
    return this.#writes.increment(key, by, options, ...further)
  }

  /**
   * Stores what a function returns for the value of a key, and resolves to it. No other write happens in between. The entry
   * keeps its expiry, unless the options give one. The function gets undefined for a missing key. It must be synchronous, and
   * may run again. If it throws, nothing is written, and the call rejects with its error. Its own writes to the key are
   * refused.
   *
   * @example
   * await sessions.update(id, (session) => session && { ...session, seen: Date.now() })
   */
  update<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: Value | undefined) => Value,
    options?: PutOptions<AskedKey, never>
  ): Promise<Value>
  /** If the function returns undefined, nothing is written, and the call resolves to undefined. */
  update<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: Value | undefined) => Value | undefined,
    options?: PutOptions<AskedKey, never>
  ): Promise<Value | undefined>
  /** With a `valueEncoding` of its own. */
  update<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    change: (value: ValueOf<AskedValue, Value> | undefined) => ValueOf<AskedValue, Value> | undefined,
    options?: PutOptions<AskedKey, AskedValue>
  ): Promise<ValueOf<AskedValue, Value> | undefined>
  update(
    key: unknown,
    change: (value: never) => unknown,
    options?: PutOptions<KeyEncoding, ValueEncoding>,
    ...further: []
  ): Promise<unknown> {
    return this.#writes.update(key, change as (value: unknown) => unknown, options, ...further)
  }

  /** Changes the expiry of an entry, but not its value. Resolves to whether the entry exists. */
  touch<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options: PutOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    return this.#writes.touch(key, options, ...further)
  }

  /** Removes the expiry of an entry. Resolves to whether the entry exists. */
  persist<AskedKey extends KeyEncoding = KeyEncoding>(
    key: Input<KeyOf<AskedKey, Key>>,
    options?: WriteOptions<AskedKey, ValueEncoding>,
    ...further: []
  ): Promise<boolean> {
    return this.#writes.persist(key, options, ...further)
  }

  /**
   * Reads the entries of the given keys, and writes the operations that a function derives from them. No other write
   * happens in between. The function gets the entries in the order of the keys (undefined for a missing key) and the
   * time of the database in milliseconds since 1970. It must be synchronous. If it throws, nothing is written, and the
   * call rejects with its error. It is called once, except with `shared` or `attach`: there it runs again if another
   * process or thread has changed one of the entries meanwhile. If it writes to a given key itself and
   * returns an operation on that key, the call rejects, and only the function's own write is made.
   *
   * @example
   * const taken = await db.decide(['stock', 'sold'], ([stock, sold]) => {
   *   const left = Number(stock?.value ?? 0)
   *   if (left === 0) return { result: false }
   *   const operations = [
   *     { type: 'put' as const, key: 'stock', value: String(left - 1) },
   *     { type: 'put' as const, key: 'sold', value: String(Number(sold?.value ?? 0) + 1) }
   *   ]
   *   return { operations, result: true }
   * })
   */
  decide<Result>(
    keys: readonly Input<Key>[],
    decide: (entries: readonly (Entry<Value> | undefined)[], nowMs: number) => Decided<Key, Value, Result>,
    options?: WriteOptions,
    ...further: []
  ): Promise<Result> {
    return this.#writes.decide(keys, decide, options, ...further)
  }

  /** The id of the space in stored keys; undefined until its first write is complete. @internal */
  get storedId(): number | undefined {
    return this.knownSpace.state === 'stored' ? this.knownSpace.id : undefined
  }

  /** See `ConditionalWrites.delMany`. Returns undefined, and does nothing, if this thread writes the files. @internal */
  delAtOwner(keys: readonly Input<Key>[]): Promise<boolean[]> | undefined {
    return this.#writes.delAtOwner(keys)
  }

  /**
   * Merges all tables of the range into one sorted run, which takes the least space and is read fastest. This is
   * optional: the database also compacts its tables by itself. `db.compact()` without a range compacts all spaces,
   * collections and indexes, and leaves nothing that is expired, deleted or dropped unless a snapshot or the history needs it.
   */
  async compact(range?: RangeOptions<RangeKey<Key>>, ...further: []): Promise<void> {
    checkArguments(ofSpace.compact, range, ...further)
    this.components.checkOwner()
    checkNotDropped(this.knownSpace)
    await this.components.admin.flush()
    const isWhole = range === undefined && this.knownSpace.id === defaultSpaceId
    await this.components.admin.compact(
      isWhole ? everySpace : this.#ranges.storedSpan(range === undefined ? {} : range)
    )
  }
}

// After a spread, a further property makes V8 create a new hidden class on every call, which takes several microseconds.
function without<Options extends object>(options: Options, part: 'keys' | 'values'): Options {
  return Object.assign({}, withInherited(options), part === 'keys' ? { keys: false } : { values: false })
}
