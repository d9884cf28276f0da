// Which files of dropped log segments are kept for reuse.
import { expect, test } from 'vitest'
import { startTask } from '../../../../lib/disk/tasks.ts'
import { RecycledSegments } from '../../../../lib/engine/log/recycled-segments.ts'

/** Drops files of these sizes from a log with segments of 100 bytes. */
async function dropped(sizes: number[], isBurst: boolean) {
  const files = new Map(sizes.map((size, i) => [`old${i}`, size]))
  const disk = {
    stat: async (path: string) => ({ size: files.get(path) }),
    unlink: async (path: string) => files.delete(path),
    rename: async (from: string, to: string) => files.set(to, files.get(from) as number).delete(from)
  }
  const recycled = new RecycledSegments(disk as never, 100)
  await startTask(recycled.add([...files.keys()], isBurst))
  return { files, recycled }
}

test('two files of the usual size are kept', async () => {
  const { files } = await dropped([101, 100, 100, 100], false)
  expect([...files.values()]).toEqual([100, 100])
})

test('a burst keeps more and longer files, within a limit', async () => {
  const { files } = await dropped([201, ...Array(9).fill(200)], true)
  expect([...files.values()]).toEqual(Array(5).fill(200))
})

test('after a burst the long files in use count towards the usual limit', async () => {
  const { files, recycled } = await dropped([150, 150, 100, 100, 100], true)
  for (const path of ['active', 'next']) await startTask(recycled.moveTo(path))
  await startTask(recycled.add([], false))
  expect(Object.fromEntries(files)).toEqual({ active: 150, next: 150, old2: 100 })
})
