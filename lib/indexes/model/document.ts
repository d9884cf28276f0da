// Document: what an index reads at a key, which is a value or a hash. It is decoded once for all indexes.

import { noop } from '../../base/empty.ts'
import { bytesOf } from '../../base/key-text.ts'
import type { WorkCounter } from '../../base/slices.ts'
import type { Entry, Source, Steps } from '../../base/source.ts'
import { StoredHash } from '../../collections/structures/hash.ts'
import { hasFieldExpiry, isDamagedCollection, knownTypeOf } from '../../collections/structures/head.ts'
import { type CollectionStore, defaultThresholds } from '../../collections/structures/store.ts'
import { checkingJsonSize, checkJsonSize, DocumentTooLarge } from './heap-bound.ts'
import { parseLongJson } from './long-json.ts'

/** A source, and the numbers that it has for the spaces that indexes use. */
export interface IndexSource {
  readonly source: Source
  readonly documents: number
  readonly system: number
  /** Returns the space that has the entries of the index with this id. */
  entriesOf(id: number): number
}

export interface Field {
  readonly value: Buffer
  /** The time at which the field expires, by itself or with its key. */
  readonly expiresAt: number | undefined
}

/** A value or a hash at a key. A read of a hash may throw a CacheMiss, and can be repeated after it. */
export interface Document {
  /** The key, as latin1 text. */
  readonly key: string
  readonly kind: 'value' | 'hash'
  /** The time at which the key expires. A hash also expires with its last field. */
  readonly expiresAt: number | undefined
  /** The value, or the head of the hash. */
  readonly bytes: Buffer
  /** The length of `bytes`, and of the fields that were read. */
  readonly size: number
  /** Returns the parsed JSON, which all callers share; undefined for other data. It may throw a DocumentTooLarge. */
  json(): unknown
  /** Returns the steps after which `json` takes no time; undefined if it needs none. */
  parsing?(counter: WorkCounter): Steps<void> | undefined
  /** Returns a field of a hash; undefined if the field is missing or has expired, or if the document is a value. */
  field(name: string): Field | undefined
}

const unparsed = Symbol('unparsed')
/** A longer text is parsed in slices, which takes up to twice the time. */
const parsedAtOnceBytesMax = 2 ** 18

export function jsonOf(bytes: Buffer): unknown {
  try {
    return mayBeJson(bytes[0]) ? JSON.parse(bytes.utf8Slice(0, bytes.length)) : undefined
  } catch {
    return undefined
  }
}

/** Parses the value or a field at a key, as `jsonOf` does. It throws a DocumentTooLarge if the heap is too small. */
export function boundedJsonOf(key: string, bytes: Buffer): unknown {
  if (mayBeJson(bytes[0])) checkJsonSize(key, bytes)
  return jsonOf(bytes)
}

// A failed parse costs several microseconds, and the plain strings of a server share their space with its documents.
const mayBeJson = (first = 0): boolean => '{["-0123456789tfn \t\r\n'.includes(String.fromCharCode(first))

export const earlier = (a: number | undefined, b: number | undefined): number | undefined =>
  a === undefined || (b !== undefined && b < a) ? b : a

/** Whether it is a hash in which some field has an expiry of its own. Only a write changes that. */
export const hasExpiringFields = ({ kind, bytes }: Document): boolean => kind === 'hash' && hasFieldExpiry(bytes)

export class ValueDocument implements Document {
  readonly kind = 'value'
  readonly key: string
  readonly bytes: Buffer
  readonly expiresAt: number | undefined
  readonly size: number
  #json: unknown = unparsed

  constructor(key: string, bytes: Buffer, expiresAt?: number) {
    this.key = key
    this.bytes = bytes
    this.size = bytes.length
    this.expiresAt = expiresAt
  }

  json(): unknown {
    if (this.#json === unparsed) this.#json = boundedJsonOf(this.key, this.bytes)
    if (this.#json instanceof DocumentTooLarge) throw this.#json
    return this.#json
  }

  parsing(counter: WorkCounter): Steps<void> | undefined {
    const isLong = this.size > parsedAtOnceBytesMax && this.#json === unparsed && mayBeJson(this.bytes[0])
    return isLong ? this.#parse(counter) : undefined
  }

  *#parse(counter: WorkCounter): Steps<void> {
    try {
      yield* checkingJsonSize(this.key, this.bytes, counter)
      this.#json = yield* parseLongJson(this.bytes, counter)
    } catch (error) {
      if (error instanceof DocumentTooLarge) this.#json = error
      else if (error instanceof SyntaxError) this.#json = undefined
      else throw error
    }
  }

  field(): undefined {
    return undefined
  }
}

/** The bytes of recent field names. The cache is bounded, because a query may ask for any name. */
const names = new Map<string, Buffer>()
const namesMax = { count: 1024, length: 256 } as const

function bytesOfName(name: string): Buffer {
  const known = names.get(name)
  if (known !== undefined) return known
  if (names.size === namesMax.count) names.clear()
  const bytes = Buffer.from(name)
  if (name.length <= namesMax.length) names.set(name, bytes)
  return bytes
}

export class HashDocument implements Document {
  readonly kind = 'hash'
  readonly key: string
  readonly bytes: Buffer
  readonly expiresAt: number | undefined
  /** Whether a read has found parts of the hash missing, as in a move between shards. The field counts as absent. */
  isDamaged = false
  size: number
  readonly #at: Pick<IndexSource, 'source' | 'system'>
  readonly #entry: Entry
  readonly #fields = new Map<string, Field | undefined>()
  #hash: StoredHash | undefined

  constructor(at: Pick<IndexSource, 'source' | 'system'>, key: string, entry: Entry) {
    this.key = key
    this.bytes = entry.value
    this.size = entry.value.length
    this.expiresAt = entry.expiresAt
    this.#at = at
    this.#entry = entry
  }

  /** Returns the stored hash, for a scan of all fields. It counts no work, so the caller has to end its own slices. */
  hash(): StoredHash {
    this.#hash ??= new StoredHash(readOnlyStore(this.#at), bytesOf(this.key), this.#entry)
    return this.#hash
  }

  json(): undefined {
    return undefined
  }

  field(name: string): Field | undefined {
    if (this.#fields.has(name)) return this.#fields.get(name)
    let field: Field | undefined
    try {
      const hash = this.hash()
      const bytes = bytesOfName(name)
      const value = hash.get(bytes)
      field = value && { value, expiresAt: earlier(this.expiresAt, hash.expiryOf(bytes)) }
    } catch (error) {
      if (!isDamagedCollection(error)) throw error
      this.isDamaged = true
    }
    this.#fields.set(name, field)
    this.size += field?.value.length ?? 0
    return field
  }
}

/** Returns the document of an entry, if it is a plain value or a hash. REQUIRES: it was read with its value. */
export function documentOf(
  at: Pick<IndexSource, 'source' | 'system'>,
  key: string,
  entry: Entry | undefined
): ValueDocument | HashDocument | undefined {
  if (entry === undefined) return undefined
  if (entry.isTyped !== true) return new ValueDocument(key, entry.value, entry.expiresAt)
  return knownTypeOf(entry.value) === 'hash' ? new HashDocument(at, key, entry) : undefined
}

export function documentAt(
  at: IndexSource,
  key: string,
  keyBytes: Uint8Array = bytesOf(key)
): ValueDocument | HashDocument | undefined {
  const entry = at.source.get(at.documents, keyBytes, true)
  // The sources of a cluster return an entry until its expiry is logged.
  if (entry?.expiresAt !== undefined && entry.expiresAt <= at.source.nowMs) return undefined
  return documentOf(at, key, entry)
}

function refuse(): never {
  throw new TypeError('An index only reads the fields of a hash.')
}

const readOnlyStore = ({ source, system }: Pick<IndexSource, 'source' | 'system'>): CollectionStore => ({
  spaceName: '',
  thresholds: defaultThresholds,
  nowMs: source.nowMs,
  isSliceOver: false,
  getSubkey: (key, wantsValue) => source.get(system, key, wantsValue)?.value,
  pageSubkeys: (range, limits) => source.page(system, range, limits),
  spend: noop,
  forget: noop,
  get: refuse,
  random: refuse,
  randomBytes: refuse,
  putHead: refuse,
  delHead: refuse,
  putSubkey: refuse,
  delSubkey: refuse,
  deleteSubkeys: refuse,
  flush: refuse
})
