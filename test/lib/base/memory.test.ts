import { expect, test } from 'vitest'
import { cgroupLimitBytes } from '../../../lib/base/memory.ts'

const none = Number.POSITIVE_INFINITY
const stat = (limit: number): string => `cache 0\nhierarchical_memory_limit ${limit}\nhierarchical_memsw_limit 9\n`

test.each<[string, string, Record<string, string>, number]>([
  ['version 1', '4:memory:/a/b\n0::/\n', { 'memory/a/b/memory.stat': stat(5), 'memory/memory.stat': stat(7) }, 5],
  ['version 1 in a container', '4:cpu,memory:/ecs/task/own\n', { 'memory/memory.stat': stat(7) }, 7],
  ['version 2', '0::/a/b/c\n', { 'a/memory.max': '5\n', 'a/b/memory.max': '7\n' }, 5],
  ['version 2 beside a hierarchy of version 1', '1:name=systemd:/\n0::/\n', { 'memory.max': '5\n' }, 5],
  ['its own group beside such a hierarchy', '1:net_cls:/\n0::/a/b\n', { 'a/b/memory.max': '5\n' }, 5],
  ['version 2 mounted below version 1', '2:cpu:/\n0::/a\n', { 'unified/a/memory.max': '5\n' }, 5],
  ['a parent that throttles', '0::/a/b\n', { 'a/memory.max': 'max\n', 'a/memory.high': '5\n' }, 5],
  ['the root of a namespace', '0::/a\n', { 'memory.max': '5\n' }, 5],
  ['a group outside of the namespace', '0::/../a\n', { 'memory.max': '5\n' }, none],
  ['parents without a limit', '0::/a/b\n', { 'a/memory.max': 'max\n' }, none],
  ['unreadable groups', '4:memory:/a\n', {}, none],
  ['no cgroups', '', {}, none]
])('the limit of memory with %s', (_, memberships, files, limit) => {
  const read = (path: string): string =>
    path === '/proc/self/cgroup' ? memberships : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')
  expect(cgroupLimitBytes(read)).toBe(limit)
})
