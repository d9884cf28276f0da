// The files of a repository in a bucket. Several backups may be added at once; leases (lease.ts) take the place of a
// lock.

import native from '#native'
import { checkSignal } from '../../../base/abort.ts'
import { assert } from '../../../base/assert.ts'
import { sleep } from '../../../base/clock.ts'
import { VarveError } from '../../../base/errors.ts'
import { keepAliveTimers } from '../../../base/timers.ts'
import type { Disk } from '../../../disk/fs.ts'
import type { TableFile } from '../../../engine/tree/version.ts'
import type { Bucket } from '../../buckets/bucket.ts'
import { type Chunks, freeChunk } from '../../buckets/chunks.ts'
import { saveDownload } from '../../buckets/downloads.ts'
import { inParallel } from '../parallel.ts'
import type { CopySource } from '../source.ts'
import { TableReads } from '../table-reads.ts'
import type { Access, RepositoryFiles, StoredFile } from './files.ts'
import { abandonedMs, despiteLapses, type Kind, Lease } from './lease.ts'

/** A backup waits for a removal of tables with these pauses. */
const pausesMs = [100, 400, 1500, 3000, 5000]
const deletesAtOnce = 8

export class BucketFiles implements RepositoryFiles {
  readonly place: string
  readonly isLocal = false
  readonly #bucket: Bucket
  readonly #options: { readonly signal: AbortSignal | undefined }
  #lease: Lease | undefined
  #leasing: Promise<void> | undefined
  /** Leases whose removal has failed. They would be taken for those of another writer. */
  readonly #leftOver: Lease[] = []
  #reads: TableReads | undefined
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
    await files.#protectTables()
    return files
  }

  // Keeps other writers from removing tables from here on, even if an outage has let them do so before.
  async #protectTables(): Promise<void> {
    if (this.#lease?.hasRunOut === false) return
    this.#leasing ??= despiteLapses(() => this.#takeLease()).finally(() => {
      this.#leasing = undefined
    })
    await this.#leasing
  }

  async #takeLease(): Promise<void> {
    const { signal } = this.#options
    const lease = await this.#take('add')
    try {
      for (let round = 0; await lease.isHeld('remove'); round++) {
        const pauseMs = pausesMs[round]
        if (pauseMs === undefined) throw locked(this.place)
        await sleep(keepAliveTimers, pauseMs, signal)
        checkSignal('The request', signal)
      }
    } catch (error) {
      await this.#release(lease)
      throw error
    }
    if (this.#lease !== undefined) await this.#release(this.#lease)
    this.#lease = lease
  }

  async #take(kind: Kind): Promise<Lease> {
    const lease = await Lease.take(this.#bucket, kind, this.#options.signal)
    for (const former of this.#leftOver.splice(0)) await this.#release(former)
    return lease
  }

  async #release(lease: Lease): Promise<void> {
    if (!(await lease.release())) this.#leftOver.push(lease)
  }

  async close(): Promise<void> {
    if (this.#isCatalogueUnderWay) this.#lease?.leave()
    else if (await this.#lease?.release()) for (const former of this.#leftOver) await former.release()
  }

  placeOf(name: string): string {
    return this.#bucket.urlOf(name)
  }

  async *list(folder: string, after?: string): AsyncGenerator<StoredFile> {
    for await (const object of this.#bucket.list(folder, { ...this.#options, after }))
      yield { ...object, name: `${folder}/${object.name}` }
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
      if (copy !== undefined) await saveDownload(copy.disk, copy.path, chunks)
      else for await (const chunk of chunks) freeChunk(chunk)
      return sum
    } catch (error) {
      if (error instanceof VarveError && error.code === 'VARVE_NOT_FOUND') return undefined
      throw error
    }
  }

  // The copy is not read back: the server compares each part with its MD5.
  async addTable(name: string, source: CopySource, table: TableFile, check: (crc: number) => void): Promise<number> {
    await this.#protectTables()
    const { size, sum, chunks } = this.#contentOf(source, table)
    async function* checked(): AsyncGenerator<Uint8Array> {
      yield* chunks
      check(sum.crc)
    }
    await this.#bucket.upload(name, size, checked(), { ...this.#options, mayFree: true })
    return sum.crc
  }

  async compareTable(name: string, source: CopySource, table: TableFile): Promise<number | undefined> {
    const { size, sum, chunks } = this.#contentOf(source, table)
    if (await this.#bucket.hasDigestOf(name, size, chunks, this.#options)) return sum.crc
    for await (const _ of chunks);
    return (await this.checksum(name))?.crc === sum.crc ? sum.crc : undefined
  }

  /** `sum` is complete when the chunks have ended. */
  #contentOf(source: CopySource, table: TableFile): { size: number; sum: native.FileSum; chunks: Chunks } {
    this.#reads ??= new TableReads(source, this.#options.signal)
    const sum = { bytes: 0, crc: 0 }
    return { size: source.disk.storedBytes(table.fileBytes), sum, chunks: summing(this.#reads.chunksOf(table), sum) }
  }

  addCatalogue(name: string, bytes: Buffer, checkTables: () => Promise<void>): Promise<boolean> {
    return despiteLapses(async () => {
      await this.#protectTables()
      await checkTables()
      const isRepeated = this.#isCatalogueUnderWay
      this.#isCatalogueUnderWay = true
      const isCreated = await this.#adding().whileValid((options) => this.#bucket.create(name, bytes, options))
      this.#isCatalogueUnderWay = false
      return isCreated || (isRepeated && (await this.read(name))?.equals(bytes) === true)
    })
  }

  removeCatalogue(name: string): Promise<void> {
    return this.#bucket.delete(name, this.#options)
  }

  async removeUnused(find: () => Promise<StoredFile[]>): Promise<StoredFile[]> {
    if ((await find()).length === 0) return []
    return despiteLapses(() => this.#removeWithLease(find))
  }

  async #removeWithLease(find: () => Promise<StoredFile[]>): Promise<StoredFile[]> {
    const lease = await this.#take('remove')
    try {
      if (await lease.isHeld('add', this.#lease)) return []
      const unused = await find()
      await inParallel(unused.values(), deletesAtOnce, ({ name }) =>
        lease.whileValid((options) => this.#bucket.delete(name, options))
      )
      return unused
    } finally {
      await this.#release(lease)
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
