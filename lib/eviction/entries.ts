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
import { callNative } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { EvictionContext } from './types.ts'

/** The approximate bytes that a table needs for an entry besides its key and value. */
const entryOverheadBytes = 16
export const pageEntries = 2_048
const factsPerEntry = 5

export interface Rankable {
  readonly hash: number
  readonly sequence: number
  /** The time at which the key itself expires, or Infinity. */
  readonly keyExpiresAt: number
  /** The time at which the entry expires, or Infinity. A hash expires before its key if all of its fields do. */
  readonly expiresAt: number
}

/** An entry without its value. Its key is the part of `source` from `keyStart` to before `keyEnd`. */
export interface SizedEntry extends Rankable {
  readonly space: number
  readonly source: Buffer
  readonly keyStart: number
  readonly keyEnd: number
  readonly bytes: number
  /** The id of the collection as latin1 text, if the entry is a head with subkeys. */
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
  /** The key at which the next page starts; null after the last page. */
  readonly next: Uint8Array | null
}

/** `headBytes` is 0 for a plain value, here and in the next two functions. */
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

/** Reads up to `pageEntries` entries of a space, as they are at the time of the call. */
export async function readPage(
  { engine, time }: EvictionContext,
  space: number,
  start: Uint8Array | null,
  end: Uint8Array | null
): Promise<EntryPage> {
  const page = await outcome(
    callNative(() => native.listEntries(engine, space, start, end, -1, time.now(), pageEntries))
  )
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

/** Moves over the operations of a log record. It sees every write, so unlike `operationsOf` it creates no objects. */
export class RecordCursor implements SizedEntry {
  readonly source: Buffer
  type: 'put' | 'del' | 'deleteRange' = 'put'
  space = 0
  keyStart = 0
  keyEnd = 0
  /** The hash of the key. It is valid only after `hashKey`, which most operations do not need. */
  hash = 0
  bytes = 0
  sequence: number
  keyExpiresAt = Number.POSITIVE_INFINITY
  expiresAt = Number.POSITIVE_INFINITY
  collectionId: string | undefined = undefined
  #valueStart = 0
  #at = 0
  #batchEnd = 0

  /** REQUIRES: the engine has accepted the payload, because the cursor does not check it. */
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
