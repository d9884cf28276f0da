// Once the writes have ended, long rows of deleted entries go before a scan has met them, although they take hardly any
// space. Until then, deletes cause no merge that their bytes do not pay for.
import { beforeAll, expect, test } from 'vitest'
import { prices } from '../../../../lib/engine/tree/garbage.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { useMachineTime } from '../../support/machine.ts'
import { type Running, running } from '../../support/running.ts'

beforeAll(useMachineTime)

const options: OpenOptions = { memtableBytes: 1 << 20, tableBytes: 256 << 10, durability: 'os', compression: 'none' }
const document = 'd'.repeat(3000)
const [messages, left] = [3000, 30]
const messageKey = (i: number): string => `m${1e5 + i}`
const times = ({ machine }: Running, count: number, write: (i: number) => Promise<unknown>) =>
  machine.run(Promise.all(Array.from({ length: count }, (_, i) => write(i))))

function writtenBytes({ db }: Running): number {
  const { flushBytes, compactionBytesWritten } = db.stats().background
  return flushBytes + compactionBytesWritten
}

async function withDocuments(count: number): Promise<Running> {
  const one = await running(options)
  await times(one, count, (i) => one.db.put(`${i % 2 === 0 ? 'a' : 'z'}${1e5 + i}`, document))
  await one.machine.run(one.db.compact())
  return one
}

async function visitsForEachResult({ machine, db }: Running): Promise<number> {
  const before = db.stats().reads.entriesScanned
  expect(await machine.run(db.keys({ prefix: 'm' }).all())).toHaveLength(left)
  return (db.stats().reads.entriesScanned - before) / left
}

test.each([{ puts: 'in the memtable' }, { puts: 'on level 0' }, { puts: 'on the last level' }])(
  'with the puts $puts and the deletes on level 0',
  async ({ puts }) => {
    // The messages are far less than one of the 128 parts in which a survey samples the files.
    const documents = 3000
    const one = await withDocuments(documents)
    const { machine, db, sleep } = one
    await times(one, messages, (i) => db.put(messageKey(i), 'x'))
    if (puts !== 'in the memtable') await machine.run(puts === 'on level 0' ? db.flush() : db.compact())
    const written = db.stats().background.compactionBytesWritten
    await times(one, messages - left, (i) => db.del(messageKey(i)))
    // The table of the tombstones spans all documents.
    await times(one, 2, (i) => db.put(i === 0 ? 'a' : 'zz', document))
    await machine.run(db.flush())
    await sleep(10_000)
    expect(await visitsForEachResult(one)).toBeLessThan(2)
    expect(db.stats().background.compactionBytesWritten - written).toBeLessThan((documents * document.length) / 20)
    await machine.run(db.close())
  }
)

test('in the memtable they cause no flush, and only the first scan passes them', async () => {
  const one = await withDocuments(500)
  const { machine, db, sleep } = one
  const before = writtenBytes(one)
  await times(one, messages, (i) => db.put(messageKey(i), 'x'))
  await times(one, messages - left, (i) => db.del(messageKey(i)))
  await sleep(10_000)
  expect(writtenBytes(one)).toBe(before)
  await visitsForEachResult(one)
  expect(await visitsForEachResult(one)).toBeLessThan(2)
  await machine.run(db.close())
})

test('in tables they wait until the writes have ended', async () => {
  const one = await withDocuments(500)
  const { machine, db, sleep } = one
  await times(one, messages, (i) => db.put(messageKey(i), 'x'))
  await machine.run(db.compact())
  await times(one, messages - left, (i) => db.del(messageKey(i)))
  await machine.run(db.flush())
  const before = writtenBytes(one)
  for (let second = 0; second < 20; second++) {
    await machine.run(db.put('alive', `${second}`))
    await sleep(1000)
  }
  expect(writtenBytes(one)).toBe(before)
  await sleep(15_000)
  expect(await visitsForEachResult(one)).toBeLessThan(2)
  await machine.run(db.close())
})

const paces = [
  { pace: 'all the time', seconds: 1 },
  { pace: 'in bursts', seconds: 8 }
]

test.each(paces)('a window that slides $pace writes at most the price of its freed bytes', async ({ seconds }) => {
  const one = await running({ ...options, tableBytes: 4 << 20 })
  const { machine, db, sleep } = one
  const [kept, step, removed, value] = [10_000, 50 * seconds, 4000, 'v'.repeat(40)]
  await times(one, kept, (i) => db.put(messageKey(i), value))
  await machine.run(db.compact())
  const tableBytes = (): number => db.stats().levels.reduce((sum, { bytes }) => sum + bytes, 0)
  const [before, entryBytes] = [writtenBytes(one), tableBytes() / kept]
  for (let first = 0; first < removed; first += step) {
    await times(one, step, (i) => db.put(messageKey(kept + first + i), value))
    await times(one, step, (i) => db.del(messageKey(first + i)))
    await sleep(1000 * seconds)
  }
  expect(writtenBytes(one) - before).toBeLessThan(prices.idle * removed * entryBytes)
  expect(tableBytes()).toBeLessThan(1.1 * kept * entryBytes)
  await machine.run(db.close())
})

test.each(paces)('deletes of missing keys $pace write no table', async ({ seconds }) => {
  const one = await withDocuments(1000)
  const { machine, db, sleep } = one
  const [before, step] = [writtenBytes(one), 100 * seconds]
  for (let first = 0; first < 4000; first += step) {
    await times(one, step, (i) => db.del(`a${1e5 + ((first + i) % 1000)}/${first}`))
    await sleep(1000 * seconds)
  }
  expect(writtenBytes(one)).toBe(before)
  await machine.run(db.close())
})

test('expired entries count too', async () => {
  const one = await withDocuments(500)
  const { machine, db, sleep } = one
  await times(one, messages, (i) => db.put(messageKey(i), '', i < left ? {} : { ttl: 8000 }))
  await machine.run(db.compact())
  await sleep(20_000)
  expect(await visitsForEachResult(one)).toBeLessThan(2)
  await machine.run(db.close())
})

test('the close of a short run does not wait for them', async () => {
  const { machine, db: first } = await withDocuments(500)
  await machine.run(first.close())
  let merges = 0
  const db = await machine.run(machine.open({ ...options, events: { compaction: () => merges++ } }))
  for (let i = 0; i < 200; i++) void db.put(`b${i}`, document)
  for (let i = 0; i < messages; i++) void db.del(messageKey(i))
  await machine.run(db.flush())
  await machine.run(db.close())
  expect(merges).toBe(0)
})
