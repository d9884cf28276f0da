// Chain: lists, reads and creates the log objects of an archive. All of its calls end when its signal is aborted.
//
// In a versioned bucket, each pruned log object leaves a delete marker, and S3 needs tens of seconds to list past
// millions of them. So listings begin at a base or at a log object that is known to exist.

import { isCorruption, VarveError } from '../../../base/errors.ts'
import type { Disk } from '../../../disk/fs.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import { isCold } from '../../buckets/cold.ts'
import type { Keyring } from '../../copies/keyring.ts'
import { cataloguePattern, digitsOf } from '../../copies/repository/files.ts'
import {
  damagedLogObject,
  decodeLogObject,
  type EncodedObject,
  encodeLogObject,
  type Link,
  type LogObject,
  type LogObjectHeader
} from './log-object.ts'
import { freeIfLong, isSealedBodyIntact, sealLogObject, unsealLogObject } from './sealing.ts'

export interface ListedObject {
  readonly number: number
  /** 0 if the log object is missing. */
  readonly bytes: number
  /** By the clock of the store. */
  readonly modifiedMs?: number
  readonly storageClass?: string | undefined
}

export interface ChainEnd {
  /** The last log object; 0 in an empty archive. */
  readonly number: number
  /** The newest base backup; 0 if there is none. */
  readonly base: number
}

export interface Stretch {
  /** Its last readable log object. */
  readonly link: Link
  /** Its last log object, counting the damaged ones. */
  readonly lastNumber: number
}

/** Most log objects are tiny, so the time of a request limits their rate. */
export const requestsMax = 16
const aheadBytesMax = 32 << 20
/** How many damaged log objects in a row a reader passes to find a readable one. */
export const damagedMax = 16
/** The size of a page of a listing. */
export const pageObjects = 1000

/** The name of a log object within its folder. */
export const logNamePattern: RegExp = /^\d{12}$/
export const logObjectName = (number: number): string => `log/${digitsOf(number)}`
export const bytesOfObjects = (listed: readonly ListedObject[]): number =>
  listed.reduce((sum, { bytes }) => sum + bytes, 0)

/** An object with another key or a later format does not count, because it may be that of another writer. */
export const isDamagedOrCold = (error: unknown): boolean => isCorruption(error) || isCold(error)

export function unlessDamagedOrCold(error: unknown): undefined {
  if (!isDamagedOrCold(error)) throw error
  return undefined
}

export interface ChainKeys {
  /** Opens the log objects that are read. */
  readonly keyring: Keyring
  /** Its data key, if it has one, seals the log objects that are created. */
  readonly disk: Pick<Disk, 'key' | 'executor'>
}

export class Chain {
  readonly bucket: Bucket
  readonly signal: AbortSignal
  readonly keys: ChainKeys | undefined

  /** Without keys, it reads only the headers of encrypted log objects. */
  constructor(bucket: Bucket, signal: AbortSignal, keys?: ChainKeys) {
    this.keys = keys
    this.bucket = bucket
    this.signal = signal
  }

  damage(number: number, fault: string): VarveError {
    return damagedLogObject(this.bucket.urlOf(logObjectName(number)), fault)
  }

  /** The existing log objects from `first` to `last`. The pages of a long log without holes are listed side by side. */
  async *list(first: number, last = Number.POSITIVE_INFINITY): AsyncGenerator<ListedObject> {
    let next = first
    let count = 0
    // Each listing of a directory reads all of its names.
    const countMax = this.bucket.url.startsWith('file:') ? Number.POSITIVE_INFINITY : 3 * pageObjects
    for await (const one of this.#listInTurn(first, last)) {
      yield one
      next = one.number + 1
      if (++count === countMax) break
    }
    if (count < countMax) return
    for (let isFull = true; isFull;) {
      const length = Math.min(requestsMax, Math.ceil(count / pageObjects / 2))
      const starts = Array.from({ length }, (_, at) => next + at * pageObjects)
      const pageAt = (start: number) =>
        Array.fromAsync(this.#listInTurn(start, Math.min(last, start + pageObjects - 1)))
      for (const page of await Promise.all(starts.map(pageAt))) {
        yield* page
        next = (page.at(-1)?.number ?? next - 1) + 1
        count += page.length
        // The writer may have filled this page before the next one was listed, which would look like a hole.
        isFull = page.length === pageObjects
        if (!isFull) break
      }
    }
    yield* this.#listInTurn(next, last)
  }

  async *#listInTurn(first: number, last: number): AsyncGenerator<ListedObject> {
    if (first > last) return
    const options = { after: digitsOf(Math.max(0, first - 1)), signal: this.signal }
    for await (const { name, tag: _, ...rest } of this.bucket.list('log', options)) {
      if (!logNamePattern.test(name)) continue
      if (Number(name) <= last) yield { number: Number(name), ...rest }
      if (Number(name) >= last) return
    }
  }

  /** Like `list`, and with the first log object of each range of missing ones. */
  async listExpected(first: number, last: number): Promise<ListedObject[]> {
    const listed: ListedObject[] = []
    let next = first
    for await (const one of this.list(first, last)) {
      if (one.number > next) listed.push({ number: next, bytes: 0 })
      listed.push(one)
      next = one.number + 1
    }
    if (next <= last) listed.push({ number: next, bytes: 0 })
    return listed
  }

  /** Uses a listing, because S3 may answer a read of a missing object with "access denied". */
  async has(number: number): Promise<boolean> {
    const startsWith = digitsOf(number)
    const found = await Array.fromAsync(this.bucket.list('log', { startsWith, signal: this.signal }))
    return found.some(({ name }) => name === startsWith)
  }

  /** The oldest log object; undefined if there is none. It may overlook those before a gap below the oldest base. */
  async firstNumber(): Promise<number | undefined> {
    if (await this.has(1)) return 1
    const [oldest = 1] = await this.#bases()
    let first = await this.#firstFrom(oldest)
    if (first === undefined) return oldest > 1 ? this.#firstFrom(1) : undefined
    if (!(await this.has(oldest - 1))) return first
    // Pruning has removed bases, but not yet all of their log.
    for (;;) {
      const earlier: number = (await this.#firstFrom(first - pageObjects)) ?? first
      if (earlier >= first) return earlier
      first = earlier
    }
  }

  async #firstFrom(first: number): Promise<number | undefined> {
    for await (const { number } of this.list(first)) return number
    return undefined
  }

  /** The numbers of the base backups, in ascending order. */
  async #bases(): Promise<number[]> {
    const listed = await Array.fromAsync(this.bucket.list('backups', { signal: this.signal }))
    const ids = listed.flatMap(({ name }) => cataloguePattern.exec(`backups/${name}`)?.[1] ?? [])
    return ids.map(Number).sort((a, b) => a - b)
  }

  /** 0 if there is none. */
  async newestBase(): Promise<number> {
    return (await this.#bases()).at(-1) ?? 0
  }

  /** The last log object; undefined if there is none from `first` on. */
  async lastFrom(first: number): Promise<ListedObject | undefined> {
    let last: ListedObject | undefined
    for await (const one of this.list(first)) last = one
    return last
  }

  /** Lists only the log objects since the newest base, or since `known`. */
  async findEnd(known = 0): Promise<ChainEnd> {
    const base = await this.newestBase()
    const last = await this.lastFrom(Math.max(1, base, known))
    if (last !== undefined) return { number: last.number, base }
    if (known > base) return this.findEnd()
    if (base === 0 || (await this.firstNumber()) !== undefined) return { number: base, base }
    const text = `${this.bucket.url} holds backups without a log. Give the archive a URL of its own.`
    throw new VarveError('VARVE_INVALID_ARGUMENT', text)
  }

  async read(number: number): Promise<LogObject> {
    const name = logObjectName(number)
    const bytes = await this.bucket.get(name, { signal: this.signal })
    if (bytes === undefined) throw this.damage(number, 'is missing')
    const object = decodeLogObject(this.bucket.urlOf(name), number, bytes)
    if (object.link.key === undefined) return object
    if (!isSealedBodyIntact(object)) throw this.damage(number, 'does not match its checksum')
    const key = this.keys?.keyring.unwrap(object.link.key)
    if (this.keys === undefined || key === undefined) return object
    const unsealed = await unsealLogObject(this.keys.disk.executor, key, object)
    if (unsealed === undefined) throw this.damage(number, 'is not authentic')
    return unsealed
  }

  /** Throws if the log object needs another key, or is plain although the keys require authentic ones. */
  checkKey({ number, key }: Link): void {
    this.keys?.keyring.check(key, this.bucket.urlOf(logObjectName(number)))
  }

  /** The header of the last log object. If that is damaged, the error says what to do. */
  async readLast(number: number): Promise<Link> {
    try {
      return (await this.read(number)).link
    } catch (error) {
      if (!isCorruption(error)) throw error
      const text = `${error.message} Delete it, and the catalogue of that number if there is one, or use another URL.`
      throw new VarveError(error.code, text, { cause: error, file: error.file })
    }
  }

  /** When the store has received this log object, by its own clock. */
  async receivedMs(number: number): Promise<number> {
    for await (const { modifiedMs = 0 } of this.list(number)) return modifiedMs
    return 0
  }

  /** Begins to read the next log objects while the caller works on one. */
  *readAhead(listed: readonly ListedObject[]): Generator<readonly [ListedObject, Promise<LogObject>]> {
    const reads: Promise<LogObject>[] = []
    let next = 0
    let aheadBytes = 0
    for (const one of listed) {
      while (next < listed.length && reads.length < requestsMax && aheadBytes < aheadBytesMax) {
        const { number, bytes } = listed[next++] as ListedObject
        const read = this.read(number)
        read.catch(() => undefined)
        reads.push(read)
        aheadBytes += bytes
      }
      yield [one, reads.shift() as Promise<LogObject>]
      aheadBytes -= one.bytes
    }
  }

  /** The stretches up to this log object, the newest first. */
  async *stretches(number: number): AsyncGenerator<Stretch> {
    const first = (await this.firstNumber()) ?? 1
    for (let lastNumber = number; lastNumber >= first;) {
      const link = await this.#lastReadable(lastNumber, Math.max(first, lastNumber - damagedMax))
      yield { link, lastNumber }
      lastNumber = link.stretch.number - 1
    }
  }

  async #lastReadable(number: number, least: number): Promise<Link> {
    try {
      return (await this.read(number)).link
    } catch (error) {
      if (!isDamagedOrCold(error) || number <= least) throw error
      return this.#lastReadable(number - 1, least)
    }
  }

  /** Resolves to undefined if the log object exists already. */
  async create(header: LogObjectHeader, packed?: Buffer): Promise<EncodedObject | undefined> {
    const options = { signal: this.signal }
    const disk = this.keys?.disk
    const object = disk?.key
      ? await sealLogObject(disk.executor, disk.key, header, packed)
      : encodeLogObject(header, packed)
    try {
      await this.bucket.checkConditionalWrites(options)
      return (await this.bucket.create(logObjectName(header.number), object.bytes, options)) ? object : undefined
    } catch (error) {
      // Each attempt in an outage packs the records again. An aborted request may still be reading them.
      if ((error as VarveError).code === 'VARVE_BUCKET') freeIfLong(object.bytes)
      throw error
    }
  }
}
