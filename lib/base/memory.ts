// The memory of the process: how much there is, and long values that are freed before the garbage collector finds them.
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'

/** Empty if the file is missing, or if the permission model forbids it. @internal */
export function fileTextOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

const limitIn = (text: string | undefined): number => Number(text) || Number.POSITIVE_INFINITY

/**
 * The lowest limit that the process's cgroup inherits, as from a slice of systemd or a task of ECS. Node.js knows only the
 * group's own limit. Like Node.js, this expects the groups in /sys/fs/cgroup. @internal
 */
export function inheritedLimitBytes(read: (path: string) => string = fileTextOf): number {
  const memberships = read('/proc/self/cgroup')
  const ofVersion1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(memberships)?.[1]
  if (ofVersion1 !== undefined) {
    // In a container, the root of the mount is the group itself. This number also covers the parents that are hidden there.
    const stat = read(`/sys/fs/cgroup/memory${ofVersion1}/memory.stat`) || read('/sys/fs/cgroup/memory/memory.stat')
    return limitIn(/^hierarchical_memory_limit (\d+)/m.exec(stat)?.[1])
  }
  const names = /^0::\/(.+)$/m.exec(memberships)?.[1]?.split('/') ?? []
  let limit = Number.POSITIVE_INFINITY
  // A group outside of the process's namespace has no visible parents.
  if (names[0] === '..') return limit
  let parent = '/sys/fs/cgroup'
  for (const name of names) {
    limit = Math.min(limit, limitIn(read(`${parent}/memory.max`)), limitIn(read(`${parent}/memory.high`)))
    parent += `/${name}`
  }
  return limit
}

/** It is read once, because each `open` needs it. */
let inheritedBytes: number | undefined

/** The memory of the machine, or the limit of the container if that is lower. */
export function availableMemoryBytes(): number {
  inheritedBytes ??= process.platform === 'linux' ? inheritedLimitBytes() : Number.POSITIVE_INFINITY
  // If there is no limit, constrainedMemory returns 0 or a number larger than any memory. Runtimes other than Node.js
  // may lack the function.
  return Math.min(process.constrainedMemory?.() || Number.POSITIVE_INFINITY, inheritedBytes, totalmem())
}

/** A buffer of at least this size is freed as soon as it has been copied. */
export const freedBytesMin: number = 16 * 2 ** 20
