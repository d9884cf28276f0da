// LoopDisk: an ext4 file system on a loop device, with a fixed size. It needs Linux and root.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'

const run = (program, ...args) => execFileSync(program, args, { stdio: 'pipe' })

export class LoopDisk {
  #path
  #image

  /** Mounts a new file system at the path. Throws if this machine does not allow it. */
  constructor(path, bytes) {
    this.#path = path
    this.#image = `${path}.img`
    mkdirSync(path, { recursive: true })
    writeFileSync(this.#image, '')
    truncateSync(this.#image, bytes)
    run('mkfs.ext4', '-q', '-F', this.#image)
    this.#mount()
  }

  remove() {
    run('umount', '--lazy', this.#path)
    rmSync(this.#image)
  }

  // Another mount namespace may still hold the old file system. `mount -o loop` would then use that again.
  #mount() {
    const device = String(run('losetup', '--find', '--show', this.#image)).trim()
    // The page cache would otherwise hold each block twice. Not every file system allows this.
    spawnSync('losetup', ['--direct-io=on', device])
    try {
      run('mount', device, this.#path)
    } finally {
      // The device stays until it is unmounted.
      run('losetup', '--detach', device)
    }
  }
}
