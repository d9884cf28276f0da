// SmallDisk: gives the disk of a Machine a size, and measures its files.
//
// The manifest counts neither as a file nor against the size. It grows to 2 MiB however small the tables are, which is
// nothing beside a real database, but would be a third of this one.
import native from '#native'
import { Disk } from '../../../../lib/disk/fs.ts'
import { directory, type Machine } from '../machine.ts'

export const isDiskFull = (error: unknown): boolean => (error as { code?: unknown }).code === 'VARVE_DISK_FULL'

export class SmallDisk {
  readonly #machine: Machine
  readonly #sizeBytes: number
  readonly #executor: native.Executor
  readonly #files: Disk

  constructor(machine: Machine, sizeBytes: number) {
    this.#machine = machine
    this.#sizeBytes = sizeBytes
    this.#executor = machine.environment().executor
    this.#files = new Disk(machine.fs, this.#executor)
    native.memoryCapacity(machine.fs, sizeBytes)
  }

  /** Makes up for the present size of the manifest, and returns the size of all other files. REQUIRES: no job runs. */
  async measure(): Promise<number> {
    const machine = this.#machine
    const names = await machine.run(this.#files.list(directory))
    let manifestBytes = 0
    for (const name of names.filter((one) => one.startsWith('MANIFEST')))
      manifestBytes += (await machine.run(this.#files.stat(`${directory}/${name}`))).size
    native.memoryCapacity(machine.fs, this.#sizeBytes + manifestBytes)
    return this.#sizeBytes - native.diskSpaceNow(machine.fs, '/').freeBytes
  }

  release(): void {
    native.release(this.#executor)
  }
}
