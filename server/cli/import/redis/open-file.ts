// OpenFile: the bytes of a file at any offset. Redis replaces its files by renaming, which does not affect an open one.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { Checksum } from '../../../rdb/checksum.ts'
import type { Bytes } from '../../../rdb/input.ts'
import { exit, exitCodes } from '../../support/exit.ts'

const windowBytes = 2 ** 18

export class OpenFile implements Bytes {
  readonly length: number
  readonly #name: string
  readonly #descriptor: number

  /** `name` is for messages. */
  constructor(path: string, name: string) {
    this.#name = name
    this.#descriptor = openSync(path, 'r')
    this.length = fstatSync(this.#descriptor).size
  }

  from(offset: number, count: number): Buffer {
    return this.bytesAt(offset, Math.max(count, windowBytes))
  }

  /** Fewer at the end of the file. */
  bytesAt(offset: number, count: number): Buffer {
    return this.#read(Buffer.allocUnsafeSlow(Math.min(count, this.length - offset)), offset)
  }

  /** Of the bytes before `end`. */
  checksumOf(end: number, onRead: (offset: number) => void): Buffer {
    const [checksum, piece] = [new Checksum(), Buffer.allocUnsafeSlow(windowBytes)]
    for (let at = 0; at < end; at += windowBytes) {
      checksum.update(this.#read(piece.subarray(0, end - at), at))
      onRead(at)
    }
    return checksum.digest()
  }

  close(): void {
    closeSync(this.#descriptor)
  }

  #read(bytes: Buffer, offset: number): Buffer {
    for (let at = 0; at < bytes.length; ) {
      const count = readSync(this.#descriptor, bytes, at, bytes.length - at, offset + at)
      if (count === 0)
        throw exit(exitCodes.failed, `${this.#name} became shorter while it was read. Import a copy of it.`)
      at += count
    }
    return bytes
  }
}
