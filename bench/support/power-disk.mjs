// PowerDisk: an ext4 file system on a loop device that can lose all data that was not synced. It needs Linux and root.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { cutPower } from '../../scripts/support/power-cut.mjs'

const run = (program, ...args) => execFileSync(program, args, { stdio: 'pipe' })

export class PowerDisk {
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

  /** Leaves the disks as they would be after a power cut and a restart. Their users must have been killed. */
  static cut(disks) {
    cutPower(disks.map((disk) => disk.#path))
    for (const disk of disks) {
      run('umount', '--lazy', disk.#path)
      disk.#mount()
    }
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
