// The files of a repository in a bucket. Several backups may be added at once; leases (lease.ts) take the place of a
// lock.

import native from '#native'
import { checkSignal } from '../../../base/abort.ts'
import { assert } from '../../../base/assert.ts'
import { sleep } from '../../../base/clock.ts'
import { VarveError } from '../../../base/errors.ts'
import { keepAliveTimers } from '../../../base/timers.ts'
import { join, tableName } from '../../../disk/files.ts'
import type { Disk } from '../../../disk/fs.ts'
import type { TableFile } from '../../../engine/tree/version.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import { type Chunks, readChunks, writeChunks } from '../../buckets/chunks.ts'
import type { CopySource } from '../source.ts'
import { checkTableSize, verifyTableOn } from '../tables.ts'
import type { Access, RepositoryFiles, StoredFile } from './files.ts'
import { abandonedMs, Lease } from './lease.ts'

/** A backup waits for a removal of tables with these pauses. */
const pausesMs = [100, 400, 1500, 3000, 5000]

export class BucketFiles implements RepositoryFiles {
  readonly place: string
  readonly isLocal = false
  readonly #bucket: Bucket
  readonly #options: { readonly signal: AbortSignal | undefined }
  #lease: Lease | undefined
  /** A catalogue whose upload has failed may still arrive. */
  #isCatalogueUnderWay = false

  private constructor(bucket: Bucket, signal: AbortSignal | undefined) {
    this.#bucket = bucket
    this.place = bucket.url
    this.#options = { signal }
  }

  static async open(bucket: Bucket, access: Access, signal?: AbortSignal): Promise<BucketFiles> {
    const files = new BucketFiles(bucket, signal)
    if (access !== 'add') return files
    await bucket.checkConditionalWrites({ signal })
    files.#lease = await Lease.take(bucket, 'add', signal)
    try {
      for (let round = 0; await files.#lease.isHeld('remove'); round++) {
        const pauseMs = pausesMs[round]
        if (pauseMs === undefined) throw locked(bucket.url)
        await sleep(keepAliveTimers, pauseMs, signal)
        checkSignal('The request', signal)
      }
      return files
    } catch (error) {
      await files.close()
      throw error
    }
  }

  async close(): Promise<void> {
    if (this.#isCatalogueUnderWay) this.#lease?.leave()
    else await this.#lease?.release()
  }

  placeOf(name: string): string {
    return this.#bucket.urlOf(name)
  }

  async *list(folder: string, after?: string): AsyncGenerator<StoredFile> {
    for await (const { name, bytes, storageClass } of this.#bucket.list(folder, { ...this.#options, after }))
      yield { name: `${folder}/${name}`, bytes, storageClass }
  }

  refuseCold({ name, storageClass }: StoredFile): Promise<void> {
    return this.#bucket.refuseCold(name, storageClass, this.#options)
  }

  read(name: string): Promise<Buffer | undefined> {
    return this.#bucket.get(name, this.#options)
  }

  async checksum(name: string, copy?: { disk: Disk; path: string }): Promise<native.FileSum | undefined> {
    const sum = { bytes: 0, crc: 0 }
    const chunks = summing(this.#bucket.download(name, this.#options), sum)
    try {
      if (copy !== undefined) await writeChunks(copy.disk, copy.path, chunks)
      else for await (const _ of chunks);
      return sum
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_NOT_FOUND') return undefined
      throw error
    }
  }

  // The copy is not read back: the server compares each part with its MD5.
  async addTable(name: string, source: CopySource, table: TableFile, check: (crc: number) => void): Promise<number> {
    const path = join(source.directory, tableName(table.number))
    await verifyTableOn(source.disk, path, table, this.#options)
    const fileBytes = source.disk.storedBytes(table.fileBytes)
    const sum = { bytes: 0, crc: 0 }
    async function* checked(): AsyncGenerator<Uint8Array> {
      yield* summing(readChunks(source.disk.stored, path), sum)
      checkTableSize(path, fileBytes, sum.bytes)
      check(sum.crc)
    }
    await this.#adding().whileValid((options) => this.#bucket.upload(name, fileBytes, checked(), options))
    return sum.crc
  }

  async addCatalogue(name: string, bytes: Buffer): Promise<boolean> {
    this.#isCatalogueUnderWay = true
    const isCreated = await this.#adding().whileValid((options) => this.#bucket.create(name, bytes, options))
    this.#isCatalogueUnderWay = false
    return isCreated
  }

  removeCatalogue(name: string): Promise<void> {
    return this.#bucket.delete(name, this.#options)
  }

  async removeUnused(find: () => Promise<StoredFile[]>): Promise<StoredFile[]> {
    if ((await find()).length === 0) return []
    const lease = await Lease.take(this.#bucket, 'remove', this.#options.signal)
    try {
      if (await lease.isHeld('add', this.#lease)) return []
      const unused = await find()
      for (const { name } of unused) await lease.whileValid((options) => this.#bucket.delete(name, options))
      return unused
    } finally {
      await lease.release()
    }
  }

  #adding(): Lease {
    assert(this.#lease !== undefined, 'the repository was opened for adding')
    return this.#lease
  }
}

async function* summing(chunks: Chunks, sum: native.FileSum): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    sum.bytes += chunk.length
    sum.crc = native.crc32c(chunk, sum.crc)
    yield chunk
  }
}

const locked = (url: string): VarveError =>
  new VarveError(
    'VARVE_LOCKED',
    `Another process is removing backups from ${url}. Try again when it has finished, or ${abandonedMs / 60_000} minutes after it was killed.`,
    { file: url }
  )
