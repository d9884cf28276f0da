// The defaults that follow the machine.
import { expect, test } from 'vitest'
import {
  connectionsFor,
  ioThreadsFor,
  ioThreadsWithin,
  lentTlsConnectionsMax,
  quotaCores
} from '../../../../server/base/config/machine.ts'

const GiB = 2 ** 30

test('up to two cores have one I/O thread, and no machine has more than eight', () => {
  expect([0.5, 1, 2, 2.9, 3, 4, 8, 9, 192].map((cores) => ioThreadsFor(cores, 64 * GiB))).toEqual([
    1, 1, 1, 1, 3, 4, 8, 8, 8
  ])
})

test('each further I/O thread needs half a GiB of memory', () => {
  expect([0.25, 0.5, 1, 2, 4].map((size) => ioThreadsFor(16, size * GiB))).toEqual([1, 1, 3, 5, 8])
})

test('a number of I/O threads that the user has set is lowered to what fits into the memory', () => {
  const sizes = [0.125, 0.25, 0.5, 0.75, 1, 2, 64]
  expect(sizes.map((size) => ioThreadsWithin(8, size * GiB))).toEqual([1, 1, 1, 3, 4, 8, 8])
  expect(sizes.map((size) => ioThreadsWithin(2, size * GiB))).toEqual([1, 1, 2, 2, 2, 2, 2])
})

test('the default number of I/O threads always fits into the memory', () => {
  for (let bytes = GiB / 8; bytes <= 8 * GiB; bytes += GiB / 8) {
    const count = ioThreadsFor(16, bytes)
    expect(ioThreadsWithin(count, bytes)).toBe(count)
  }
})

test.each([
  { where: 'no cgroup', files: {}, cores: Infinity },
  {
    where: 'a container',
    files: { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': '250000 100000\n' },
    cores: 2.5
  },
  {
    where: 'no quota',
    files: { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': 'max 100000\n' },
    cores: Infinity
  },
  {
    where: 'a slice of systemd',
    files: {
      '/proc/self/cgroup': '0::/db.slice/varve.service\n',
      '/sys/fs/cgroup/db.slice/cpu.max': '200000 100000\n',
      '/sys/fs/cgroup/db.slice/varve.service/cpu.max': '600000 100000\n'
    },
    cores: 2
  },
  {
    where: 'a container with cgroup v1',
    files: {
      '/proc/self/cgroup': '4:cpuset:/other\n3:cpu,cpuacct:/docker/1f\n0::/\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '400000\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n'
    },
    cores: 4
  },
  {
    where: 'cgroup v1 without a quota',
    files: {
      '/proc/self/cgroup': '3:cpu:/\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '-1\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n'
    },
    cores: Infinity
  }
])('the CPU quota with $where', ({ files, cores }) => {
  expect(quotaCores((path) => (files as Record<string, string | undefined>)[path] ?? '')).toBe(cores)
})

test.each([
  { descriptors: 2 ** 20, memoryBytes: 64 * GiB, connections: 10_000 },
  { descriptors: Infinity, memoryBytes: GiB, connections: 4096 },
  { descriptors: 2 ** 20, memoryBytes: GiB / 8, connections: 1000 },
  { descriptors: Infinity, memoryBytes: GiB, heapBytes: GiB / 2, http: { rest: true }, connections: 4096 },
  { descriptors: Infinity, memoryBytes: 64 * GiB, heapBytes: GiB / 8, connections: 2730 },
  { descriptors: Infinity, memoryBytes: 64 * GiB, heapBytes: GiB / 8, http: { rest: true }, connections: 1365 },
  { descriptors: 8192, memoryBytes: 64 * GiB, connections: 3396 },
  { descriptors: 8192, memoryBytes: 64 * GiB, storage: { openFilesMax: 6000 }, connections: 1492 },
  { descriptors: 8192, memoryBytes: 64 * GiB, http: { rest: true }, connections: 1698 },
  { descriptors: 1024, memoryBytes: 64 * GiB, connections: 1000 },
  { descriptors: undefined, memoryBytes: 64 * GiB, connections: 1000 }
])('$descriptors descriptors and $memoryBytes bytes allow $connections connections', (row) => {
  expect(connectionsFor(row, row)).toBe(row.connections)
})

test.each([
  { descriptors: 41_400, connections: 10_000 },
  { descriptors: 8192, storage: { openFilesMax: 6000 }, connections: 746 },
  { descriptors: 8192, http: { rest: true }, connections: 1132 },
  { descriptors: Infinity, connections: Infinity }
])('with I/O threads, $descriptors descriptors suffice for $connections TLS connections', (row) => {
  expect(lentTlsConnectionsMax(row, row.descriptors)).toBe(row.connections)
})
