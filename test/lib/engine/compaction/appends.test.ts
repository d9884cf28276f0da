// Rising keys with an index move down without a merge, because their tables do not reach into the index.
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import type { Database } from '../../../../lib/database/database.ts'
import { scrambled } from '../../support/lifetimes/keys.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

const keyOf = (n: number): string => String(n).padStart(9, '0')
const text = 'v'.repeat(1_000)
const step = 50

async function opened() {
  const machine = new Machine(1)
  const counts = { flushed: 0, merged: 0, tablesMax: 0 }
  const db = (await machine.run(
    machine.open({
      memtableBytes: 128 << 10,
      tableBytes: 256 << 10,
      compression: 'none',
      valueEncoding: 'json',
      events: {
        flush: ({ bytes, tables }) => {
          counts.flushed += bytes
          counts.tablesMax = Math.max(counts.tablesMax, tables)
        },
        compaction: ({ bytesWritten }) => {
          counts.merged += bytesWritten
        }
      }
    })
  )) as Database<string, unknown>
  onTestFinished(async () => {
    await machine.run(db.close())
    machine.release()
  })
  const index = db.index('user', 'user')
  await machine.run(index.ready)
  async function write(from: number, to: number, place = (n: number): number => n): Promise<void> {
    for (let first = from; first < to; first += step) {
      const serials = Array.from({ length: step }, (_, i) => first + i)
      await machine.run(
        db.batch(serials.map((n) => ({ type: 'put', key: keyOf(place(n)), value: { user: scrambled(n), text } })))
      )
      await machine.sleep(10)
    }
  }
  return { machine, db, index, counts, write }
}

test('a log with an index and retention merges less than it flushes', async () => {
  const { machine, db, index, counts, write } = await opened()
  const [kept, period] = [7_500, 1_500]
  for (let first = 0; first < 3 * kept; first += period) {
    if (first > kept) await machine.run(db.deleteRange({ lt: keyOf(first - kept) }))
    await write(first, first + period)
  }
  expect(counts.merged / counts.flushed).toBeLessThan(1)
  await machine.sleep(1_000)
  expect(await machine.run(index.verify())).toEqual({ ok: true, entries: kept + period, missing: 0, extra: 0 })
})

test('rising keys move down again after a table has reached from their space into the index', async () => {
  const { machine, db, counts, write } = await opened()
  await write(0, step, (n) => step - n)
  await machine.run(db.compact())
  await write(2 * step, 1_500)
  Object.assign(counts, { flushed: 0, merged: 0 })
  await write(1_500, 4_500)
  expect(counts.merged / counts.flushed).toBeLessThan(0.5)
})

test('a flush writes two tables however many indexes there are', async () => {
  const { machine, db, counts, write } = await opened()
  for (let n = 0; n < 10; n++) await machine.run(db.index(`user${n}`, 'user').ready)
  await write(0, 500)
  expect(counts.tablesMax).toBe(2)
})

test('a flush of keys that do not rise writes one table', async () => {
  const { counts, write } = await opened()
  await write(0, 500, (n) => (n % 10) * 1_000 + n)
  expect(counts.tablesMax).toBe(1)
})
