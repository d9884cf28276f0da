// asan: yes
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import native from '#native'
import { stepped } from './support/jobs.ts'
import { createObjects, releaseObjects } from './support/valid-arguments.ts'

test('md5 agrees with Node.js, wherever the pieces and the blocks end', () => {
  const objects = createObjects()
  const { executor } = objects
  const all = Buffer.from(Array.from({ length: 260 }, (_, i) => i * 37))
  for (let size = 0; size <= all.length; size++) {
    const bytes = all.subarray(0, size)
    for (const cut of [0, 1, 55, 63, 64, 65]) {
      const pieces = [bytes.subarray(0, cut), bytes.subarray(cut, 2 * cut), bytes.subarray(2 * cut)]
      expect(stepped(executor, native.md5(executor, pieces))).toEqual(createHash('md5').update(bytes).digest())
    }
  }
  releaseObjects(objects)
})
