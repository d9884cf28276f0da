// Client: the API of varve/client, with the calls of a database over the network.

import { AsyncResource } from 'node:async_hooks'
import {
  boundsIn,
  checkArguments,
  checkDeletedRange,
  checkFurther,
  checkNoneUpdating,
  checkNotUpdating,
  checkQuery,
  checkUpdater,
  runDecider,
  runningUpdates,
  runUpdater,
  withInherited
} from '../../lib/internal/base.ts'
import {
  type AnyIndexes,
  type BoundKey,
  type Coder,
  type Conditions,
  type DeclaredIndexes,
  type Explanation,
  Handle,
  Hash,
  type IndexFields,
  type IndexOptions,
  type KeyType,
  List,
  MemberSet,
  type Nearest,
  type Neighbour,
  type NeighbourPage,
  type QueryPage,
  SortedSet,
  Stream,
  type TypedHash
} from '../../lib/internal/client.ts'
import { deniesCommand } from '../base/protocol/not-executed.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import {
  appliedOf,
  bytesOrNone,
  type Entries,
  entriesOf,
  listOf,
  numberOf,
  type ServerStatus,
  statusOf
} from './answers.ts'
import type { CallOptions } from './call.ts'
import { type CallEncodings, type Encodings, encodingsOf, type KeyIn, ofClient, type ValueIn } from './call-options.ts'
import { ChangeFeed, type ChangesOptions } from './changes.ts'
import { type ClearOptions, clear } from './clear.ts'
import { ClientBackend, coderOf } from './collections.ts'
import { type DecideOptions, type Deciding, decide } from './decide.ts'
import {
  decodeKey,
  decodeValueAt,
  encodeKey,
  encodeValue,
  type Input,
  type KeyEncoding,
  type KeyOf,
  keyBytes,
  type ValueEncoding,
  type ValueOf
} from './encoding.ts'
import { ClientError, forStrings, invalid } from './errors.ts'
import { Catalog } from './indexes/catalog.ts'
import { countMatches, RemoteQuery } from './indexes/query.ts'
import { Index } from './indexes/remote-index.ts'
import type { AnyQuery, IndexDeclarations, QueryIn } from './indexes/types.ts'
import {
  type Condition,
  conditionOf,
  type EncodedOperation,
  type Expiry,
  type ExpiryOptions,
  expiryOf,
  type Operation,
  wordsOf,
  wordsOfBatch
} from './operations.ts'
import { type ClientOptions, type Settings, settingsOf } from './options.ts'
import { entriesIn, type PagedRange, type PageEntry, RangeCounts, rangeIterator } from './pages.ts'
import { type RangeIterator, type RangeOptions, rangeOf } from './ranges.ts'
import { Router } from './router.ts'
import { type Update, UpdateRounds } from './update-round.ts'
import { Updates } from './updates.ts'

/** An entry with its metadata. */
export interface Entry<Value> {
  readonly value: Value
  /** Sequence number of the write that created the entry. Every write of the key has a different one. */
  readonly sequence: number
  /** Only with shards. It grows when the key moves to another shard, and a sequence is valid only together with it. */
  readonly epoch?: number
  /** Expiry time in milliseconds since 1970; undefined if the entry does not expire. */
  readonly expiresAt: number | undefined
}

export interface WriteOptions extends CallOptions {
  /** Resolve only when the write is on disk, whatever the durability of the server. */
  readonly sync?: boolean | undefined
}

export interface PutOptions extends WriteOptions, ExpiryOptions {}

export interface IterationOptions<Key> extends RangeOptions<Key>, CallOptions {
  readonly reverse?: boolean | undefined
  /** Maximum number of entries. */
  readonly limit?: number | undefined
}

export interface KeysOptions<Key> extends IterationOptions<Key> {
  /** true: includes the keys that hold a collection. */
  readonly collections?: boolean | undefined
}

export type FirstOptions<Key> = Omit<IterationOptions<Key>, 'reverse' | 'limit'>

/** The result of a decision: the operations to write, if any, and the value that `decide` resolves with. */
export interface Decided<Key, Value, Result> {
  readonly operations?: readonly Operation<Key, Value>[] | undefined
  readonly result: Result
}

/** The type of the fields, members or values of a collection in an encoding; `Otherwise` if none is given. */
type In<Asked extends ValueEncoding, Otherwise> = [Asked] extends [never] ? Otherwise : ValueOf<Asked>

type JsonOptions<Key> = ClientOptions<KeyEncoding, 'json'> & { readonly valueEncoding: 'json' } & (Key extends Buffer
    ? { readonly keyEncoding: 'buffer' }
    : { readonly keyEncoding?: 'utf8' | undefined })

/** Commands that change the state of their connection. They are not allowed, because calls share the connections. */
const stateful =
  /^(MULTI|EXEC|DISCARD|WATCH|UNWATCH|[PS]?(UN)?SUBSCRIBE|MONITOR|SYNC|CLIENT REPLY|SELECT|HELLO|AUTH|QUIT|RESET|READONLY)$/i
const blocking = /^B(LPOP|RPOP|LMOVE|RPOPLPUSH|LMPOP|ZPOPMIN|ZPOPMAX|ZMPOP)$/i

/** Whether it is XREAD or XREADGROUP with BLOCK. */
function isBlockingRead([name, ...args]: readonly RequestArgument[]): boolean {
  if (!/^XREAD(GROUP)?$/i.test(String(name))) return false
  for (let at = 0; at < args.length; at++) {
    const word = Buffer.from(typeof args[at] === 'number' ? '' : (args[at] as string | Uint8Array))
      .toString()
      .toUpperCase()
    if (word === 'BLOCK' || word === 'STREAMS') return word === 'BLOCK'
    if (word === 'GROUP') at += 2
  }
  return false
}

/**
 * A client with a pool of connections, which it reopens when they are lost. Calls need not be awaited one by one: calls
 * of one turn of the event loop are sent together and executed in the order in which they were made, and a read sees
 * every earlier write.
 *
 * @example
 * import { Client } from 'varve/client'
 * const client = await Client.connect({ host: '127.0.0.1', port: 9000 })
 * await client.put('hello', 'world', { ttl: 60_000 })
 * console.log(await client.get('hello')) // world
 * await client.close()
 */
export class Client<Key = string, Value = string, Indexes = AnyIndexes> {
  readonly #settings: Settings
  readonly #router: Router
  readonly #deciding: Deciding
  readonly #collections = new ClientBackend(
    (...request) => this.send(...request),
    (...request) => this.#router.wait(...request),
    () => this.#settings.environment.monotonicMs()
  )
  readonly #updates: Updates<Update>
  readonly #counts = new RangeCounts((...request) => this.send(...request))
  #knownCatalog: Catalog | undefined
  /** Is called by `close`. @internal */
  onClose: (() => void) | undefined

  private constructor(settings: Settings, router: Router) {
    this.#settings = settings
    this.#router = router
    const rounds = new UpdateRounds({ send: router.ofUpdate, monotonicMs: settings.environment.monotonicMs })
    this.#updates = new Updates(settings.environment, (...call) => rounds.run(...call))
    this.#deciding = {
      send: router.toLeader,
      monotonicMs: settings.environment.monotonicMs,
      timeoutMs: settings.timeoutMs
    }
  }

  /**
   * Resolves when the first connection is open.
   *
   * @throws ClientError: INVALID_ARGUMENT, UNREACHABLE, DENIED, PROTOCOL
   * @example
   * const client = await Client.connect({ user: 'ann', password, tls: { ca }, valueEncoding: 'json' })
   */
  static connect<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'>(
    options?: ClientOptions<K, V>
  ): Promise<Client<KeyOf<K>, ValueOf<V>>>
  /** Connects with an explicit type of the JSON values: `Client.connect<string, User>({ valueEncoding: 'json' })`. */
  static connect<Key extends string | Buffer, Value>(options: JsonOptions<Key>): Promise<Client<Key, Value>>
  /** The first form again, because `Parameters` and `ReturnType` describe the last one. */
  static connect<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'>(
    options?: ClientOptions<K, V>
  ): Promise<Client<KeyOf<K>, ValueOf<V>>>
  static async connect(options: ClientOptions<KeyEncoding, ValueEncoding> = {}): Promise<unknown> {
    const settings = settingsOf(options)
    return new Client(settings, await Router.open(settings))
  }

  /** Number of open connections. */
  get openConnections(): number {
    return this.#router.openConnections
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  async get<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    options?: CallOptions & CallEncodings<K, V>,
    ...further: []
  ): Promise<ValueIn<V, Value> | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofClient.get, options, ...further)
    const keyed = this.#key(key, options)
    try {
      return this.#value(keyed, bytesOrNone(await this.send(['GET', keyed], true, options)), options)
    } catch (error) {
      throw forStrings(error, [keyed])
    }
  }

  /** Returns the values in the order of the keys, undefined for each key that does not exist. */
  async getMany<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    keys: readonly Input<KeyIn<K, Key>>[],
    options?: CallOptions & CallEncodings<K, V>,
    ...further: []
  ): Promise<(ValueIn<V, Value> | undefined)[]> {
    if (options !== undefined || further.length > 0) checkArguments(ofClient.get, options, ...further)
    if (keys.length === 0) return []
    try {
      return (await this.#entries(keys, options)).entries.map((entry, i) => this.#value(keys[i], entry?.value, options))
    } catch (error) {
      if (!(error instanceof ClientError && deniesCommand(error.reply, error.message))) throw error
    }
    // For a user who may not run ENTRIES. MGET cannot tell a collection from a missing key.
    const reply = await this.send(['MGET', ...keys.map((key) => this.#key(key, options))], true, options)
    return listOf(reply).map((value, i) => this.#value(keys[i], bytesOrNone(value), options))
  }

  /** Returns whether a key exists. */
  async has<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    options?: CallOptions & CallEncodings<K>,
    ...further: []
  ): Promise<boolean> {
    if (options !== undefined || further.length > 0) checkArguments(ofClient.get, options, ...further)
    return numberOf(await this.send(['EXISTS', this.#key(key, options)], true, options)) > 0
  }

  /** Returns for each key whether it exists. */
  async hasMany<K extends KeyEncoding = KeyEncoding>(
    keys: readonly Input<KeyIn<K, Key>>[],
    options?: CallOptions & CallEncodings<K>,
    ...further: []
  ): Promise<boolean[]> {
    checkArguments(ofClient.get, options, ...further)
    return Promise.all(keys.map((key) => this.has(key, options, ...further)))
  }

  /** Returns the value of a key with its sequence and expiry. */
  async getEntry<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    options?: CallOptions & CallEncodings<K, V>,
    ...further: []
  ): Promise<Entry<ValueIn<V, Value>> | undefined> {
    const [entry] = await this.getEntries([key], options, ...further)
    return entry
  }

  /** Returns the entries in the order of the keys, undefined for each key that does not exist. */
  async getEntries<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    keys: readonly Input<KeyIn<K, Key>>[],
    options?: CallOptions & CallEncodings<K, V>,
    ...further: []
  ): Promise<(Entry<ValueIn<V, Value>> | undefined)[]> {
    if (options !== undefined || further.length > 0) checkArguments(ofClient.get, options, ...further)
    return this.#shown(keys, await this.#entries(keys, options), options)
  }

  /**
   * Returns the remaining lifetime in milliseconds: Infinity if the entry does not expire, undefined if it does not
   * exist.
   */
  async ttl<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    options?: CallOptions & CallEncodings<K>,
    ...further: []
  ): Promise<number | undefined> {
    if (options !== undefined || further.length > 0) checkArguments(ofClient.get, options, ...further)
    const ms = numberOf(await this.send(['PTTL', this.#key(key, options)], true, options))
    return ms === -2 ? undefined : ms === -1 ? Number.POSITIVE_INFINITY : ms
  }

  /** Stores a value under a key. Resolves when the write is as durable as the server is configured to make it. */
  async put<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    value: Input<ValueIn<V, Value>>,
    options: PutOptions & CallEncodings<K, V> = {},
    ...further: []
  ): Promise<void> {
    checkArguments(ofClient.put, options, ...further)
    if (options.sync === true) return void (await this.#write({ ...options, type: 'put', key, value }, options))
    const expiry = expiryOf(options)
    const expiring = expiry === undefined ? [] : [expiry.word, expiry.ms]
    await this.send(['SET', this.#writtenKey(key, options), this.#bytes(value, options), ...expiring], false, options)
  }

  /** Deletes a key. It is not an error if the key does not exist. */
  async del<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    options?: WriteOptions & CallEncodings<K>,
    ...further: []
  ): Promise<void> {
    checkArguments(ofClient.del, options, ...further)
    await this.#write({ type: 'del', key }, options)
  }

  /** Executes all operations atomically. */
  async batch(
    operations: readonly EncodedOperation<Key, Value>[],
    options: WriteOptions = {},
    ...further: []
  ): Promise<void> {
    if (!Array.isArray(operations)) throw invalid('batch takes an array of operations.')
    checkArguments(ofClient.batch, options, ...further)
    const words = wordsOfBatch(operations, this.#settings)
    if (runningUpdates.length > 0)
      for (const operation of operations) this.#checkNotUpdating(operation, operation as CallEncodings)
    await this.#apply(words, options)
  }

  /** Deletes all keys of a range in one small write, however many there are. At least one bound is required. */
  async deleteRange<K extends KeyEncoding = KeyEncoding>(
    range: RangeOptions<KeyIn<K, Key>>,
    options?: WriteOptions & CallEncodings<K>,
    ...further: []
  ): Promise<void> {
    checkDeletedRange(ofClient.range, range)
    checkArguments(ofClient.deleteRange, options, ...further)
    await this.#write({ type: 'deleteRange', range }, options)
  }

  /**
   * Deletes all keys of a range; without bounds, all keys of the server. With `limit` it deletes only the first keys,
   * or the last ones if `reverse` is set. That takes several requests, each with its own time limit, so await it before
   * a call that depends on it.
   */
  async clear<K extends KeyEncoding = KeyEncoding>(
    range: ClearOptions<KeyIn<K, Key>> & CallEncodings<K> = {},
    options?: WriteOptions & CallEncodings<K>,
    ...further: []
  ): Promise<void> {
    checkArguments(ofClient.clear, range)
    checkArguments(ofClient.clearOptions, options, ...further)
    // An option that is undefined must not replace that of the first argument.
    const all = {
      ...withInherited(range),
      ...Object.fromEntries(Object.entries(withInherited(options) ?? {}).filter(([, one]) => one !== undefined))
    }
    const { keyEncoding } = this.#encodings(all)
    this.#checkNotUpdating({ type: 'deleteRange', range }, all)
    await clear(this.send, () => this.#router.shards !== undefined, rangeOf(range, keyEncoding), all)
  }

  /** Atomically checks the condition and stores the value if it holds. Returns whether the value was stored. */
  async putIf<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    value: Input<ValueIn<V, Value>>,
    condition: Condition<ValueIn<V, Value>>,
    options: PutOptions & CallEncodings<K, V> = {},
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofClient.putIf, options, ...further)
    return this.#writeIf({ ...options, type: 'put', key, value }, condition, options)
  }

  /** Atomically checks the condition and deletes the key if it holds. Returns whether the condition held. */
  async delIf<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    condition: Condition<ValueIn<V, Value>>,
    options: WriteOptions & CallEncodings<K, V> = {},
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofClient.delIf, options, ...further)
    return this.#writeIf({ type: 'del', key }, condition, options)
  }

  /**
   * Reads entries and writes operations that depend on them, atomically. `make` gets the entries in the order of the
   * keys, and the time of the server. It must be synchronous, and is called again if another write changed one of the
   * keys in the meantime. If it throws, nothing is written and the call rejects with its error.
   *
   * @example
   * const left = await client.decide(['stock'], ([stock]) => {
   *   const left = Number(stock?.value ?? 0) - 1
   *   return left < 0 ? { result: 0 } : { operations: [{ type: 'put', key: 'stock', value: String(left) }], result: left }
   * })
   */
  async decide<Result>(
    keys: readonly Input<Key>[],
    make: (entries: (Entry<Value> | undefined)[], nowMs: number) => Decided<Key, Value, Result>,
    options: DecideOptions = {},
    ...further: []
  ): Promise<Result> {
    if (typeof make !== 'function') throw invalid('decide takes an array of keys and a function.')
    const { timeoutMs = this.#settings.timeoutMs } = options
    checkArguments(ofClient.decide, options, ...further)
    const keyed = keys.map((key) => this.#writtenKey(key))
    const decided = decide(
      { ...this.#deciding, timeoutMs },
      keyed,
      (seen) => {
        const { operations = [], result } = runDecider(
          { scope: this.#collections, keys: keyed },
          () => make(this.#shown(keys, seen), seen.nowMs),
          (operation: Operation<unknown, unknown> & CallEncodings) => this.#checkNotUpdating(operation, operation),
          invalid
        )
        return { words: wordsOfBatch(operations, this.#settings), result }
      },
      options
    )
    return this.#onStrings(keyed, decided)
  }

  /**
   * Stores what a function returns for the value of a key, and resolves to it. The entry keeps its expiry, unless the options
   * give one. The function gets undefined for a missing key. It must be synchronous, and may run again, as when another write has
   * changed the key in the meantime. The updates of one key run in the order of their calls, but other calls do not wait for them.
   *
   * @example
   * await client.update('visitors', (names = '') => `${names} Ada`)
   */
  update<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    change: (value: Value | undefined) => Value,
    options?: PutOptions & CallEncodings<K, never>
  ): Promise<Value>
  /** If the function returns undefined, nothing is written, and the call resolves to undefined. */
  update<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    change: (value: Value | undefined) => Value | undefined,
    options?: PutOptions & CallEncodings<K, never>
  ): Promise<Value | undefined>
  /** With a `valueEncoding` of its own. */
  update<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    key: Input<KeyIn<K, Key>>,
    change: (value: ValueIn<V, Value> | undefined) => ValueIn<V, Value> | undefined,
    options?: PutOptions & CallEncodings<K, V>
  ): Promise<ValueIn<V, Value> | undefined>
  async update(
    key: unknown,
    change: (value: never) => unknown,
    options: PutOptions & CallEncodings = {},
    ...further: []
  ): Promise<unknown> {
    checkUpdater(change, invalid)
    checkArguments(ofClient.update, options, ...further)
    const keyed = Buffer.from(this.#writtenKey(key, options))
    const given = expiryOf(options)
    const keepsExpiry = options.ttl === undefined && options.expiresAt === undefined
    const changeStored: Update['change'] = (stored) => {
      const result = runUpdater(this.#collections, keyed, change, this.#value<never>(keyed, stored, options), invalid)
      return result === undefined ? { result } : { result, bytes: this.#bytes(result, options) }
    }
    const { timeoutMs = this.#settings.timeoutMs, signal } = options
    if (!(timeoutMs > 0)) throw invalid(`timeoutMs must be a number of milliseconds above 0, not ${String(timeoutMs)}.`)
    if (this.#router.isClosed) throw new ClientError('CLOSED', 'The client is closed.')
    const scope = new AsyncResource('varve.update')
    const work: Update = {
      key: keyed,
      change: changeStored,
      scope,
      expiry: keepsExpiry ? 'kept' : given,
      options
    }
    const updated = this.#updates.run(keyed.toString('latin1'), { timeoutMs, signal }, work)
    return this.#onStrings([keyed], updated)
  }

  /**
   * Adds to the integer value of a key, which counts as 0 if it does not exist, and returns the sum. `ttl` and
   * `expiresAt` apply only to a new key: an existing entry keeps its expiry.
   */
  async increment<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    by = 1,
    options: PutOptions & CallEncodings<K> = {},
    ...further: []
  ): Promise<number> {
    checkArguments(ofClient.increment, options, ...further)
    if (!Number.isSafeInteger(by)) throw invalid(`increment takes a whole number, not ${String(by)}.`)
    const keyed = this.#writtenKey(key, options)
    const expiry = expiryOf(options)
    if (expiry !== undefined) {
      const request = ['APPLY', ...(options.sync ? ['SYNC'] : []), `INCRBY${expiry.word}`, keyed, by, expiry.ms]
      return numberOf(await this.#onStrings([keyed], this.send(request, false, options)))
    }
    const sum = this.#onStrings([keyed], this.send(['INCRBY', keyed, by], false, options))
    if (options.sync === true)
      await Promise.all([sum, this.send(['APPLY', 'SYNC'], false, options, Buffer.from(keyed))])
    return numberOf(await sum)
  }

  /** Changes the expiry of an entry but not its value. Returns whether the entry exists. */
  async touch<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    options: PutOptions & CallEncodings<K>,
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofClient.touch, options, ...further)
    if (options?.ttl === undefined && options?.expiresAt === undefined) {
      throw invalid('touch takes { ttl } or { expiresAt }; persist(key) makes an entry stay.')
    }
    return this.#setExpiry(this.#writtenKey(key, options), expiryOf(options), options)
  }

  /** Removes the expiry of an entry. Returns whether the entry exists. */
  async persist<K extends KeyEncoding = KeyEncoding>(
    key: Input<KeyIn<K, Key>>,
    options: WriteOptions & CallEncodings<K> = {},
    ...further: []
  ): Promise<boolean> {
    checkArguments(ofClient.persist, options, ...further)
    return this.#setExpiry(this.#writtenKey(key, options), undefined, options)
  }

  /**
   * Iterates over the entries of a range in key order. It reads page by page, so this is not one snapshot, but no key
   * appears twice.
   */
  iterator<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: IterationOptions<KeyIn<K, Key>> & CallEncodings<K, V> = {},
    ...further: []
  ): RangeIterator<[KeyIn<K, Key>, ValueIn<V, Value>]> {
    checkArguments(ofClient.iterator, options, ...further)
    return rangeIterator(
      () => this.#range(options, true),
      ([key, value]) => [this.#keyOf(key, options), this.#value(key, value, options)]
    )
  }

  /** Iterates over the keys of a range. */
  keys<K extends KeyEncoding = KeyEncoding>(
    options: KeysOptions<KeyIn<K, Key>> & CallEncodings<K> = {},
    ...further: []
  ): RangeIterator<KeyIn<K, Key>> {
    checkArguments(ofClient.iterator, options, ...further)
    return rangeIterator(
      () => this.#range(options, false),
      ([key]) => this.#keyOf(key, options)
    )
  }

  /** Iterates over the values of a range. */
  values<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: IterationOptions<KeyIn<K, Key>> & CallEncodings<K, V> = {},
    ...further: []
  ): RangeIterator<ValueIn<V, Value>> {
    checkArguments(ofClient.iterator, options, ...further)
    return rangeIterator(
      () => this.#range(options, true),
      ([key, value]) => this.#value(key, value, options)
    )
  }

  /** Returns the first entry of a range, or undefined. */
  first<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: FirstOptions<KeyIn<K, Key>> & CallEncodings<K, V> = {},
    ...further: []
  ): Promise<[KeyIn<K, Key>, ValueIn<V, Value>] | undefined> {
    checkArguments(ofClient.first, options, ...further)
    return this.#one(options, false)
  }

  /** Returns the last entry of a range, or undefined. */
  last<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: FirstOptions<KeyIn<K, Key>> & CallEncodings<K, V> = {},
    ...further: []
  ): Promise<[KeyIn<K, Key>, ValueIn<V, Value>] | undefined> {
    checkArguments(ofClient.last, options, ...further)
    return this.#one(options, true)
  }

  /** Returns the number of keys in a range that meet the conditions of a query. Without conditions it reads them all. */
  async count<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: KeysOptions<KeyIn<K, Key>> &
      Conditions<KeyIn<K, Key>, ValueIn<V, Value>, Indexes> &
      CallEncodings<K, V> = {},
    ...further: []
  ): Promise<number> {
    const query = options as AnyQuery
    if ((query.where ?? query.range ?? query.filter ?? query.orderBy ?? query.nearest) !== undefined) {
      checkQuery('count', query, further, invalid)
      return countMatches(this.#catalog, query)
    }
    checkArguments(ofClient.count, options, ...further)
    return this.#counts.of(...this.#pagesOf(options, false))
  }

  /** Returns an index that the server has. Its reads reject if there is none. */
  index<Name extends keyof Indexes & string>(name: Name): Index<Key, Value, Indexes[Name]>
  /**
   * Declares a secondary index by fields. The server stores it, updates it with every later write of any client, and adds
   * the existing entries in the background. Repeating a declaration changes nothing, and another one replaces the index.
   *
   * @example
   * const byEmail = client.index('email', 'email', { unique: true })
   * const ada = await byEmail.get('ada@example.com')
   */
  index(name: string, fields: IndexFields, options?: IndexOptions): Index<Key, Value>
  index(name: string, ...declared: [fields?: unknown, options?: IndexOptions | undefined]): Index<Key, Value, never> {
    const catalog = this.#catalog
    if (declared.length === 0) return new Index(catalog, name)
    const [fields, options = {}, ...further] = declared
    checkFurther('index', further, invalid)
    return new Index(catalog, name, catalog.declare(name, fields as IndexFields, options), options.onProgress)
  }

  /**
   * Declares several indexes, and returns the client with a type that knows them.
   *
   * @example
   * const users = client.withIndexes({ email: { on: 'email', unique: true }, place: ['address.city', 'born'] })
   */
  withIndexes<const Declared extends IndexDeclarations<Value>>(
    declarations: Declared
  ): Client<Key, Value, DeclaredIndexes<Value, Declared>> {
    if (typeof declarations !== 'object' || declarations === null || Array.isArray(declarations))
      throw invalid('withIndexes takes an object with the names of the indexes.')
    for (const [name, declared] of Object.entries<unknown>(declarations)) {
      const hasOptions = typeof declared === 'object' && !Array.isArray(declared)
      const { on, ...options } = (hasOptions ? { ...declared } : { on: declared }) as { readonly on: IndexFields }
      this.index(name, on, options)
    }
    return this as unknown as Client<Key, Value, DeclaredIndexes<Value, Declared>>
  }

  /** Returns the sorted names of the server's indexes. */
  async indexes(options?: CallOptions): Promise<string[]> {
    checkArguments(ofClient.indexes, options)
    return (await this.#catalog.statuses([], options)).map(({ name }) => name)
  }

  /** Removes an index, and cancels its build. Does nothing if there is no such index. */
  async dropIndex(name: string, options: CallOptions = {}, ...further: []): Promise<void> {
    checkArguments(ofClient.dropIndex, options, ...further)
    return this.#catalog.drop(name, options)
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  query<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, K, V> & { readonly nearest: Nearest }
  ): Promise<Neighbour<KeyIn<K, Key>, ValueIn<V, Value>>[]>
  /**
   * Returns the entries `[key, value]` that meet all conditions. A large result is read in pages, which are not one
   * snapshot, but no key appears twice.
   *
   * @example
   * await users.query({ where: { country: { in: ['NO', 'SE'] }, born: { gte: 1900 } }, orderBy: 'born', limit: 10 })
   */
  query<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, K, V>
  ): Promise<[KeyIn<K, Key>, ValueIn<V, Value>][]>
  async query(query: object, ...further: []): Promise<unknown> {
    checkQuery('query', query, further, invalid)
    return new RemoteQuery(this.#catalog, query).entries()
  }

  /** With `nearest`, the entries are `[key, value, distance]`, and the nearest comes first. */
  page<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, K, V> & { readonly nearest: Nearest }
  ): Promise<NeighbourPage<KeyIn<K, Key>, ValueIn<V, Value>>>
  /** Returns the first `limit` entries of a query (default 100), and a cursor for the following ones. */
  page<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, K, V>
  ): Promise<QueryPage<KeyIn<K, Key>, ValueIn<V, Value>>>
  async page(query: object, ...further: []): Promise<unknown> {
    checkQuery('page', query, further, invalid)
    return new RemoteQuery(this.#catalog, query).page()
  }

  /** Runs a query, and returns the plan that was chosen, the reason, and the cost. */
  async explain<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    query: QueryIn<Key, Value, Indexes, K, V>,
    ...further: []
  ): Promise<Explanation> {
    checkQuery('explain', query, further, invalid)
    return new RemoteQuery(this.#catalog, query as AnyQuery).explain()
  }

  /** Returns the hash at a key. Its fields are strings, and its values have the encoding of the client. */
  hash<F extends ValueEncoding = never, V extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly fieldEncoding?: F | undefined; readonly valueEncoding?: V | undefined }
  ): Hash<In<F, string>, In<V, Value>>
  /** Returns the hash at a key, with a type for each field: `client.hash<User>('user:1', { valueEncoding: 'json' })`. */
  hash<Fields extends object>(
    key: Input<Key>,
    options?: {
      readonly fieldEncoding?: 'utf8' | 'json' | undefined
      readonly valueEncoding?: ValueEncoding | undefined
    }
  ): TypedHash<Fields>
  /** Returns the hash at a key, with explicit types: `client.hash<string, User>('users', { valueEncoding: 'json' })`. */
  hash<Field, ItsValue>(
    key: Input<Key>,
    options?: { readonly fieldEncoding?: ValueEncoding | undefined; readonly valueEncoding?: ValueEncoding | undefined }
  ): Hash<Field, ItsValue>
  hash(key: Input<Key>, options: object = {}): unknown {
    const place = this.#place(key)
    const fields = coderOf(place, 'hash', options, 'fieldEncoding', 'utf8')
    return new Hash(place, fields, coderOf(place, 'hash', options, 'valueEncoding', this.#settings.valueEncoding))
  }

  /** Returns the list at a key. Its values have the encoding of the client. */
  list<V extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: V | undefined }
  ): List<In<V, Value>>
  /** Returns the list at a key, with an explicit type: `client.list<Job>('jobs', { valueEncoding: 'json' })`. */
  list<ItsValue>(key: Input<Key>, options?: { readonly valueEncoding?: ValueEncoding | undefined }): List<ItsValue>
  list(key: Input<Key>, options: object = {}): List<unknown> {
    const place = this.#place(key)
    return new List(place, coderOf(place, 'list', options, 'valueEncoding', this.#settings.valueEncoding))
  }

  /** Returns the set at a key. Its members are strings. To store a value under a key, call `put`. */
  set<M extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: M | undefined }
  ): MemberSet<In<M, string>>
  /** Returns the set at a key, with an explicit type: `client.set<number>('ids', { memberEncoding: 'json' })`. */
  set<Member>(key: Input<Key>, options?: { readonly memberEncoding?: ValueEncoding | undefined }): MemberSet<Member>
  set(key: Input<Key>, options: object = {}): MemberSet<unknown> {
    const place = this.#place(key)
    return new MemberSet(place, coderOf(place, 'set', options, 'memberEncoding', 'utf8'))
  }

  /** Returns the sorted set at a key. Its members are strings. */
  sortedSet<M extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: M | undefined }
  ): SortedSet<In<M, string>>
  /** Returns the sorted set at a key, with an explicit type of its members. */
  sortedSet<Member>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: ValueEncoding | undefined }
  ): SortedSet<Member>
  sortedSet(key: Input<Key>, options: object = {}): SortedSet<unknown> {
    const place = this.#place(key)
    return new SortedSet(place, coderOf(place, 'sortedSet', options, 'memberEncoding', 'utf8'))
  }

  /** Returns the stream at a key. The values of its fields have the encoding of the client. */
  stream<V extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: V | undefined }
  ): Stream<Record<string, In<V, Value>>>
  /** Returns the stream at a key, with an explicit type: `client.stream<Order>('orders', { valueEncoding: 'json' })`. */
  stream<Fields extends object>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: ValueEncoding | undefined }
  ): Stream<Fields>
  stream(key: Input<Key>, options: object = {}): Stream<object> {
    const place = this.#place(key)
    const values = coderOf(place, 'stream', options, 'valueEncoding', this.#settings.valueEncoding)
    return new Stream(place, coderOf(place, 'stream', {}, 'fieldEncoding', 'utf8') as Coder<string>, values)
  }

  /** Returns the type of what a key holds, or undefined if the key does not exist. */
  async type(key: Input<Key>, options?: CallOptions): Promise<KeyType | undefined> {
    return new Handle(this.#place(key), 'hash').read('type', [], options)
  }

  /** Follows the changes of a range, through lost connections and changes of the leader. */
  changes(options?: ChangesOptions<Key>): ChangeFeed<Key, Value>
  /** Follows the changes of a range, with other encodings than those of the client. */
  changes<K extends KeyEncoding = never, V extends ValueEncoding = never>(
    options: ChangesOptions<[K] extends [never] ? Key : Input<KeyOf<K>>, K, V>
  ): ChangeFeed<[K] extends [never] ? Key : KeyOf<K>, [V] extends [never] ? Value : ValueOf<V>>
  changes(
    options: ChangesOptions<unknown, KeyEncoding, ValueEncoding> = {},
    ...further: []
  ): ChangeFeed<unknown, unknown> {
    checkArguments(ofClient.changes, options, ...further)
    return new ChangeFeed(this.#router, this.#router.settings, options)
  }

  /** Resolves when the server answers. */
  async ping(options?: CallOptions): Promise<void> {
    checkArguments(ofClient.ping, options)
    await this.send(['PING'], true, options)
  }

  /** Resolves to the id, role and log position of the server. */
  async status(options?: CallOptions): Promise<ServerStatus> {
    checkArguments(ofClient.status, options)
    return statusOf(await this.send(['STATUS'], true, options))
  }

  /**
   * Sends any other command and returns its reply, with bytes as Buffers. Commands that change the state of the
   * connection (MULTI, SUBSCRIBE, SELECT) and blocking commands are not allowed, because calls share the connections.
   *
   * @example
   * const encoding = await client.call(['OBJECT', 'ENCODING', 'hello'])
   */
  async call(args: readonly RequestArgument[], options?: CallOptions, ...further: []): Promise<ReplyValue> {
    checkArguments(ofClient.call, options, ...further)
    const [name, word] = args
    if (typeof name !== 'string' || stateful.test(/^CLIENT$/i.test(name) ? `${name} ${word}` : name)) {
      throw invalid(`call takes a command that leaves its connection as it was, not ${String(name)}.`)
    }
    if (blocking.test(name) || isBlockingRead(args))
      throw invalid(
        `${name} would hold up all other calls. Use the option waitMs of list(key), sortedSet(key) or stream(key).`
      )
    return this.#router.call(args, options)
  }

  /** Ends all waits, and closes the connections after all other calls are answered. Idempotent. */
  close(): Promise<void> {
    this.onClose?.()
    return this.#router.close(this.#updates.ended())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Sends a request whose arguments are already encoded. All other calls use it.
   * @internal
   */
  readonly send = (
    args: readonly RequestArgument[],
    isRead: boolean,
    options: CallOptions = {},
    key?: Uint8Array
  ): Promise<ReplyValue> => {
    try {
      return this.#router.send(args, isRead, options, key)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  // A client without indexes does not load their code.
  get #catalog(): Catalog {
    this.#knownCatalog ??= new Catalog(this.#router)
    return this.#knownCatalog
  }

  #write(operation: Operation<unknown, unknown>, options: WriteOptions & CallEncodings = {}): Promise<boolean> {
    this.#checkNotUpdating(operation, options)
    return this.#apply(wordsOf(operation, this.#encodings(options)), options)
  }

  #checkNotUpdating(operation: Operation<unknown, unknown>, options: CallEncodings): void {
    if (runningUpdates.length === 0) return
    if (operation.type !== 'deleteRange') this.#writtenKey(operation.key, options)
    else
      checkNoneUpdating(
        this.#collections,
        boundsIn(operation.range, this.#encodings(options).keyEncoding, keyBytes, keyBytes)
      )
  }

  #writtenKey(key: unknown, options?: CallEncodings): string | Uint8Array {
    const keyed = this.#key(key, options)
    if (runningUpdates.length > 0) checkNotUpdating(this.#collections, keyed)
    return keyed
  }

  #writeIf(
    operation: Operation<unknown, unknown> & { readonly key: unknown },
    condition: Condition<unknown>,
    options: WriteOptions & CallEncodings
  ): Promise<boolean> {
    const encodings = this.#encodings(options)
    const words = [...conditionOf(operation.key, condition, encodings), ...wordsOf(operation, encodings)]
    return this.#onStrings([this.#writtenKey(operation.key, options)], this.#apply(words, options))
  }

  async #apply(words: readonly RequestArgument[], options: WriteOptions): Promise<boolean> {
    if (words.length === 0) return true
    return appliedOf(await this.send(['APPLY', ...(options.sync ? ['SYNC'] : []), ...words], false, options))
  }

  async #setExpiry(keyed: string | Uint8Array, expiry: Expiry | undefined, options: DecideOptions): Promise<boolean> {
    try {
      return await this.#rewrite(keyed, expiry, options)
    } catch (error) {
      if (!(error instanceof ClientError && error.reply === 'WRONGTYPE')) throw error
    }
    // Only servers that have collections know these words.
    const words = expiry === undefined ? ['PERSIST', keyed] : [`TOUCH${expiry.word}`, keyed, expiry.ms]
    return this.#apply(['IFEXISTS', keyed, ...words], options)
  }

  /** Explains the failure of a call for strings if one of its keys holds a collection. */
  #onStrings<Result>(keys: readonly (string | Uint8Array)[], call: Promise<Result>): Promise<Result> {
    return call.catch((error: unknown) => {
      throw forStrings(error, keys)
    })
  }

  /** Writes the same string again with another expiry. */
  #rewrite(keyed: string | Uint8Array, expiry: Expiry | undefined, options: DecideOptions): Promise<boolean> {
    const { timeoutMs = this.#settings.timeoutMs } = options
    const words = ({ entries: [entry] }: Entries): readonly RequestArgument[] => {
      if (entry === undefined) return []
      return expiry === undefined ? ['PUT', keyed, entry.value] : [`PUT${expiry.word}`, keyed, entry.value, expiry.ms]
    }
    return decide(
      { ...this.#deciding, timeoutMs },
      [keyed],
      (seen) => ({ words: words(seen), result: seen.entries[0] !== undefined }),
      options
    )
  }

  async #entries(keys: readonly unknown[], options?: CallOptions & CallEncodings): Promise<Entries> {
    const keyed = keys.map((key) => this.#key(key, options))
    return entriesOf(await this.#onStrings(keyed, this.send(['ENTRIES', ...keyed], true, options)))
  }

  #shown<Found>(keys: readonly unknown[], { entries }: Entries, options?: CallEncodings): (Entry<Found> | undefined)[] {
    return entries.map((entry, i) => entry && { ...entry, value: this.#value(keys[i], entry.value, options) })
  }

  async #one<ItsKey, ItsValue>(
    options: FirstOptions<unknown> & CallEncodings,
    reverse: boolean
  ): Promise<[ItsKey, ItsValue] | undefined> {
    for await (const [key, value] of this.#range({ ...withInherited(options), reverse, limit: 1 }, true))
      return [this.#keyOf(key, options), this.#value(key, value, options)]
    return undefined
  }

  #range(options: KeysOptions<unknown> & CallEncodings, values: boolean): AsyncGenerator<PageEntry, void, undefined> {
    return entriesIn(this.send, ...this.#pagesOf(options, values))
  }

  #pagesOf(options: KeysOptions<unknown> & CallEncodings, values: boolean): PagedRange {
    const { reverse = false, limit = -1, collections = false, timeoutMs, signal } = options
    if (collections && values)
      throw invalid('A collection has no value, so only keys() and count() take the option collections.')
    const call = { ...(timeoutMs === undefined ? {} : { timeoutMs }), ...(signal === undefined ? {} : { signal }) }
    const range = rangeOf(options, this.#encodings(options).keyEncoding)
    return [range, limit < 0 ? Number.MAX_SAFE_INTEGER : limit, { ...call, reverse, values, collections }]
  }

  #encodings(options: CallEncodings | undefined): Encodings {
    return encodingsOf(options, this.#settings)
  }

  #key(key: unknown, options?: CallEncodings): string | Uint8Array {
    return encodeKey(this.#encodings(options).keyEncoding, key)
  }

  #place(key: Input<Key>): BoundKey {
    return this.#collections.placeOf(keyBytes(this.#settings.keyEncoding, key))
  }

  #bytes(value: unknown, options: CallEncodings): string | Uint8Array {
    return encodeValue(this.#encodings(options).valueEncoding, value)
  }

  #keyOf<Found>(bytes: Buffer, options: CallEncodings): Found {
    return decodeKey(this.#encodings(options).keyEncoding, bytes) as Found
  }

  #value<Found>(key: unknown, bytes: Buffer | undefined, options: CallEncodings | undefined): Found {
    return (bytes && decodeValueAt(key as string | Uint8Array, this.#encodings(options).valueEncoding, bytes)) as Found
  }
}
