// Bucket: the objects below a URL, in S3 or in a directory. It adds encryption and cancellation to an ObjectStore, whose
// invariants (store.ts) hold here too. Secrets are kept in private fields, so printing a Bucket does not show them.

import native from '#native'
import { abortedError, checkSignal, onAbort } from '../../base/abort.ts'
import type { Cancel } from '../../base/clock.ts'
import { VarveError } from '../../base/errors.ts'
import { checkPermission } from '../../base/permissions.ts'
import { timers } from '../../base/timers.ts'
import { Disk } from '../../disk/fs.ts'
import { type BucketOptions, checkBucketOptions, parseLocation } from '../../options/bucket.ts'
import { type Environment, realEnvironment } from '../../options/options.ts'
import { parseKey } from '../../options/values.ts'
import { S3Client } from './aws/s3-client.ts'
import { S3Store } from './aws/s3-store.ts'
import { type Chunks, joined, sizeOf } from './chunks.ts'
import { coldError, isColdClass } from './cold.ts'
import {
  decrypt,
  decryptedSize,
  encrypt,
  encryptedSize,
  headerBytes,
  refuseEncrypted,
  saltBytes,
  saltOf
} from './encryption.ts'
import { FileStore } from './file-store.ts'
import type { OutageWait } from './outage.ts'
import {
  bucketError,
  type Call,
  type ListedObject,
  type NameFilter,
  noConditionalWrites,
  type ObjectStore,
  type Page
} from './store.ts'

export interface CallOptions {
  readonly signal?: AbortSignal | undefined
  /** How often each request is sent at most. Default: 5, and more in a view that waits through outages. */
  readonly attempts?: number | undefined
}

interface UploadOptions extends CallOptions {
  /** The caller gives up the chunks, so they need not wait for the garbage collector. `size` must then be exact. */
  readonly mayFree?: boolean
}

/** What all views of a bucket have in common. */
interface Root {
  readonly url: string
  readonly store: ObjectStore
  readonly environment: Environment
  readonly key: Buffer | undefined
  readonly isConditional: boolean
  readonly closing: AbortController
  readonly running: Set<Promise<unknown>>
  /** When `refuseCold` has read each object, the oldest first. */
  readonly readMs: Map<string, number>
  isProbed: boolean
}

export const probeName = '.varve-probe'
/** An aborted call has this time to remove what it has begun. It then rejects even if its disk hangs. */
const graceMs = 1000
/** `get` holds an object in memory. */
const getBytesMax = 2 ** 31 - 1
/** Intelligent-Tiering makes an object cold at the earliest 90 days after its last read. */
const warmMs = 60 * 86_400_000
const warmObjectsMax = 100_000

// A generator that waits for the next range would otherwise keep the last one in memory.
function* drained(chunks: Buffer[]): Generator<Buffer> {
  while (chunks.length > 0) yield chunks.shift() as Buffer
}

export interface BucketAccess extends BucketOptions {
  /** New folders of a `file:` URL are no more readable than this path (disk/access.ts). */
  readonly source?: string | undefined
}

/** Makes no request. The bucket has threads of its own, so a slow directory does not delay a database. */
export function openBucket(
  url: string,
  options: BucketAccess = {},
  environmentOf: () => Environment = realEnvironment
): Bucket {
  checkBucketOptions(url, options)
  const location = parseLocation(url)
  const key = options.encryptionKey === undefined ? undefined : parseKey(options.encryptionKey)
  if (location.kind === 'file') checkPermission('read', location.path)
  const environment = environmentOf()
  const { random } = environment
  const disk = new Disk(environment.fs, environment.executor)
  const closing = new AbortController()
  const store =
    location.kind === 'file'
      ? new FileStore(disk, location.path, random, options.source)
      : new S3Store(new S3Client(location.bucket, { ...options }, disk, random, closing.signal), location)
  const isConditional = options.requireConditionalWrites !== false
  const root = { url: location.url, store, environment, key, isConditional, closing, isProbed: false }
  return new Bucket({ ...root, running: new Set(), readMs: new Map() }, '')
}

export class Bucket {
  /** Contains no secret. */
  readonly url: string
  readonly #root: Root
  /** Empty, or ends with "/". */
  readonly #prefix: string
  readonly #outage: OutageWait | undefined

  constructor(root: Root, prefix: string, outage?: OutageWait) {
    this.#outage = outage
    this.#root = root
    this.#prefix = prefix
    this.url = `${root.url}/${prefix}`.slice(0, -1)
  }

  urlOf(name: string): string {
    return `${this.url}/${name}`
  }

  /** A view of a folder. Encrypted objects stay bound to their names below the URL of `openBucket`. */
  at(folder: string): Bucket {
    return new Bucket(this.#root, this.#prefixOf(folder), this.#outage)
  }

  /** A view for the requests of one transfer. */
  waitingWith(outage: OutageWait | undefined): Bucket {
    return outage === undefined ? this : new Bucket(this.#root, this.#prefix, outage)
  }

  /** A name that no other writer chooses. */
  randomName(): string {
    return Buffer.from(this.#root.environment.random(12)).toString('hex')
  }

  /** Closes all views, and aborts their calls. */
  close(): void {
    const { closing, running, environment } = this.#root
    if (closing.signal.aborted) return
    closing.abort()
    void Promise.allSettled(running).then(() => native.release(environment.executor))
  }

  async get(name: string, options: CallOptions = {}): Promise<Buffer | undefined> {
    try {
      return await joined(await Array.fromAsync(this.download(name, options, getBytesMax)))
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_NOT_FOUND') return undefined
      throw error
    }
  }

  /** Throws VARVE_NOT_FOUND if there is no such object. The caller may free the chunks. */
  download(name: string, options: CallOptions = {}, bytesMax = Number.POSITIVE_INFINITY): AsyncIterable<Buffer> {
    const { key } = this.#root
    const stored = this.#read(name, options, bytesMax)
    return key === undefined ? stored : decrypt(key, this.#prefix + name, this.urlOf(name), stored)
  }

  put(name: string, bytes: Uint8Array, options: CallOptions = {}): Promise<void> {
    return this.upload(name, bytes.length, [bytes], options)
  }

  /** Stores nothing if `content` throws. `size` only chooses the size of the parts. */
  upload(name: string, size: number, content: Chunks, options: UploadOptions = {}): Promise<void> {
    const { store, key } = this.#root
    const storedSize = key === undefined ? size : encryptedSize(size)
    const stored = this.#encode(name, content)
    return this.#run(options, (call) => store.write(this.#prefix + name, storedSize, stored, call, options.mayFree))
  }

  /** Whether the store confirms, without a download, that an object has this content. False proves nothing. It frees the chunks. */
  hasDigestOf(name: string, size: number, content: Chunks, options: CallOptions = {}): Promise<boolean> {
    const { store, key } = this.#root
    const path = this.#prefix + name
    return this.#run(options, async (call) => {
      const start = await store.read(path, 0, call, headerBytes)
      if (start === undefined || store.digestOf === undefined) return false
      if (key === undefined) return start.tag.includes(await store.digestOf(size, content))
      // The salt may be used again, because these bytes never leave the process.
      const stored = encrypt(key, saltOf(start.chunks), path, content)
      return start.tag.includes(await store.digestOf(encryptedSize(size), stored))
    })
  }

  /**
   * Creates an object, or returns false if it exists. If a reply is lost, an object with the same stored bytes counts as
   * created by this call.
   */
  async create(name: string, bytes: Uint8Array, options: CallOptions = {}): Promise<boolean> {
    const { store, isConditional } = this.#root
    if (!isConditional) {
      const isNew = (await this.#run(options, (call) => store.read(this.#prefix + name, 0, call))) === undefined
      if (isNew) await this.put(name, bytes, options)
      return isNew
    }
    const chunks = await Array.fromAsync(this.#encode(name, [bytes]))
    const creation = await this.#run(options, (call) => store.create(this.#prefix + name, chunks, call))
    if (creation !== 'unsure') return creation === 'created'
    const found = await joined(await Array.fromAsync(this.#read(name, options, getBytesMax)))
    return found.equals(await joined(chunks))
  }

  /** Succeeds also if there is no such object. */
  delete(name: string, options: CallOptions = {}): Promise<void> {
    return this.#run(options, (call) => this.#root.store.delete(this.#prefix + name, call))
  }

  /** The objects directly in a folder, in ascending order. Their sizes are those before the encryption. */
  async *list(folder: string, options: CallOptions & NameFilter = {}): AsyncGenerator<ListedObject> {
    for await (const { objects } of this.#pages(folder, options)) {
      for (const one of objects) yield this.#root.key === undefined ? one : { ...one, bytes: decryptedSize(one.bytes) }
    }
  }

  /** Rejects if a listed object is cold (cold.ts). A listing does not show that for Intelligent-Tiering, but a read does. */
  async refuseCold(name: string, storageClass: string | undefined, options: CallOptions = {}): Promise<void> {
    if (isColdClass(storageClass)) throw coldError(this.urlOf(name), storageClass as string)
    if (storageClass !== 'INTELLIGENT_TIERING') return
    const { store, readMs } = this.#root
    for (const [oldest, ms] of readMs) {
      if (timers.monotonicMs() - ms < warmMs && readMs.size <= warmObjectsMax) break
      readMs.delete(oldest)
    }
    if (readMs.has(this.#prefix + name)) return
    await this.#run(options, (call) => store.read(this.#prefix + name, 0, call, 1))
    readMs.set(this.#prefix + name, timers.monotonicMs())
  }

  /** The folders directly in a folder, in ascending order. A store may go on listing a folder that has become empty. */
  async folders(folder: string, options: CallOptions & NameFilter = {}): Promise<string[]> {
    const names = new Set<string>()
    for await (const { folders } of this.#pages(folder, options)) for (const name of folders) names.add(name)
    return [...names].sort()
  }

  /** Rejects with VARVE_UNSUPPORTED if `create` would replace an object, unless the user has accepted that. */
  async checkConditionalWrites(options: CallOptions = {}): Promise<void> {
    const root = this.#root
    if (root.isProbed || !root.isConditional) return
    // The object stays. So its name can be fixed, and neither a crash nor a concurrent probe needs any care.
    const create = (call: Call) => root.store.create(probeName, [Buffer.from('varve\n')], call)
    const isAccepted = async () => (await this.#run(options, create)) === 'created'
    if ((await isAccepted()) && (await isAccepted())) throw noConditionalWrites(root.url)
    root.isProbed = true
  }

  #prefixOf(folder: string): string {
    return folder === '' ? this.#prefix : `${this.#prefix}${folder}/`
  }

  #encode(name: string, content: Chunks): Chunks {
    const { key, environment } = this.#root
    return key === undefined ? content : encrypt(key, environment.random(saltBytes), this.#prefix + name, content)
  }

  async *#read(name: string, options: CallOptions, bytesMax: number): AsyncGenerator<Buffer> {
    const { store, key } = this.#root
    const file = this.urlOf(name)
    const read = (offset: number) => this.#run(options, (call) => store.read(this.#prefix + name, offset, call))
    let range = await read(0)
    if (range === undefined) throw new VarveError('VARVE_NOT_FOUND', `There is no object ${file}.`, { file })
    const { objectBytes, tag } = range
    if (objectBytes > bytesMax) {
      throw new VarveError('VARVE_CORRUPTION', `${file} has more bytes than varve wrote: ${objectBytes}.`, { file })
    }
    if (key === undefined) refuseEncrypted(file, range.chunks)
    let offset = sizeOf(range.chunks)
    yield* drained(range.chunks)
    while (offset < objectBytes) {
      range = await read(offset)
      if (range?.tag !== tag || sizeOf(range.chunks) === 0) {
        throw bucketError(`${file} was replaced or removed while it was read. Try again.`)
      }
      offset += sizeOf(range.chunks)
      yield* drained(range.chunks)
    }
  }

  async *#pages(folder: string, options: CallOptions & NameFilter): AsyncGenerator<Page> {
    let next: Page['next'] = (call) => this.#root.store.list(this.#prefixOf(folder), options, call)
    while (next !== undefined) {
      const page: Page = await this.#run(options, next)
      yield page
      next = page.next
    }
  }

  async #run<Result>({ signal, attempts }: CallOptions, work: (call: Call) => Promise<Result>): Promise<Result> {
    const { closing, running } = this.#root
    const what = `A request to ${this.url}`
    const either = signal === undefined ? closing.signal : AbortSignal.any([signal, closing.signal])
    checkSignal(what, either)
    const working = work({ signal: either, ...(attempts ? { attempts } : { attempts: 5, outage: this.#outage }) })
    running.add(working)
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    void working.then(resolve, reject).then(() => running.delete(working))
    let cancelGrace: Cancel | undefined
    const stopListening = onAbort(either, () => {
      cancelGrace = timers.after(graceMs, reject)
    })
    try {
      return await promise
    } catch (error) {
      throw either.aborted ? abortedError(what, either) : error
    } finally {
      cancelGrace?.()
      stopListening()
    }
  }
}
