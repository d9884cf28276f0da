import { expect, test } from 'vitest'
import { inheritedLimitBytes } from '../../../lib/base/memory.ts'

const none = Number.POSITIVE_INFINITY
const stat = (limit: number): string => `cache 0\nhierarchical_memory_limit ${limit}\nhierarchical_memsw_limit 9\n`

test.each<[string, string, Record<string, string>, number]>([
  ['version 1', '4:memory:/a/b\n0::/\n', { 'memory/a/b/memory.stat': stat(5), 'memory/memory.stat': stat(7) }, 5],
  ['version 1 in a container', '4:cpu,memory:/ecs/task/own\n', { 'memory/memory.stat': stat(7) }, 7],
  ['version 2', '0::/a/b/c\n', { 'a/memory.max': '5\n', 'a/b/memory.max': '7\n' }, 5],
  ['a parent that throttles', '0::/a/b\n', { 'a/memory.max': 'max\n', 'a/memory.high': '5\n' }, 5],
  ['the root of a namespace', '0::/a\n', { 'memory.max': '5\n' }, 5],
  ['a group outside of the namespace', '0::/../a\n', { 'memory.max': '5\n' }, none],
  ['parents without a limit', '0::/a/b\n', { 'a/memory.max': 'max\n' }, none],
  ['unreadable groups', '4:memory:/a\n', {}, none],
  ['no cgroups', '', {}, none]
])('the inherited limit of memory with %s', (_, memberships, files, limit) => {
  const read = (path: string): string =>
    path === '/proc/self/cgroup' ? memberships : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')
  expect(inheritedLimitBytes(read)).toBe(limit)
})
