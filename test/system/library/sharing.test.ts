// One database in several threads, and a reader beside a writing process.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { campaign } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'

const rounds = campaign('sharing', { short: 60, long: 1500, instrumented: 20 })
const endless = Number.POSITIVE_INFINITY
const small = { memtableBytes: 64 << 10, tableBytes: 32 << 10, largeValueBytes: 1 }

function start(workerData: { directory: string; rounds: number; attach?: boolean }): Worker {
  const worker = new Worker(new URL('../support/attached-worker.mjs', import.meta.url), { workerData })
  onTestFinished(async () => void (await worker.terminate()))
  return worker
}

test('four workers lose no update and keep their snapshots through compactions', async () => {
  await using db = await open(scratch(), small)
  const exits = Array.from({ length: 4 }, () => once(start({ directory: db.path, rounds }), 'exit'))
  expect((await Promise.all(exits)).flat()).toEqual([0, 0, 0, 0])
  expect(await db.getMany(['incremented', 'decided'])).toEqual([`${4 * rounds}`, `${4 * rounds}`])
  await db.drain()
  expect(db.stats().background.flushes).toBeGreaterThan(0)
})

test('the snapshots of a terminated worker keep nothing', async () => {
  await using db = await open(scratch(), { ...small, compression: 'none' })
  await db.space('other').put('a', 'x'.repeat(30_000))
  const worker = start({ directory: db.path, rounds: endless })
  await once(worker, 'message')
  await worker.terminate()
  await db.space('other').del('a')
  await db.space('other').compact()
  expect(db.space('other').approximateSize()).toBeLessThan(20_000)
})

test.each(['closes', 'is terminated'])('a busy worker gets VARVE_CLOSED when the owner %s', async (end) => {
  const directory = scratch()
  const owner = end === 'closes' ? await open(directory, small) : start({ directory, rounds: endless, attach: false })
  if (owner instanceof Worker) await once(owner, 'message')
  const worker = start({ directory, rounds: endless })
  await once(worker, 'message')
  const [exit] = await Promise.all([once(worker, 'exit'), owner instanceof Worker ? owner.terminate() : owner.close()])
  expect(exit).toEqual([3])
})

test.each([small, { ...small, durability: 'sync' }, { memtableBytes: 1 << 20, syncIntervalMs: 1 }])(
  'a reader sees all acknowledged writes and no gap beside a writer with %j',
  async (options) => {
    const directory = scratch()
    const writer = fork(new URL('../support/counting-writer.mjs', import.meta.url), [
      directory,
      JSON.stringify(options)
    ])
    const exited = once(writer, 'exit')
    onTestFinished(async () => {
      writer.kill('SIGKILL')
      await exited
    })
    await once(writer, 'message')
    await using db = await open(directory, { readOnly: true })
    for (let round = 0, last = 0; round < rounds / 2; round++) {
      writer.send('?')
      const [acknowledged] = await once(writer, 'message')
      await db.refresh()
      const numbers = (await db.values().all()).map(Number)
      expect(Math.max(...numbers)).toBeGreaterThanOrEqual(Math.max(last, acknowledged))
      last = Math.max(...numbers)
      expect([numbers.length, Math.min(...numbers)]).toEqual([100, last - 99])
    }
  }
)
