// Long contents as sequences of short chunks, so that neither memory nor the pauses of the event loop grow with them.

import native from '#native'
import { timers } from '../../base/timers.ts'
import type { Disk } from '../../disk/fs.ts'

/** The producer must not change a chunk after it has yielded it. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

export const sizeOf = (chunks: readonly Uint8Array[]): number => chunks.reduce((sum, chunk) => sum + chunk.length, 0)

/** Frees a chunk that nothing uses any more, if it has memory of its own. */
export function freeChunk(chunk: Uint8Array): void {
  if (chunk.length > 0 && chunk.length === chunk.buffer.byteLength) native.freeBuffer(chunk.buffer as ArrayBuffer)
}

export interface Part {
  readonly chunks: readonly Uint8Array[]
  readonly isLast: boolean
}

/**
 * Cuts the content into parts of `size` bytes, without copying. The last may be shorter, and is empty only if the
 * content is.
 */
export async function* inParts(content: Chunks, size: number, firstSize = size): AsyncGenerator<Part> {
  let chunks: Uint8Array[] = []
  let room = firstSize
  for await (const whole of content) {
    for (let offset = 0; offset < whole.length;) {
      if (room === 0) {
        yield { chunks, isLast: false }
        chunks = []
        room = size
      }
      const chunk = whole.subarray(offset, offset + room)
      chunks.push(chunk)
      offset += chunk.length
      room -= chunk.length
    }
  }
  yield { chunks, isLast: true }
}

/**
 * `inParts` for content that its producer gives up. It copies each part into the same buffer, so a part is valid only until
 * the next is requested. Chunks that lived as long as a request would cause a major garbage collection for each 64 MiB.
 */
export async function* inBufferedParts(content: Chunks, size: number): AsyncGenerator<Part> {
  const buffer = Buffer.allocUnsafeSlow(size)
  let length = 0
  try {
    for await (const chunk of content) {
      for (let offset = 0; offset < chunk.length;) {
        if (length === size) {
          yield { chunks: [buffer], isLast: false }
          length = 0
        }
        const piece = chunk.subarray(offset, offset + size - length)
        buffer.set(piece, length)
        offset += piece.length
        length += piece.length
      }
      freeChunk(chunk)
    }
    yield { chunks: [buffer.subarray(0, length)], isLast: true }
  } finally {
    freeChunk(buffer)
  }
}

/** Encrypting this many bytes takes about a millisecond. */
const turnBytes = 512 << 10

/** The same content, with a turn of the event loop after each short stretch. */
export async function* paced(content: Chunks): AsyncGenerator<Uint8Array> {
  for await (const { chunks, isLast } of inParts(content, turnBytes)) {
    yield* chunks
    if (!isLast) await new Promise<void>((resolve) => timers.nextTurn(resolve))
  }
}

export async function joined(chunks: readonly Uint8Array[]): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(sizeOf(chunks))
  let offset = 0
  for await (const chunk of paced(chunks)) {
    bytes.set(chunk, offset)
    offset += chunk.length
  }
  return bytes
}

export const readBytes = 1 << 20
/** Each append syncs the file. */
const appendBytes = 4 << 20

/** Creates a file. Resolves when its content is on disk. */
export async function writeChunks(disk: Pick<Disk, 'append'>, path: string, content: Chunks): Promise<void> {
  let exists = false
  for await (const { chunks } of inParts(content, appendBytes)) {
    await disk.append(path, exists, await joined(chunks))
    exists = true
  }
}
