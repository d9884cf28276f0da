// Long rows of deleted entries go before a scan has met them, although they take hardly any space.
import { beforeAll, expect, test } from 'vitest'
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

test.each([
  { puts: 'in the memtable', deletes: 'in the memtable' },
  { puts: 'in the memtable', deletes: 'on level 0' },
  { puts: 'on level 0', deletes: 'on level 0' },
  { puts: 'on the last level', deletes: 'on level 0' }
])('with the puts $puts and the deletes $deletes', async ({ puts, deletes }) => {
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
  if (deletes === 'on level 0') await machine.run(db.flush())
  await sleep(10_000)
  expect(await visitsForEachResult(one)).toBeLessThan(2)
  expect(db.stats().background.compactionBytesWritten - written).toBeLessThan((documents * document.length) / 20)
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
