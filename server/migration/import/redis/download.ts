// Download: a temporary RDB file, of a server or from a pipe. The source is never kept waiting for the target, and the whole file can
// be checked before anything is written.

import { accessSync, constants, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { TemporaryDirectory } from '../../../../lib/internal/tools.ts'
import { freeBytesAt } from '../../../base/files/free-bytes.ts'
import { type CommandDirectory, commandDirectory } from '../../../tooling/local/temporary-directory.ts'
import { codeOf, type Exit, exit, exitCodes, messageOf } from '../../../tooling/terminal/exit.ts'
import { say, sizeText } from '../../../tooling/terminal/output.ts'
import { createFile, type ScratchPlace, type TemporaryFile } from './temporary-file.ts'

/** A download does not take the last bytes of a disk, which the target may use too. */
const reserveBytes = 64 * 2 ** 20
/** The numbers by which Linux reports tmpfs and ramfs. */
const memoryFileSystems = [0x01021994, 0x858458f6]
const advice = 'TMPDIR names another directory for it.'

/** In TMPDIR, else in the system's temporary directory, or in /var/tmp if that is in memory. */
export async function downloadDirectory(): Promise<CommandDirectory> {
  const chosen = process.env['TMPDIR']
  const usual = chosen || tmpdir()
  const onDisk = (chosen ? [usual] : [usual, '/var/tmp']).find(isWritableDisk)
  let directory: CommandDirectory
  try {
    directory = await commandDirectory(onDisk ?? usual)
  } catch (error) {
    throw exit(exitCodes.failed, `The download cannot be stored in ${usual}: ${messageOf(error)}. ${advice}`)
  }
  if (onDisk === undefined) say(`The download takes memory, because ${usual} is not on a disk. ${advice}`)
  return directory
}

function isWritableDisk(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return !memoryFileSystems.includes(statfsSync(path).type)
  } catch {
    return false
  }
}

export class Download {
  readonly #directory: string
  readonly #file: TemporaryFile
  #checkedBytes = 0
  bytes = 0

  constructor(place: ScratchPlace) {
    this.#directory = dirname(place.path)
    this.#file = this.#onDisk(() => createFile(place))
  }

  /** Refuses an announced size at once if the disk has no room for it. */
  expect(bytes: number): void {
    if (bytes < reserveBytes) return
    const freeBytes = freeBytesAt(this.#directory)
    if (freeBytes >= bytes + reserveBytes) return
    throw this.#noRoom(`it needs ${sizeText(bytes)} more, and ${sizeText(freeBytes)} are free`)
  }

  append(chunk: Uint8Array): void {
    this.writeAt(this.bytes, chunk)
    this.bytes += chunk.length
    if (this.bytes - this.#checkedBytes < reserveBytes) return
    this.#checkedBytes = this.bytes
    this.expect(reserveBytes)
  }

  writeAt(position: number, chunk: Uint8Array): void {
    this.#onDisk(() => this.#file.writeAt(position, chunk))
  }

  [Symbol.dispose](): void {
    this.#file.close()
  }

  #onDisk<Result>(call: () => Result): Result {
    try {
      return call()
    } catch (error) {
      const isFull = ['VARVE_DISK_FULL', 'ENOSPC', 'EDQUOT'].includes(codeOf(error))
      throw this.#noRoom(isFull ? `the disk is full after ${sizeText(this.bytes)}` : messageOf(error))
    }
  }

  #noRoom(reason: string): Exit {
    const parent = TemporaryDirectory.parentOf(this.#directory)
    return exit(exitCodes.failed, `The download cannot be stored in ${parent}: ${reason}. ${advice}`)
  }
}
