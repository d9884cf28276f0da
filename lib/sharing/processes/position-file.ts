// The file POSITION, in which the owner of a shared database states how far its log and its manifest reach. The owner
// overwrites it before a write resolves, and every read of any process checks it. It is never synced, and means nothing
// without an owner.
//
//   stamp:f64 index:f64 frozenIndex:f64 crc32c:u32

import native from '#native'
import { toVarveError, VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { join, positionName } from '../../disk/files.ts'
import { callNative, type Disk, isNotFound } from '../../disk/fs.ts'

/** A read that overlaps a write finds a wrong checksum. If that lasts for so long, the file is damaged. */
const tornMsMax = 200
/** The last stamp in a file that was removed. The next owner creates another file. */
const removedStamp = -1

export class PositionFile {
  readonly #disk: Disk
  readonly #path: string
  #file: native.PositionFile
  readonly #facts = new Float64Array(3)

  constructor(disk: Disk, directory: string, mode: 'read' | 'write') {
    this.#disk = disk
    this.#path = join(directory, positionName)
    this.#file = callNative(() => native.openPositionFile(disk.fs, this.#path, mode === 'write'))
  }

  /** It changes with the owner, and with each of its views. */
  get stamp(): number {
    return this.#facts[0] as number
  }

  /** The last entry of the log. */
  get index(): number {
    return this.#facts[1] as number
  }

  /** The last entry that is not in the owner's active memtable. */
  get frozenIndex(): number {
    return this.#facts[2] as number
  }

  write(stamp: number, index: number, frozenIndex: number): void {
    this.#facts.set([stamp, index, frozenIndex])
    callNative(() => native.writePositionFile(this.#file, this.#facts))
  }

  /** Makes the readers look for a new file. REQUIRES: nothing is written afterwards. */
  markRemoved(): void {
    this.write(removedStamp, this.index, this.frozenIndex)
  }

  /** Updates the properties. */
  read(): void {
    this.#readWhole()
    if (this.stamp !== removedStamp) return
    try {
      const next = callNative(() => native.openPositionFile(this.#disk.fs, this.#path, false))
      this.close()
      this.#file = next
    } catch (error) {
      if (!isNotFound(error)) throw error
    }
    this.#readWhole()
  }

  #readWhole(): void {
    if (this.#tryToRead()) return
    for (const endMs = timers.monotonicMs() + tornMsMax; timers.monotonicMs() < endMs;) if (this.#tryToRead()) return
    if (this.#tryToRead()) return
    const text = `The position of the owner is damaged (${this.#path} at 0). The next write replaces it.`
    throw new VarveError('VARVE_CORRUPTION', text, { file: this.#path, offset: 0 })
  }

  #tryToRead(): boolean {
    try {
      return native.readPositionFile(this.#file, this.#facts) === 1
    } catch (error) {
      throw toVarveError(error)
    }
  }

  close(): void {
    native.release(this.#file)
  }
}
