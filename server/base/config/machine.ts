// The defaults of the server that follow its machine: the number of I/O threads, and that of connections.
import { availableParallelism } from 'node:os'
import { availableMemoryBytes, fileTextOf, heapBytesMax } from '../../../lib/internal/base.ts'

const ioThreadsMax = 8

/** A thread under load takes about a tenth of this. */
const memoryBytesPerThread = 512 * 2 ** 20
/** With less, the threads would take memory that the database and the requests count on. */
export const memoryBytesPerThreadMin: number = 256 * 2 ** 20

/** A single further thread would have all the sockets, and serve them no faster than the main thread does. */
const usefulThreads = (count: number): number => (count < 3 ? 1 : Math.floor(count))

/** The default of `server.io_threads`. */
export const ioThreadsFor = (cores: number, memoryBytes: number = availableMemoryBytes()): number =>
  usefulThreads(Math.min(cores, 1 + memoryBytes / memoryBytesPerThread, ioThreadsMax))

/** Returns `wanted`, or fewer threads if it does not fit into the memory. */
export function ioThreadsWithin(wanted: number, memoryBytes: number = availableMemoryBytes()): number {
  const fitting = memoryBytes / memoryBytesPerThreadMin
  return wanted <= fitting ? wanted : usefulThreads(fitting)
}

/**
 * The cores that the process may use. Node.js misses a quota of cgroup v1, and of several nested quotas it takes the
 * outermost.
 */
export const usableCores = (): number => Math.min(availableParallelism(), quotaCores())

/** The lowest CPU quota of the process's cgroup and its visible parents, in cores; Infinity without one. */
export function quotaCores(read: (path: string) => string = fileTextOf): number {
  const memberships = read('/proc/self/cgroup')
  const ofVersion1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(memberships)?.[1]
  const names = (ofVersion1 ?? /^0::(.*)$/m.exec(memberships)?.[1] ?? '').split('/').filter(Boolean)
  const quotaOf = (path: string): number => {
    const [quota, period] =
      ofVersion1 === undefined
        ? read(`/sys/fs/cgroup/${path}cpu.max`).split(' ')
        : ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu/${path}cpu.cfs_${name}_us`))
    const cores = Number(quota) / Number(period)
    return cores > 0 ? cores : Number.POSITIVE_INFINITY
  }
  // In a container, the root of the mount is the group itself.
  const paths = ['', ...names.map((_, at) => `${names.slice(0, at + 1).join('/')}/`)]
  return Math.min(...paths.map(quotaOf))
}

export const connectionsDefault = { least: 1_000, most: 10_000 } as const
/** An idle connection takes far less, but a busy one has buffers, and the data needs most of the memory. */
const memoryBytesPerConnection = 256 << 10
/**
 * A connection takes 5 KiB, or 10 with TLS, and up to 15 more for the requests that never wait (core/connection/request-reader.ts).
 * The other half of the heap is left to the requests that are counted, and to the server itself.
 */
const heapBytesPerConnection = 48 << 10
/** For the log, backups, the links to other members, the HTTP port, and the clients that are being refused. */
const otherDescriptors = 700

/** The limit of the process's file descriptors; undefined if the system does not report it. */
export function descriptorLimit(): number | undefined {
  const limit = /^Max open files\s+(\d+|unlimited)/m.exec(fileTextOf('/proc/self/limits'))?.[1]
  return limit === 'unlimited' ? Number.POSITIVE_INFINITY : Number(limit) || undefined
}

interface Resources {
  readonly descriptors: number | undefined
  readonly memoryBytes: number
  readonly heapBytes?: number
}

/** The settings that take descriptors too. */
interface Sharing {
  readonly storage?: { readonly openFilesMax?: number | undefined }
  readonly http?: { readonly rest?: boolean | undefined }
}

const resources = (): Resources => ({
  descriptors: descriptorLimit(),
  memoryBytes: availableMemoryBytes(),
  heapBytes: heapBytesMax()
})

/** The descriptors that are left for connections. The pool of tables takes half of all, unless it is told otherwise. */
const descriptorsLeft = ({ storage }: Sharing, descriptors: number): number =>
  (storage?.openFilesMax === undefined ? descriptors / 2 : descriptors - storage.openFilesMax) - otherDescriptors

/** Redis over HTTP may keep as many idle sockets open as there are connections, and its requests take more heap. */
const weightOf = ({ http }: Sharing): number => (http?.rest === true ? 2 : 1)

/** The default of `limits.connections`. */
export function connectionsFor(sharing: Sharing, machine = resources()): number {
  const { descriptors = 0, memoryBytes, heapBytes = Number.POSITIVE_INFINITY } = machine
  const fitting =
    Math.min(descriptorsLeft(sharing, descriptors), heapBytes / heapBytesPerConnection) / weightOf(sharing)
  const { least, most } = connectionsDefault
  return Math.max(least, Math.floor(Math.min(most, fitting, memoryBytes / memoryBytesPerConnection)))
}

/** For how many TLS connections the descriptors suffice if there are I/O threads, which take a further one for each. */
export const lentTlsConnectionsMax = (
  sharing: Sharing,
  descriptors: number = descriptorLimit() ?? Number.POSITIVE_INFINITY
): number => Math.floor(descriptorsLeft(sharing, descriptors) / (weightOf(sharing) + 1))
