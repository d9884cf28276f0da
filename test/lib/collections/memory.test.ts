import { expect, test } from 'vitest'
import { allocatorOf } from '../../../lib/base/slab-buffer.ts'

test('the first buffer of an allocator may be empty', () => {
  expect(allocatorOf(1_024)(0).length).toBe(0)
})
