// varve/level with `multithreading`, in worker threads and beside another process.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { scratch } from '../../support/directory.ts'
import { root, runNode } from '../../support/varve.ts'

const opening = (path: string): string => `
  const { VarveLevel } = require('node:module').createRequire(${JSON.stringify(root)})('varve/level')
  const db = new VarveLevel(${JSON.stringify(path)}, { multithreading: true })`

test('threads open, write, read and close in any order', async () => {
  const path = scratch()
  const workers = [0, 1, 2, 3].map((id) => {
    const work = `(async () => {
      for (let round = 0; round < 5; round++) {
        await db.open()
        for (let i = 0; i < 20; i++) await db.put('${id} ' + round + ' ' + i, 'v')
        const keys = await db.keys({ gt: '${id}', lt: '${id + 1}' }).all()
        require('node:assert').equal(keys.length, 20 * (round + 1))
        await db.close()
      }
    })()`
    return new Worker(`${opening(path)};${work}`, { eval: true })
  })
  expect(await Promise.all(workers.map((worker) => once(worker, 'exit')))).toEqual([[0], [0], [0], [0]])
  await using db = new VarveLevel(path)
  expect(await db.keys().all()).toHaveLength(400)
})

test('a thread goes on when the one that opened first is terminated', async () => {
  const path = scratch()
  const stay = `const { parentPort } = require('node:worker_threads')
    db.put('a', '1').then(() => parentPort.on('message', () => {}).postMessage(''))`
  const worker = new Worker(`${opening(path)};${stay}`, { eval: true })
  await once(worker, 'message')
  await using db = new VarveLevel(path, { multithreading: true })
  await db.open()
  await Promise.all([worker.terminate(), db.put('b', '2')])
  await db.put('c', '3')
  expect(await db.values().all()).toEqual(['1', '2', '3'])
})

test('another process is locked out', async () => {
  await using db = new VarveLevel(scratch(), { multithreading: true })
  await db.open()
  const program = `${opening(db.location)};db.open().catch((error) => console.log(error.cause.code))`
  expect((await runNode(['--input-type=commonjs', '-e', program])).stdout).toBe('LEVEL_LOCKED\n')
})
