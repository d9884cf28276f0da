// RecordCursor: moves over the operations of a log record (bytes/batch.ts). It sees every write of a database that has
// a cache, so unlike `operationsOf` it creates no objects.

import { keyHash } from '../base/hash.ts'
import { textOf } from '../base/key-text.ts'
import { batchHeaderBytes, kinds } from '../bytes/batch-reader.ts'
import { splitKey } from '../bytes/codec.ts'
import { collectionIdAt, entryOverheadBytes, keyExpiryAt } from './entries.ts'
import type { TextRange } from './sample.ts'
import type { SizedEntry } from './types.ts'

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
