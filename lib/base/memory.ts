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
 * The lowest limit of the process's cgroup and its parents, such as a slice of systemd or a task of ECS. Node.js knows only
 * the group's own limit, and misses that of version 2 if the host also has a hierarchy of version 1. @internal
 */
export function cgroupLimitBytes(read: (path: string) => string = fileTextOf): number {
  const memberships = read('/proc/self/cgroup')
  const ofVersion1 = /^\d+:(?:\w+,)*memory(?:,\w+)*:(.*)$/m.exec(memberships)?.[1]
  if (ofVersion1 !== undefined) {
    // In a container, the root of the mount is the group itself. This number also covers the parents that are hidden there.
    const stat = read(`/sys/fs/cgroup/memory${ofVersion1}/memory.stat`) || read('/sys/fs/cgroup/memory/memory.stat')
    return limitIn(/^hierarchical_memory_limit (\d+)/m.exec(stat)?.[1])
  }
  const names = /^0::\/(.+)$/m.exec(memberships)?.[1]?.split('/') ?? []
  // A group outside of the process's namespace has no visible parents.
  if (names[0] === '..') return Number.POSITIVE_INFINITY
  const groups = ['', ...names.map((_, at) => `/${names.slice(0, at + 1).join('/')}`)]
  // Beside hierarchies of version 1, systemd mounts that of version 2 in a folder of its own.
  const mounts = memberships.startsWith('0::') ? ['/sys/fs/cgroup'] : ['/sys/fs/cgroup', '/sys/fs/cgroup/unified']
  const paths = mounts.flatMap((mount) => groups.map((group) => mount + group))
  return Math.min(...paths.flatMap((path) => [read(`${path}/memory.max`), read(`${path}/memory.high`)].map(limitIn)))
}

/** The limits of the machine. They are read once, because each `open` needs them. @internal */
export const machineLimits: { memoryBytes: number | undefined } = { memoryBytes: undefined }

/** The memory of the machine, or the limit of the container if that is lower. */
export function availableMemoryBytes(): number {
  // If there is no limit, constrainedMemory returns 0 or a number larger than any memory.
  machineLimits.memoryBytes ??= Math.min(
    process.constrainedMemory() || Number.POSITIVE_INFINITY,
    process.platform === 'linux' ? cgroupLimitBytes() : Number.POSITIVE_INFINITY,
    totalmem()
  )
  return machineLimits.memoryBytes
}

/** A buffer of at least this size is freed as soon as it has been copied. */
export const freedBytesMin: number = 16 * 2 ** 20
