// Long contents as sequences of short pieces, so that neither memory nor the pauses of the event loop grow with them.

import { timers } from '../../base/timers.ts'
import type { Disk } from '../../disk/fs.ts'

/** The producer must not change a piece after it has yielded it. */
export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

export const sizeOf = (pieces: readonly Uint8Array[]): number => pieces.reduce((sum, piece) => sum + piece.length, 0)

export async function gather<Item>(items: AsyncIterable<Item> | Iterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}

export interface Group {
  readonly pieces: readonly Uint8Array[]
  readonly isLast: boolean
}

/** Groups of `size` bytes, without copying. The last may be shorter, and is empty only if the content is. */
export async function* grouped(content: Pieces, size: number, firstSize = size): AsyncGenerator<Group> {
  let pieces: Uint8Array[] = []
  let room = firstSize
  for await (const whole of content) {
    for (let offset = 0; offset < whole.length; ) {
      if (room === 0) {
        yield { pieces, isLast: false }
        pieces = []
        room = size
      }
      const piece = whole.subarray(offset, offset + room)
      pieces.push(piece)
      offset += piece.length
      room -= piece.length
    }
  }
  yield { pieces, isLast: true }
}

/** Encrypting this many bytes takes about a millisecond. */
const turnBytes = 512 << 10

/** The same content, with a turn of the event loop after each short stretch. */
export async function* paced(content: Pieces): AsyncGenerator<Uint8Array> {
  for await (const { pieces, isLast } of grouped(content, turnBytes)) {
    yield* pieces
    if (!isLast) await new Promise<void>((resolve) => timers.nextTurn(resolve))
  }
}

export async function joined(pieces: readonly Uint8Array[]): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(sizeOf(pieces))
  let offset = 0
  for await (const piece of paced(pieces)) {
    bytes.set(piece, offset)
    offset += piece.length
  }
  return bytes
}

export const readBytes = 1 << 20
/** Each append syncs the file. */
const appendBytes = 4 << 20

export async function* readPieces(disk: Disk, path: string): AsyncGenerator<Buffer> {
  for (let offset = 0; ; offset += readBytes) {
    const piece = await disk.readRange(path, offset, readBytes)
    yield piece
    if (piece.length < readBytes) return
  }
}

/** Creates a file. Resolves when its content is on disk. */
export async function writePieces(disk: Pick<Disk, 'append'>, path: string, content: Pieces): Promise<void> {
  let exists = false
  for await (const { pieces } of grouped(content, appendBytes)) {
    await disk.append(path, exists, await joined(pieces))
    exists = true
  }
}
