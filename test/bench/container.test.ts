// Where the benchmarks find their control groups, and how they check their data.
import { expect, test } from 'vitest'
import { groupIn } from '../../bench/support/control-groups.mjs'
import { Dataset } from '../../bench/support/dataset.mjs'

const mount = (root: string, path: string, type: string): string => `30 24 0:26 ${root} ${path} rw shared:4 - ${type}\n`

test('a controller belongs to version 1 if that lists it, and otherwise to version 2', () => {
  const memberships = '4:memory:/a/b\n0::/user.slice/c.scope\n'
  const mounts = mount('/', '/cg/memory', 'cgroup cgroup rw,memory') + mount('/', '/cg/unified', 'cgroup2 cgroup2 rw')
  expect(groupIn('memory', memberships, mounts)).toEqual({ path: '/cg/memory/a/b', version: 1 })
  expect(groupIn('io', memberships, mounts)).toEqual({ path: '/cg/unified/user.slice/c.scope', version: 2 })
  expect(() => groupIn('io', memberships, '')).toThrow('the controller io is not mounted')
})

test('the root of a mount can be the own group', () => {
  const mounts = mount('/docker/1f', '/cg/blkio', 'cgroup cgroup rw,blkio')
  expect(groupIn('io', '7:blkio:/docker/1f\n', mounts)).toEqual({ path: '/cg/blkio', version: 1 })
})

test('the keys of a dataset have their size, and sort as their numbers do', () => {
  const data = new Dataset({ entries: 3e8, keyBytes: 90, valueBytes: 16 })
  const keys = [0, 999, 1000, 1001, 299_999_999].map((number) => data.key(number))
  expect(keys.map((key) => key.length)).toEqual([90, 90, 90, 90, 90])
  expect([...new Set(keys)].sort()).toEqual(keys)
})

test('a dataset refuses a missing value, an older one, and that of another key', () => {
  const data = new Dataset({ entries: 1000, keyBytes: 16, valueBytes: 1000, isCompressible: true })
  data.check(7, Buffer.from(data.value(7, 1)), [0, 1])
  expect(() => data.check(7, undefined, [1])).toThrow('is missing')
  expect(() => data.check(7, data.value(7, 0), [1])).toThrow('version 1')
  expect(() => data.check(7, data.value(8, 0), [0, 1])).toThrow('version 0 or 1')
})
