// Client: the API of varve/client, with the calls of a database over the network.
import {
  type BoundKey,
  type Coder,
  Handle,
  Hash,
  type KeyType,
  List,
  MemberSet,
  SortedSet,
  Stream
} from '../../lib/internal/client.ts'
import type { ReplyValue } from '../protocol/resp-replies.ts'
import type { RequestArgument } from '../protocol/resp-requests.ts'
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
import { ChangeFeed, type ChangesOptions, type CollectionChange } from './changes.ts'
import { type ClearOptions, clear } from './clear.ts'
import { ClientBackend, coderOf } from './collections.ts'
import { type DecideOptions, type Deciding, decide } from './decide.ts'
import {
  decodeKey,
  decodeValue,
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
import { type Condition, conditionOf, type ExpiryOptions, expiryOf, type Operation, wordsOf } from './operations.ts'
import { type ClientOptions, type Settings, settingsOf } from './options.ts'
import { entriesIn, type PageEntry } from './pages.ts'
import { type RangeOptions, rangeOf } from './ranges.ts'
import { Router } from './router.ts'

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
  readonly sync?: boolean
}

export interface PutOptions extends WriteOptions, ExpiryOptions {}

export interface IterationOptions<Key> extends RangeOptions<Key>, CallOptions {
  readonly reverse?: boolean
  /** Maximum number of entries. */
  readonly limit?: number
}

export interface KeysOptions<Key> extends IterationOptions<Key> {
  /** true: includes the keys that hold a collection. */
  readonly collections?: boolean
}

export type FirstOptions<Key> = Omit<IterationOptions<Key>, 'reverse' | 'limit'>

/** The result of a decision: the operations to write, if any, and the value that `decide` resolves with. */
export interface Decided<Key, Value, Result> {
  readonly operations?: readonly Operation<Key, Value>[]
  readonly result: Result
}

/** The type of the fields, members or values of a collection in an encoding; `Otherwise` if none is given. */
type In<Asked extends ValueEncoding, Otherwise> = [Asked] extends [never] ? Otherwise : ValueOf<Asked>

/** Commands that change the state of their connection. They are not allowed, because calls share the connections. */
const stateful =
  /^(MULTI|EXEC|DISCARD|WATCH|UNWATCH|[PS]?(UN)?SUBSCRIBE|MONITOR|CLIENT REPLY|SELECT|HELLO|AUTH|QUIT|RESET|READONLY)$/i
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
export class Client<Key = string, Value = string> {
  readonly #settings: Settings
  readonly #router: Router
  readonly #deciding: Deciding
  readonly #collections = new ClientBackend(
    (...request) => this.send(...request),
    (...request) => this.#router.wait(...request),
    () => this.#settings.environment.monotonicMs()
  )
  /** Is called by `close`. @internal */
  onClose: (() => void) | undefined

  private constructor(settings: Settings, router: Router) {
    this.#settings = settings
    this.#router = router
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
  static async connect<K extends KeyEncoding = 'utf8', V extends ValueEncoding = 'utf8'>(
    options: ClientOptions<K, V> = {}
  ): Promise<Client<KeyOf<K>, ValueOf<V>>> {
    const settings = settingsOf(options)
    return new Client<KeyOf<K>, ValueOf<V>>(settings, await Router.open(settings))
  }

  /** Number of open connections. */
  get openConnections(): number {
    return this.#router.openConnections
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  async get(key: Input<Key>, options?: CallOptions): Promise<Value | undefined> {
    const keyed = this.#key(key)
    try {
      return this.#value(bytesOrNone(await this.send(['GET', keyed], true, options)))
    } catch (error) {
      throw forStrings(error, [keyed])
    }
  }

  /** Returns the values in the order of the keys, undefined for each key that does not exist. */
  async getMany(keys: readonly Input<Key>[], options?: CallOptions): Promise<(Value | undefined)[]> {
    if (keys.length === 0) return []
    try {
      return (await this.#entries(keys, options)).entries.map((entry) => this.#value(entry?.value))
    } catch (error) {
      if (!(error instanceof ClientError && error.reply === 'NOPERM' && /command/.test(error.message))) throw error
    }
    // For a user who may not run ENTRIES. MGET cannot tell a collection from a missing key.
    const reply = await this.send(['MGET', ...keys.map((key) => this.#key(key))], true, options)
    return listOf(reply).map((value) => this.#value(bytesOrNone(value)))
  }

  /** Returns whether a key exists. */
  async has(key: Input<Key>, options?: CallOptions): Promise<boolean> {
    return numberOf(await this.send(['EXISTS', this.#key(key)], true, options)) > 0
  }

  /** Returns for each key whether it exists. */
  async hasMany(keys: readonly Input<Key>[], options?: CallOptions): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key, options)))
  }

  /** Returns the value of a key with its sequence and expiry. */
  async getEntry(key: Input<Key>, options?: CallOptions): Promise<Entry<Value> | undefined> {
    const [entry] = await this.getEntries([key], options)
    return entry
  }

  /** Returns the entries in the order of the keys, undefined for each key that does not exist. */
  async getEntries(keys: readonly Input<Key>[], options?: CallOptions): Promise<(Entry<Value> | undefined)[]> {
    return this.#shown(await this.#entries(keys, options))
  }

  /**
   * Returns the remaining lifetime in milliseconds: Infinity if the entry does not expire, undefined if it does not
   * exist.
   */
  async ttl(key: Input<Key>, options?: CallOptions): Promise<number | undefined> {
    const ms = numberOf(await this.send(['PTTL', this.#key(key)], true, options))
    return ms === -2 ? undefined : ms === -1 ? Number.POSITIVE_INFINITY : ms
  }

  /** Stores a value under a key. Resolves when the write is as durable as the server is configured to make it. */
  async put(key: Input<Key>, value: Input<Value>, options: PutOptions = {}): Promise<void> {
    if (options.sync === true) return this.batch([{ ...options, type: 'put', key, value }], options)
    const expiry = expiryOf(options)
    const expiring = expiry === undefined ? [] : [expiry.word, expiry.ms]
    await this.send(['SET', this.#key(key), this.#bytes(value), ...expiring], false, options)
  }

  /** Deletes a key. It is not an error if the key does not exist. */
  del(key: Input<Key>, options?: WriteOptions): Promise<void> {
    return this.batch([{ type: 'del', key }], options)
  }

  /** Executes all operations atomically. */
  async batch(operations: readonly Operation<Key, Value>[], options: WriteOptions = {}): Promise<void> {
    if (!Array.isArray(operations)) throw invalid('batch takes an array of operations.')
    await this.#apply([], operations, options)
  }

  /** Deletes all keys of a range in one small write, however many there are. At least one bound is required. */
  deleteRange(range: RangeOptions<Key>, options?: WriteOptions): Promise<void> {
    return this.batch([{ type: 'deleteRange', range }], options)
  }

  /**
   * Deletes all keys of a range; without bounds, all keys of the server. With `limit` it deletes only the first keys,
   * or the last ones if `reverse` is set. That takes several requests, each with its own time limit, so await it before
   * a call that depends on it.
   */
  async clear(range: ClearOptions<Key> = {}, options?: WriteOptions): Promise<void> {
    const { keyEncoding } = this.#settings
    const all = { ...range, ...options }
    await clear(this.send, () => this.#router.shards !== undefined, rangeOf(range, keyEncoding), all)
  }

  /** Atomically checks the condition and stores the value if it holds. Returns whether the value was stored. */
  async putIf(
    key: Input<Key>,
    value: Input<Value>,
    condition: Condition<Value>,
    options: PutOptions = {}
  ): Promise<boolean> {
    const checks = conditionOf(key, condition as Condition<unknown>, this.#settings)
    return this.#onStrings([key], this.#apply(checks, [{ ...options, type: 'put', key, value }], options))
  }

  /** Atomically checks the condition and deletes the key if it holds. Returns whether the condition held. */
  async delIf(key: Input<Key>, condition: Condition<Value>, options: WriteOptions = {}): Promise<boolean> {
    const checks = conditionOf(key, condition as Condition<unknown>, this.#settings)
    return this.#onStrings([key], this.#apply(checks, [{ type: 'del', key }], options))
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
    options: DecideOptions = {}
  ): Promise<Result> {
    if (typeof make !== 'function') throw invalid('decide takes an array of keys and a function.')
    const { timeoutMs = this.#settings.timeoutMs } = options
    const decided = decide(
      { ...this.#deciding, timeoutMs },
      keys.map((key) => this.#key(key)),
      (seen) => {
        const { operations = [], result } = make(this.#shown(seen), seen.nowMs)
        return { words: operations.flatMap((operation) => wordsOf(operation, this.#settings)), result }
      },
      options
    )
    return this.#onStrings(keys, decided)
  }

  /**
   * Adds to the integer value of a key, which counts as 0 if it does not exist, and returns the sum. The expiry stays.
   */
  async increment(key: Input<Key>, by = 1, options?: CallOptions): Promise<number> {
    if (!Number.isSafeInteger(by)) throw invalid(`increment takes a whole number, not ${String(by)}.`)
    return numberOf(await this.#onStrings([key], this.send(['INCRBY', this.#key(key), by], false, options)))
  }

  /** Changes the expiry of an entry but not its value. Returns whether the entry exists. */
  async touch(key: Input<Key>, options: PutOptions): Promise<boolean> {
    if (options?.ttl === undefined && options?.expiresAt === undefined) {
      throw invalid('touch takes { ttl } or { expiresAt }; persist(key) makes an entry stay.')
    }
    return this.#setExpiry(key, expiryOf(options), options)
  }

  /** Removes the expiry of an entry. Returns whether the entry exists. */
  async persist(key: Input<Key>, options: WriteOptions = {}): Promise<boolean> {
    return this.#setExpiry(key, undefined, options)
  }

  /**
   * Iterates over the entries of a range in key order. It reads page by page, so this is not one snapshot, but no key
   * appears twice.
   */
  async *iterator(options: IterationOptions<Key> = {}): AsyncGenerator<[Key, Value], void, undefined> {
    for await (const [key, value] of this.#range(options, true)) yield [this.#keyOf(key), this.#value(value)]
  }

  async *keys(options: KeysOptions<Key> = {}): AsyncGenerator<Key, void, undefined> {
    for await (const [key] of this.#range(options, false)) yield this.#keyOf(key)
  }

  async *values(options: IterationOptions<Key> = {}): AsyncGenerator<Value, void, undefined> {
    for await (const [, value] of this.#range(options, true)) yield this.#value(value)
  }

  /** Returns the first entry of a range, or undefined. */
  first(options: FirstOptions<Key> = {}): Promise<[Key, Value] | undefined> {
    return this.#one(options, false)
  }

  /** Returns the last entry of a range, or undefined. */
  last(options: FirstOptions<Key> = {}): Promise<[Key, Value] | undefined> {
    return this.#one(options, true)
  }

  /** Returns the number of keys in a range. It reads them all. */
  async count(options: KeysOptions<Key> = {}): Promise<number> {
    let count = 0
    for await (const _ of this.#range(options, false)) count++
    return count
  }

  /** Returns the hash at a key. Its fields are strings, and its values have the encoding of the client. */
  hash<F extends ValueEncoding = never, V extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly fieldEncoding?: F; readonly valueEncoding?: V }
  ): Hash<In<F, string>, In<V, Value>>
  /** Returns the hash at a key, with explicit types: `client.hash<string, User>('users', { valueEncoding: 'json' })`. */
  hash<Field, ItsValue>(
    key: Input<Key>,
    options?: { readonly fieldEncoding?: ValueEncoding; readonly valueEncoding?: ValueEncoding }
  ): Hash<Field, ItsValue>
  hash(key: Input<Key>, options: object = {}): Hash<unknown, unknown> {
    const place = this.#place(key)
    const fields = coderOf(place, 'hash', options, 'fieldEncoding', 'utf8')
    return new Hash(place, fields, coderOf(place, 'hash', options, 'valueEncoding', this.#settings.valueEncoding))
  }

  /** Returns the list at a key. Its values have the encoding of the client. */
  list<V extends ValueEncoding = never>(key: Input<Key>, options?: { readonly valueEncoding?: V }): List<In<V, Value>>
  /** Returns the list at a key, with an explicit type: `client.list<Job>('jobs', { valueEncoding: 'json' })`. */
  list<ItsValue>(key: Input<Key>, options?: { readonly valueEncoding?: ValueEncoding }): List<ItsValue>
  list(key: Input<Key>, options: object = {}): List<unknown> {
    const place = this.#place(key)
    return new List(place, coderOf(place, 'list', options, 'valueEncoding', this.#settings.valueEncoding))
  }

  /** Returns the set at a key. Its members are strings. To store a value under a key, call `put`. */
  set<M extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: M }
  ): MemberSet<In<M, string>>
  /** Returns the set at a key, with an explicit type: `client.set<number>('ids', { memberEncoding: 'json' })`. */
  set<Member>(key: Input<Key>, options?: { readonly memberEncoding?: ValueEncoding }): MemberSet<Member>
  set(key: Input<Key>, options: object = {}): MemberSet<unknown> {
    const place = this.#place(key)
    return new MemberSet(place, coderOf(place, 'set', options, 'memberEncoding', 'utf8'))
  }

  /** Returns the sorted set at a key. Its members are strings. */
  sortedSet<M extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly memberEncoding?: M }
  ): SortedSet<In<M, string>>
  /** Returns the sorted set at a key, with an explicit type of its members. */
  sortedSet<Member>(key: Input<Key>, options?: { readonly memberEncoding?: ValueEncoding }): SortedSet<Member>
  sortedSet(key: Input<Key>, options: object = {}): SortedSet<unknown> {
    const place = this.#place(key)
    return new SortedSet(place, coderOf(place, 'sortedSet', options, 'memberEncoding', 'utf8'))
  }

  /** Returns the stream at a key. The values of its fields have the encoding of the client. */
  stream<V extends ValueEncoding = never>(
    key: Input<Key>,
    options?: { readonly valueEncoding?: V }
  ): Stream<Record<string, In<V, Value>>>
  /** Returns the stream at a key, with an explicit type: `client.stream<Order>('orders', { valueEncoding: 'json' })`. */
  stream<Fields extends object>(key: Input<Key>, options?: { readonly valueEncoding?: ValueEncoding }): Stream<Fields>
  stream(key: Input<Key>, options: object = {}): Stream<object> {
    const place = this.#place(key)
    const values = coderOf(place, 'stream', options, 'valueEncoding', this.#settings.valueEncoding)
    return new Stream(place, coderOf(place, 'stream', {}, 'fieldEncoding', 'utf8') as Coder<string>, values)
  }

  /** Returns the type of what a key holds, or undefined if the key does not exist. */
  async type(key: Input<Key>, options?: CallOptions): Promise<KeyType | undefined> {
    return new Handle(this.#place(key), 'hash').read('type', [], options)
  }

  /** Follows the changes of a range, and reports a write to a collection of any type as 'collection'. */
  changes<K extends KeyEncoding = never, V extends ValueEncoding = never>(
    options: ChangesOptions<[K] extends [never] ? Key : Input<KeyOf<K>>, K, V> & { readonly collections: boolean }
  ): ChangeFeed<
    [K] extends [never] ? Key : KeyOf<K>,
    [V] extends [never] ? Value : ValueOf<V>,
    CollectionChange<[K] extends [never] ? Key : KeyOf<K>>
  >
  /** Follows the changes of a range, through lost connections and changes of the leader. */
  changes(options?: ChangesOptions<Key>): ChangeFeed<Key, Value>
  /** Follows the changes of a range, with other encodings than those of the client. */
  changes<K extends KeyEncoding = never, V extends ValueEncoding = never>(
    options: ChangesOptions<[K] extends [never] ? Key : Input<KeyOf<K>>, K, V>
  ): ChangeFeed<[K] extends [never] ? Key : KeyOf<K>, [V] extends [never] ? Value : ValueOf<V>>
  changes(options: ChangesOptions<unknown, KeyEncoding, ValueEncoding> = {}): ChangeFeed<unknown, unknown, unknown> {
    return new ChangeFeed(this.#router, this.#router.settings, options)
  }

  /** Resolves when the server answers. */
  async ping(options?: CallOptions): Promise<void> {
    await this.send(['PING'], true, options)
  }

  async status(options?: CallOptions): Promise<ServerStatus> {
    return statusOf(await this.send(['STATUS'], true, options))
  }

  /**
   * Sends any other command and returns its reply, with bytes as Buffers. Commands that change the state of the
   * connection (MULTI, SUBSCRIBE, SELECT) and blocking commands are not allowed, because calls share the connections.
   *
   * @example
   * const encoding = await client.call(['OBJECT', 'ENCODING', 'hello'])
   */
  async call(args: readonly RequestArgument[], options?: CallOptions): Promise<ReplyValue> {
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
    return this.#router.close()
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

  async #apply(
    checks: readonly RequestArgument[],
    operations: readonly Operation<Key, Value>[],
    { sync = false, ...options }: WriteOptions
  ): Promise<boolean> {
    const words = operations.flatMap((operation) => wordsOf(operation, this.#settings))
    if (words.length === 0) return true
    return appliedOf(await this.send(['APPLY', ...(sync ? ['SYNC'] : []), ...checks, ...words], false, options))
  }

  async #setExpiry(key: Input<Key>, expiry: ReturnType<typeof expiryOf>, options: DecideOptions): Promise<boolean> {
    try {
      return await this.#rewrite(key, expiry, options)
    } catch (error) {
      if (!(error instanceof ClientError && error.reply === 'WRONGTYPE')) throw error
    }
    // Only servers that have collections know these words.
    const keyed = this.#key(key)
    const words = expiry === undefined ? ['PERSIST', keyed] : [`TOUCH${expiry.word}`, keyed, expiry.ms]
    const { sync = false, ...others } = options
    return appliedOf(await this.send(['APPLY', ...(sync ? ['SYNC'] : []), 'IFEXISTS', keyed, ...words], false, others))
  }

  /** Explains the failure of a call for strings if one of its keys holds a collection. */
  #onStrings<Result>(keys: readonly Input<Key>[], call: Promise<Result>): Promise<Result> {
    return call.catch((error: unknown) => {
      throw forStrings(
        error,
        keys.map((key) => this.#key(key))
      )
    })
  }

  /** Writes the same string again with another expiry. */
  #rewrite(key: Input<Key>, expiry: ReturnType<typeof expiryOf>, options: DecideOptions): Promise<boolean> {
    const keyed = this.#key(key)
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

  async #entries(keys: readonly Input<Key>[], options?: CallOptions): Promise<Entries> {
    const request = ['ENTRIES', ...keys.map((key) => this.#key(key))]
    return entriesOf(await this.#onStrings(keys, this.send(request, true, options)))
  }

  #shown({ entries }: Entries): (Entry<Value> | undefined)[] {
    return entries.map((entry) => entry && { ...entry, value: this.#value(entry.value) })
  }

  async #one(options: FirstOptions<Key>, reverse: boolean): Promise<[Key, Value] | undefined> {
    for await (const entry of this.iterator({ ...options, reverse, limit: 1 })) return entry
    return undefined
  }

  #range(options: KeysOptions<Key>, values: boolean): AsyncGenerator<PageEntry, void, undefined> {
    const { reverse = false, limit = -1, collections = false, timeoutMs, signal } = options
    if (collections && values)
      throw invalid('A collection has no value, so only keys() and count() take the option collections.')
    const call = { ...(timeoutMs === undefined ? {} : { timeoutMs }), ...(signal === undefined ? {} : { signal }) }
    const range = rangeOf(options, this.#settings.keyEncoding)
    return entriesIn(this.send, range, limit < 0 ? Number.MAX_SAFE_INTEGER : limit, {
      ...call,
      reverse,
      values,
      collections
    })
  }

  #key(key: Input<Key>): string | Uint8Array {
    return encodeKey(this.#settings.keyEncoding, key)
  }

  #place(key: Input<Key>): BoundKey {
    return this.#collections.placeOf(keyBytes(this.#settings.keyEncoding, key))
  }

  #bytes(value: Input<Value>): string | Uint8Array {
    return encodeValue(this.#settings.valueEncoding, value)
  }

  #keyOf(bytes: Buffer): Key {
    return decodeKey(this.#settings.keyEncoding, bytes) as Key
  }

  #value<Bytes extends Buffer | undefined>(bytes: Bytes): Bytes extends undefined ? undefined : Value {
    const value = bytes === undefined ? undefined : decodeValue(this.#settings.valueEncoding, bytes)
    return value as Bytes extends undefined ? undefined : Value
  }
}
