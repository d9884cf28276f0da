// Chain: lists, reads and creates the chunks of an archive. All of its calls end when its signal is aborted.

import { isCorruption, VarveError } from '../../base/errors.ts'
import type { Bucket } from '../buckets/bucket.ts'
import { cataloguePattern } from '../copies/repository/files.ts'
import { type Chunk, type ChunkHeader, damagedChunk, decodeChunk, encodeChunk, type Link } from './log-object.ts'

export interface ListedChunk {
  readonly number: number
  /** 0 if the chunk is missing. */
  readonly bytes: number
}

export interface ChainEnd {
  /** The last chunk; 0 in an empty archive. */
  readonly number: number
  /** The newest base backup; 0 if there is none. */
  readonly base: number
  /** The last chunk since that base that is missing; 0 if there is none. */
  readonly missing: number
}

export interface Stretch {
  /** Its last readable chunk. */
  readonly link: Link
  /** Its last chunk, counting the damaged ones. */
  readonly lastNumber: number
}

/** Most chunks are tiny, so the time of a request limits their rate. */
export const requestsMax = 16
const aheadBytesMax = 32 << 20
/** How many damaged chunks in a row a reader passes to find a readable one. */
const damagedMax = 16

const digitsOf = (number: number): string => String(number).padStart(12, '0')
export const chunkName = (number: number): string => `log/${digitsOf(number)}`
export const bytesOfChunks = (listed: readonly ListedChunk[]): number =>
  listed.reduce((sum, { bytes }) => sum + bytes, 0)

export class Chain {
  readonly bucket: Bucket
  readonly signal: AbortSignal

  constructor(bucket: Bucket, signal: AbortSignal) {
    this.bucket = bucket
    this.signal = signal
  }

  damage(number: number, fault: string): VarveError {
    return damagedChunk(this.bucket.urlOf(chunkName(number)), fault)
  }

  /** The existing chunks from `first` to `last`. */
  async *list(first: number, last = Number.POSITIVE_INFINITY): AsyncGenerator<ListedChunk> {
    const options = { after: digitsOf(Math.max(0, first - 1)), signal: this.signal }
    for await (const { name, bytes } of this.bucket.list('log', options)) {
      if (!/^\d{12}$/.test(name)) continue
      if (Number(name) > last) return
      yield { number: Number(name), bytes }
    }
  }

  /** Like `list`, and with the first chunk of each run of missing ones. */
  async listExpected(first: number, last: number): Promise<ListedChunk[]> {
    const listed: ListedChunk[] = []
    let next = first
    for await (const one of this.list(first, last)) {
      if (one.number > next) listed.push({ number: next, bytes: 0 })
      listed.push(one)
      next = one.number + 1
    }
    if (next <= last) listed.push({ number: next, bytes: 0 })
    return listed
  }

  /** The oldest chunk; undefined if there is none. */
  async firstNumber(): Promise<number | undefined> {
    for await (const { number } of this.list(1)) return number
    return undefined
  }

  /** Lists only the chunks since the newest base, or since `known`. */
  async findEnd(known = 0): Promise<ChainEnd> {
    let base = 0
    for await (const { name } of this.bucket.list('backups', { signal: this.signal })) {
      base = Math.max(base, Number(cataloguePattern.exec(`backups/${name}`)?.[1] ?? 0))
    }
    const first = Math.max(1, base, known)
    let [number, missing] = [first - 1, 0]
    for await (const one of this.list(first)) {
      if (one.number > number + 1) missing = one.number - 1
      number = one.number
    }
    if (number >= first) return { number, base, missing }
    if (known > base) return this.findEnd()
    if (base === 0 || (await this.firstNumber()) !== undefined) return { number: base, base, missing: base }
    const text = `${this.bucket.url} holds backups without a log. Give the archive a URL of its own.`
    throw new VarveError('VARVE_INVALID_ARGUMENT', text)
  }

  async read(number: number): Promise<Chunk> {
    const name = chunkName(number)
    const bytes = await this.bucket.get(name, { signal: this.signal })
    if (bytes === undefined) throw this.damage(number, 'is missing')
    return decodeChunk(this.bucket.urlOf(name), number, bytes)
  }

  /** The header of the last chunk. Without it, a writer cannot tell whose archive it is. */
  async readLast(number: number): Promise<Link> {
    try {
      return (await this.read(number)).link
    } catch (error) {
      if (!isCorruption(error)) throw error
      const text = `${error.message} Delete it, and the catalogue of that number if there is one, or use another URL.`
      throw new VarveError(error.code, text, { file: error.file })
    }
  }

  /** When the store has received this chunk, by its own clock. */
  async receivedMs(number: number): Promise<number> {
    const options = { after: digitsOf(number - 1), signal: this.signal }
    for await (const { modifiedMs } of this.bucket.list('log', options)) return modifiedMs
    return 0
  }

  /** Begins to read the next chunks while the caller works on one. */
  *readAhead(listed: readonly ListedChunk[]): Generator<readonly [ListedChunk, Promise<Chunk>]> {
    const reads: Promise<Chunk>[] = []
    let [next, aheadBytes] = [0, 0]
    for (const one of listed) {
      while (next < listed.length && reads.length < requestsMax && aheadBytes < aheadBytesMax) {
        const { number, bytes } = listed[next++] as ListedChunk
        const read = this.read(number)
        read.catch(() => undefined)
        reads.push(read)
        aheadBytes += bytes
      }
      yield [one, reads.shift() as Promise<Chunk>]
      aheadBytes -= one.bytes
    }
  }

  /** The stretches up to this chunk, the newest first. */
  async *stretches(number: number): AsyncGenerator<Stretch> {
    const first = (await this.firstNumber()) ?? 1
    for (let lastNumber = number; lastNumber >= first; ) {
      const link = await this.#lastReadable(lastNumber, Math.max(first, lastNumber - damagedMax))
      yield { link, lastNumber }
      lastNumber = link.stretch.number - 1
    }
  }

  async #lastReadable(number: number, least: number): Promise<Link> {
    try {
      return (await this.read(number)).link
    } catch (error) {
      if (!isCorruption(error) || number <= least) throw error
      return this.#lastReadable(number - 1, least)
    }
  }

  /** Resolves to undefined if the chunk exists already. */
  async create(header: ChunkHeader, packed?: Buffer): Promise<ReturnType<typeof encodeChunk> | undefined> {
    const options = { signal: this.signal }
    const chunk = encodeChunk(header, packed)
    await this.bucket.checkConditionalWrites(options)
    return (await this.bucket.create(chunkName(header.number), chunk.bytes, options)) ? chunk : undefined
  }
}
