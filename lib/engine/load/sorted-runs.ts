// SortedRuns: collects batches, and lets a thread sort each run of them into a temporary file
// (native/core/load/sorter.h). One buffer is filled while the other one is sorted.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { Batch } from '../../bytes/batch.ts'
import { frameStartBytes } from '../../bytes/frame.ts'
import { join, loadName } from '../../disk/files.ts'
import { outcome } from '../../disk/jobs.ts'
import type { LoadContext } from './context.ts'

const runBytesMax = 64 << 20
const batchHeaderBytes = 8

export class SortedRuns {
  readonly sorter: native.Sorter
  readonly runBytes: number
  /** Of all batches that were added. */
  readonly added = { operations: 0, bytes: 0 }
  /** Of the runs in the file. */
  sizes: native.SorterSizes = { blocks: 0, entries: 0, memoryBytes: 0, valueBytesMax: 0 }
  readonly #context: LoadContext
  readonly #path: string
  #filling = Buffer.allocUnsafeSlow(0)
  #filledBytes = 0
  #other = Buffer.allocUnsafeSlow(0)
  #sorting: Promise<void> | undefined
  /** The last block of each run. */
  readonly #lastBlocks = new Set<number>()
  #mayHaveHeads = false

  constructor(context: LoadContext) {
    this.#context = context
    this.#path = join(context.directory, loadName(context.nextNumber()))
    this.sorter = native.createSorter(context.engine, this.#path)
    this.runBytes = Math.min(context.settings.memtableBytes, runBytesMax)
  }

  /** Copies the operations. Returns whether they complete a run, which `sortRun` should take. */
  add(batch: Batch): boolean {
    batch.endBatch()
    const { frame, payloadBytes, operations } = batch
    const neededBytes = this.#filledBytes + payloadBytes
    if (neededBytes > this.#filling.length) {
      // The first batch gets no more than it needs, because it may be the only one.
      const grown = Buffer.allocUnsafeSlow(
        this.added.bytes === 0 ? neededBytes : neededBytes + Math.ceil(this.runBytes * 1.25)
      )
      this.#filling.copy(grown, 0, 0, this.#filledBytes)
      this.#filling = grown
    }
    this.#filledBytes += frame.copy(this.#filling, this.#filledBytes, frameStartBytes, frameStartBytes + payloadBytes)
    this.#mayHaveHeads ||= batch.mayHaveHeads
    this.added.operations += operations
    this.added.bytes += payloadBytes
    return this.#filledBytes >= this.runBytes
  }

  /** Resolves when a thread has taken the run. Rejects if the run before it has failed. */
  async sortRun(): Promise<void> {
    await this.#sorting
    const filled = this.#filling
    const job = native.sortRun(this.#context.engine, this.sorter, filled.subarray(0, this.#filledBytes))
    this.#sorting = outcome(job).then((sizes) => {
      this.sizes = sizes
      this.#lastBlocks.add(sizes.blocks - 1)
    })
    this.#sorting.catch(noop)
    this.#filling = this.#other
    this.#filledBytes = 0
    this.#other = filled
  }

  /** Resolves when all operations are in the file. No more may be added. */
  async finish(): Promise<void> {
    await this.sortRun()
    await this.#sorting
    this.#freeBuffers()
  }

  /**
   * Yields all operations in begun batches. Those on the same key keep their order. Sorting separates the head of a
   * collection from its sub-entries, which have to be stored with it. So with collections, each run is one batch.
   */
  async *batches(): AsyncGenerator<Batch, void> {
    await this.#sorting
    for (let block = 0, batch = new Batch(); block < this.sizes.blocks; block++) {
      addFirstBatch(batch, await outcome(native.readRunBlock(this.#context.engine, this.sorter, block)))
      if (this.#mayHaveHeads && !this.#lastBlocks.has(block)) continue
      yield batch
      batch = new Batch()
    }
    for (let at = 0; at < this.#filledBytes; ) {
      const batch = new Batch()
      at += addFirstBatch(batch, this.#filling.subarray(at))
      yield batch
    }
  }

  async close(): Promise<void> {
    await this.#sorting?.catch(noop)
    this.#freeBuffers()
    // The file is closed first, so that the thread that removes it frees its pages, and not the event loop.
    native.release(this.sorter)
    // A file that cannot be removed here is removed at the next open.
    if (this.#sorting !== undefined) await this.#context.recovered.disk.unlink(this.#path).catch(noop)
  }

  #freeBuffers(): void {
    for (const { buffer, length } of [this.#filling, this.#other]) if (length > 0) native.freeBuffer(buffer)
    this.#filling = this.#other = Buffer.allocUnsafeSlow(0)
  }
}

/** Copies the operations of the first batch of a payload, and returns the offset of the next. */
function addFirstBatch(target: Batch, payload: Buffer): number {
  const [end, count] = [batchHeaderBytes + payload.readUInt32LE(0), payload.readUInt32LE(4)]
  target.addEncoded({ encoded: payload.subarray(batchHeaderBytes, end), count, growingPuts: count })
  return end
}
