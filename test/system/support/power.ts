// PowerDisk: an ext4 file system on a loop mount whose power can be cut.
import { join } from 'node:path'
import { cutPower } from '../../../scripts/support/power-cut.mjs'
import { isRoot } from '../../support/skip.ts'
import { Mounts } from './file-systems.ts'

export class PowerDisk {
  readonly #mounts = new Mounts()
  readonly #image: string
  readonly #path: string

  constructor(megabytes = 128) {
    try {
      this.#image = this.#mounts.image('ext4', megabytes)
      this.#path = this.#mount()
    } catch (error) {
      this[Symbol.dispose]()
      throw error
    }
  }

  #mount(): string {
    return this.#mounts.mount('disk', '-o', 'loop', this.#image)
  }

  /** A directory for a database. The root of the disk contains lost+found. */
  get directory(): string {
    return join(this.#path, 'data')
  }

  /** Cuts the power: unsynced data is lost, and writes fail. */
  cut(): void {
    cutPower([this.#path])
  }

  /** Restores the power. No file may be open. */
  restore(): void {
    this.#mounts.unmount(this.#path)
    this.#mount()
  }

  [Symbol.dispose](): void {
    this.#mounts[Symbol.dispose]()
  }
}

function canCut(): boolean {
  if (!isRoot) return false
  try {
    using disk = new PowerDisk()
    disk.cut()
    return true
  } catch {
    return false
  }
}

/** Whether this machine can cut the power of a disk, and what that requires. */
export const hasPowerSwitch: boolean = canCut()
export const powerSwitchNeeds = 'needs root, loop mounts, mkfs.ext4 and python3'
