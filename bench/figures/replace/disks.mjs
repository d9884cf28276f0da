// A small file system for each member.

import { statfsSync } from 'node:fs'
import { LoopDisk } from '../../support/loop-disk.mjs'

const sampleMs = 50

/**
 * Mounts a file system at each path while `use` runs. That gets a function which returns the most bytes that each has
 * held since its previous call.
 *
 * @template T
 * @param {string[]} paths
 * @param {number} bytes
 * @param {(takeFullest: () => number[]) => Promise<T>} use
 */
export async function withDisks(paths, bytes, use) {
  const disks = []
  const fullest = []
  const sample = () => {
    for (const [at, path] of paths.entries()) {
      const { blocks, bfree, bsize } = statfsSync(path)
      fullest[at] = Math.max(fullest[at] ?? 0, (blocks - bfree) * bsize)
    }
  }
  const sampler = setInterval(sample, sampleMs)
  try {
    for (const path of paths) disks.push(new LoopDisk(path, bytes))
    return await use(() => fullest.splice(0))
  } finally {
    clearInterval(sampler)
    for (const disk of disks) disk.remove()
  }
}
