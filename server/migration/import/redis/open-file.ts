// OpenFile: the bytes of a file at any offset. Redis replaces its files by renaming, which does not affect an open one.

import { once } from 'node:events'
import { openSync } from 'node:fs'
import { createRequire } from 'node:module'
import { Worker } from 'node:worker_threads'
import { ScratchFile } from '../../../../lib/internal/tools.ts'
import { Checksum } from '../../../base/rdb/checksum.ts'
import type { Bytes } from '../../../base/rdb/input.ts'
import { exit, exitCodes } from '../../../tooling/terminal/exit.ts'
import { plainFile, type ScratchPlace, type TemporaryFile } from './temporary-file.ts'

const windowBytes = 2 ** 18

/** A plain file by its descriptor, or an encrypted download. Another thread can read it, too. */
export type FileSource = number | { readonly path: string; readonly key: Uint8Array }

type Reader = Omit<TemporaryFile, 'writeAt'>

export const readerOf = (source: FileSource): Reader =>
  typeof source === 'number' ? plainFile(source) : ScratchFile.open(source.path, source.key)

/** Returns false if the file ends before the buffer is full. */
function fill(reader: Reader, bytes: Buffer, offset: number): boolean {
  for (let at = 0, count = 0; at < bytes.length; at += count) {
    count = reader.readAt(offset + at, bytes.subarray(at))
    if (count === 0) return false
  }
  return true
}

/** Of the bytes before `end`. It is of no use if the file has become shorter. */
export function checksumOfFile(reader: Reader, end: number): Uint8Array {
  const checksum = new Checksum()
  const window = Buffer.allocUnsafeSlow(windowBytes)
  for (let at = 0; at < end; at += windowBytes) {
    const chunk = window.subarray(0, end - at)
    if (fill(reader, chunk, at)) checksum.update(chunk)
  }
  return checksum.digest()
}

export class OpenFile implements Bytes {
  readonly length: number
  readonly #name: string
  readonly #source: FileSource
  readonly #reader: Reader
  #ahead: { readonly end: number; readonly thread: Worker; readonly checksum: Promise<Uint8Array[]> } | undefined

  /** `name` is for messages. */
  constructor(place: string | ScratchPlace, name: string) {
    this.#name = name
    const { path, key } = typeof place === 'string' ? { path: place, key: undefined } : place
    this.#source = key === undefined ? openSync(path, 'r') : { path, key }
    this.#reader = readerOf(this.#source)
    this.length = this.#reader.size
  }

  from(offset: number, count: number): Buffer {
    return this.bytesAt(offset, Math.max(count, windowBytes))
  }

  /** Fewer at the end of the file. */
  bytesAt(offset: number, count: number): Buffer {
    const bytes = Buffer.allocUnsafeSlow(Math.min(count, this.length - offset))
    if (fill(this.#reader, bytes, offset)) return bytes
    throw exit(exitCodes.failed, `${this.#name} became shorter while it was read. Import a copy of it.`)
  }

  /** Begins `checksumOf` on another thread, if the permission model allows one. */
  sumAhead(end: number): void {
    if (process.permission?.has('worker') === false) return
    const workerData = { source: this.#source, end }
    const thread = new Worker(createRequire(import.meta.url).resolve('#checksum-thread'), { workerData })
    this.#ahead = { end, thread, checksum: once(thread, 'message') }
    this.#ahead.checksum.catch(() => {})
  }

  /** Of the bytes before `end`. */
  async checksumOf(end: number): Promise<Uint8Array> {
    const ahead = this.#ahead?.end === end ? await this.#ahead.checksum.catch(() => undefined) : undefined
    return ahead?.[0] ?? checksumOfFile(this.#reader, end)
  }

  close(): void {
    void this.#ahead?.thread.terminate()
    this.#reader.close()
  }
}
