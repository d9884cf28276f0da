// The limits follow the room for objects that stay, which is less than the limit that V8 reports.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { root, runNode } from '../../support/varve.ts'

const importing = `import(${JSON.stringify(pathToFileURL(join(root, 'dist/lib/base/heap.js')))})`
/** Prints the size of the heap in MiB, and whether 28 and 29 MiB fit. */
const report = `${importing}.then((heap) =>
  console.log(heap.heapBytesMax() / 2 ** 20, heap.fitsHeap(28 * 2 ** 20), heap.fitsHeap(29 * 2 ** 20)))`
const inWorker = (resourceLimits: object): string =>
  `new worker_threads.Worker(${JSON.stringify(report)}, ${JSON.stringify({ eval: true, resourceLimits })})`

test.each([
  ['a flag', ['--max-old-space-size=64', '--max-semi-space-size=32', '-e', report]],
  ['the limits of a worker', ['-e', inWorker({ maxOldGenerationSizeMb: 64, maxYoungGenerationSizeMb: 96 })]]
])('a large young generation does not count for a heap of 64 MiB by %s', async (_, args) => {
  const { stdout, stderr } = await runNode(args, { env: { NODE_OPTIONS: '', NO_COLOR: '1' } })
  expect([stdout, stderr]).toEqual(['64 true false\n', ''])
})

test('a flag that overrides the limits of a worker counts', async () => {
  const args = ['--max-heap-size=1000', '-e', inWorker({ maxOldGenerationSizeMb: 64, maxYoungGenerationSizeMb: 48 })]
  const { stdout } = await runNode(args, { env: { NODE_OPTIONS: '', NO_COLOR: '1' } })
  expect(Number.parseFloat(stdout)).toBeGreaterThan(800)
})

test('the default heap does not include its young generation', async () => {
  const program = `${importing}.then((heap) => {
    const worker = new worker_threads.Worker('setInterval(() => {}, 1000)', { eval: true })
    worker.on('online', () => {
      console.log(JSON.stringify([heap.heapBytesMax() / 2 ** 20, worker.resourceLimits]))
      worker.terminate()
    })
  })`
  const [mib, limits] = JSON.parse((await runNode(['-e', program], { env: { NODE_OPTIONS: '' } })).stdout)
  expect(mib).toBeLessThan(limits.maxOldGenerationSizeMb + 1)
})
