// The keys and sizes of entries, which is all that eviction reads. `readPage` takes them from the stored entries, on a
// thread, and RecordCursor takes them from a record of the log.

import native from '#native'
import { keyHash } from '../base/hash.ts'
import { textOf } from '../base/key-text.ts'
import { batchHeaderBytes, kinds } from '../bytes/batch-reader.ts'
import { splitKey } from '../bytes/codec.ts'
import { trailerOf } from '../collections/structures/field-expiry/trailer.ts'
import { headFlags, idAt, nextPageAt } from '../collections/structures/head.ts'
import { viewOf } from '../collections/structures/memory.ts'
import { attempt } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { EvictionContext } from './types.ts'

/** About what a table needs for an entry besides its key and value. */
const entryOverheadBytes = 16
export const pageEntries = 2_048
const factsPerEntry = 5

/** What decides when a key is evicted. */
export interface Rankable {
  readonly hash: number
  readonly sequence: number
  /** The expiry of the key itself, or Infinity. A hash may expire earlier, with its last field. */
  readonly keyExpiresAt: number
  /** Infinity if the entry does not expire. */
  readonly expiresAt: number
}

/** An entry without its value. Its key is the part of `source` from `keyStart` to before `keyEnd`. */
export interface SizedEntry extends Rankable {
  readonly space: number
  readonly source: Buffer
  readonly keyStart: number
  readonly keyEnd: number
  readonly bytes: number
  /** The id in a head with sub-entries, as latin1 text. */
  readonly collectionId: string | undefined
  /** Whether it is a hash in which fields expire. Only `readPage` sets this. */
  readonly hasTimer?: boolean
}

/** A deleted range, with its keys as latin1 text. Without `lt` it reaches to the end of the space. */
export interface TextRange {
  readonly space: number
  readonly sequence: number
  readonly gte: string
  readonly lt: string | undefined
}

interface EntryPage {
  readonly entries: readonly SizedEntry[]
  /** Where the next page starts; null after the last one. */
  readonly next: Uint8Array | null
}

/** `headBytes` is 0 for a plain value. */
function collectionIdAt(source: Buffer, start: number, headBytes: number): string | undefined {
  const isLarge = headBytes >= nextPageAt && ((source[start + 1] as number) & headFlags.large) !== 0
  return isLarge ? source.latin1Slice(start + idAt, start + nextPageAt) : undefined
}

const hasTimerAt = (source: Buffer, start: number, headBytes: number): boolean =>
  headBytes > 0 && ((source[start + 1] as number) & headFlags.expiring) !== 0

function keyExpiryAt(source: Buffer, start: number, headBytes: number, expiresAt: number): number {
  if (!hasTimerAt(source, start, headBytes)) return expiresAt
  return trailerOf({ value: viewOf(source, start, start + headBytes), isTyped: true })?.keyMs ?? expiresAt
}

/** The page shows the state at the time of the call. */
export async function readPage(
  { engine, time }: EvictionContext,
  space: number,
  start: Uint8Array | null,
  end: Uint8Array | null
): Promise<EntryPage> {
  const page = await outcome(attempt(() => native.listEntries(engine, space, start, end, -1, time.now(), pageEntries)))
  const source = page.bytes
  const facts = new Float64Array(new Uint8Array(page.facts).buffer)
  const entries: SizedEntry[] = []
  for (let at = 0, keyStart = 0; at < facts.length; at += factsPerEntry) {
    const keyEnd = (keyStart + (facts[at] as number)) | 0
    const headBytes = (facts[at + 1] as number) | 0
    const expiresAt = facts[at + 4] || Number.POSITIVE_INFINITY
    entries.push({
      space,
      source,
      keyStart,
      keyEnd,
      hash: keyHash(source, keyStart, keyEnd),
      bytes: keyEnd - keyStart + (facts[at + 2] as number) + entryOverheadBytes,
      sequence: facts[at + 3] as number,
      keyExpiresAt: keyExpiryAt(source, keyEnd, headBytes, expiresAt),
      expiresAt,
      collectionId: collectionIdAt(source, keyEnd, headBytes),
      hasTimer: hasTimerAt(source, keyEnd, headBytes)
    })
    keyStart = keyEnd + headBytes
  }
  const last = page.done ? undefined : entries.at(-1)
  return { entries, next: last === undefined ? null : Buffer.concat([keyOf(last), Buffer.of(0)]) }
}

export const keyOf = ({ source, keyStart, keyEnd }: SizedEntry): Buffer => viewOf(source, keyStart, keyEnd)

/**
 * Moves over the operations of a log record (bytes/batch.ts). It sees every write of a database that has a cache, so
 * unlike `operationsOf` it creates no objects.
 */
export class RecordCursor implements SizedEntry {
  readonly source: Buffer
  type: 'put' | 'del' | 'deleteRange' = 'put'
  space = 0
  keyStart = 0
  keyEnd = 0
  /** Set by `hashKey`. */
  hash = 0
  bytes = 0
  sequence: number
  keyExpiresAt = Number.POSITIVE_INFINITY
  expiresAt = Number.POSITIVE_INFINITY
  collectionId: string | undefined = undefined
  #valueStart = 0
  #at = 0
  #batchEnd = 0

  /** REQUIRES: the engine has accepted the payload. */
  constructor(payload: Buffer, sequenceBefore: number) {
    this.source = payload
    this.sequence = sequenceBefore
  }

  next(): boolean {
    const { source } = this
    while (this.#at === this.#batchEnd) {
      if (this.#at === source.length) return false
      this.#batchEnd += batchHeaderBytes + source.readUInt32LE(this.#at)
      this.#at += batchHeaderBytes
    }
    const kind = source[this.#at++]
    this.keyEnd = this.#varint() + this.#at
    this.space = this.#varint()
    this.keyStart = this.#at
    const hasTime = kind === kinds.putExpiring || kind === kinds.typedExpiring || kind === kinds.expire
    this.expiresAt = hasTime
      ? source.readUInt32LE(this.keyEnd) + source.readUInt32LE(this.keyEnd + 4) * 2 ** 32
      : Number.POSITIVE_INFINITY
    this.#at = hasTime ? this.keyEnd + 8 : this.keyEnd
    const isDelete = kind === kinds.tombstone || kind === kinds.expire
    const valueBytes = isDelete ? 0 : this.#varint()
    const headBytes = kind === kinds.typed || kind === kinds.typedExpiring ? valueBytes : 0
    this.type = isDelete ? 'del' : kind === kinds.rangeTombstone ? 'deleteRange' : 'put'
    this.bytes = this.keyEnd - this.keyStart + valueBytes + entryOverheadBytes
    this.keyExpiresAt = keyExpiryAt(source, this.#at, headBytes, this.expiresAt)
    this.collectionId = collectionIdAt(source, this.#at, headBytes)
    this.#valueStart = this.#at
    this.#at += valueBytes
    this.sequence++
    return true
  }

  hashKey(): void {
    this.hash = keyHash(this.source, this.keyStart, this.keyEnd)
  }

  get value(): Buffer {
    return this.source.subarray(this.#valueStart, this.#at)
  }

  get range(): TextRange {
    const { space, source, sequence } = this
    const end = splitKey(this.value)
    const lt = end.space === space ? textOf(end.key) : undefined
    return { space, sequence, gte: source.latin1Slice(this.keyStart, this.keyEnd), lt }
  }

  #varint(): number {
    let byte = this.source[this.#at++] as number
    let number = byte & 127
    for (let factor = 128; byte >= 128; factor *= 128) {
      byte = this.source[this.#at++] as number
      number += (byte & 127) * factor
    }
    return number
  }
}
