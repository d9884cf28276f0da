// The files of a database follow its data, and not the number of its starts.
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { timers } from '../../../lib/base/timers.ts'
import { Database } from '../../../lib/database/database.ts'
import { outcome } from '../../../lib/disk/jobs.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { batchesOf } from '../../../lib/member/member.ts'
import { campaign } from '../../support/campaign.ts'
import { directory, type Files, filesOf, Machine, machineWith, useMachineTime } from '../support/machine.ts'
import { at, enter, put, started } from '../support/members.ts'
import { running } from '../support/running.ts'

beforeAll(useMachineTime)

const starts = campaign('starts of one database', { short: 40, long: 2000, instrumented: 20 })
const bytesOf = (files: Files): number => [...files.values()].reduce((sum, { length }) => sum + length, 0)
const ending = (files: Files, end: string): Files => new Map([...files].filter(([name]) => name.endsWith(end)))
const logOf = async (machine: Machine): Promise<Files> => ending(await filesOf(machine), '.wal')

type End = (machine: Machine, db: { close(): Promise<void> }) => Promise<unknown>
const closed: End = (machine, db) => machine.run(db.close())
const killed: End = (machine, db) => {
  native.memoryKill(machine.fs)
  return machine.run(db.close().catch(() => undefined))
}
const ends = [
  { name: 'closed', end: closed },
  { name: 'killed', end: killed }
]

async function start(machine: Machine, options: OpenOptions, end: End, work: (db: Database) => Promise<unknown>) {
  const db = await machine.run(machine.open(options))
  await machine.run(work(db))
  await end(machine, db)
}

test.each(ends)('ten entries stay small, however often the database is $name', async ({ end }) => {
  const machine = new Machine(1)
  const model = new Map<string, string>()
  for (let i = 0; i < starts; i++) {
    await start(machine, {}, end, async (db) => {
      expect(new Map(await db.iterator().all())).toEqual(model)
      for (let key = 0; key < 10; key++) model.set(`key ${key}`, `${i}`.padEnd(800, 'v'))
      await Promise.all([...model].map(([key, value]) => db.put(key, value)))
    })
    const files = await filesOf(machine)
    expect((await logOf(machine)).size).toBeLessThanOrEqual(2)
    expect(ending(files, '.sst').size).toBeLessThanOrEqual(4)
    // A process that is killed leaves the space that its log has reserved.
    expect(bytesOf(files)).toBeLessThan(end === closed ? 100_000 : 150_000)
  }
  machine.release()
})

test('ten entries take under 100 KB after a long run with many flushes', async () => {
  const machine = new Machine(1)
  await start(machine, {}, closed, async (db) => {
    for (let i = 0; i < 700; i++) {
      await db.put(`key ${i % 10}`.padEnd(200, 'k'), 'v'.repeat(1000))
      if (i < 400 && i % 4 === 0) await db.flush()
    }
  })
  expect(bytesOf(await filesOf(machine))).toBeLessThan(50_000)
  machine.release()
})

test('starts that flush new keys leave few tables', async () => {
  const machine = new Machine(1)
  for (let i = 0; i < starts; i++) {
    await start(machine, {}, closed, (db) => db.put(`${i}`.padStart(6, '0'), 'v').then(() => db.flush()))
  }
  expect(ending(await filesOf(machine), '.sst').size).toBeLessThanOrEqual(4)
  await start(machine, {}, closed, async (db) => expect(await db.count()).toBe(starts))
  machine.release()
})

test.each(ends)('starts that are $name use up no history', async ({ end }) => {
  const machine = new Machine(1)
  const options = { historyBytes: 1 << 20 }
  for (let i = 0; i < starts; i++) {
    await start(machine, options, end, (db) => db.put('key', `${i}`).then(() => db.flush()))
  }
  expect((await logOf(machine)).size).toBe(1)
  await start(machine, options, closed, async (db) => {
    const values = []
    for await (const change of db.changes({ since: 0, follow: false })) values.push('value' in change && change.value)
    expect(values).toEqual(Array.from({ length: starts }, (_, i) => `${i}`))
  })
  machine.release()
})

test.each(ends)('a member that is $name keeps its entries and its vote in one segment', async ({ end }) => {
  const machine = await started()
  for (let term = 1; term <= starts; term++) {
    const member = await enter(machine)
    expect(member.log.hardState).toEqual({ term: term - 1, vote: term === 1 ? 0 : 7, commit: 0 })
    expect(member.log.read(1, 1 << 20)?.map((entry) => entry.term)).toEqual(
      Array.from({ length: term - 1 }, (_, i) => i + 1)
    )
    member.log.append([at(term, term, put('key', 'value'))])
    member.log.setHardState({ term, vote: 7, commit: 0 })
    await machine.run(member.log.sync())
    await end(machine, member)
  }
  // A member that is killed leaves the segment that it has prepared.
  expect((await logOf(machine)).size).toBeLessThanOrEqual(2 + Math.floor(starts / 200))
  machine.release()
})

/** A directory as 0.2.0 leaves it: a segment with reserved space for each start. One start has written much. */
async function bloated(segments: number, longAt: number): Promise<Machine> {
  const machine = new Machine(1)
  await start(machine, {}, closed, async () => undefined)
  const { executor, fs } = machine.environment()
  for (let i = 1; i <= segments; i++) {
    const engine = native.createEngine(executor, fs, 0)
    const memtable = native.createMemtable(engine, 1000)
    const names = [...(await logOf(machine)).keys()]
    const number = 100 + i
    const segment = await machine.run(outcome(native.createSegment(engine, `${directory}/000${number}.wal`, 64 << 10)))
    const request = {
      segments: names.map((name) => ({ path: `${directory}/${name}`, number: Number.parseInt(name, 10) })),
      ...{ flushedIndex: 0, flushedTerm: 0, flushedSequence: 0, flushedTimeMs: 0, syncedIndex: 0, memtable },
      isOwner: true
    }
    await machine.run(outcome(native.replayJob(engine, request)))
    const identity = { number, id: new Uint8Array(16).fill(i), life: new Uint8Array(8).fill(i) }
    await machine.run(outcome(native.restartJob(engine, { segment, ...identity, flushedIndex: 0 })))
    const value = 'v'.repeat(i === longAt ? 300_000 : 10)
    const { frame, payload } = batchesOf((batch) => batch.put(1, `key ${i}`, value), 1)
    native.appendRecord(engine, 1, 1, i, 1, 1, frame as Buffer, payload.length)
    await machine.run(outcome(native.syncJob(engine)))
    native.appendRecord(engine, 5, 0, 0, 0, 0, Buffer.alloc(256), 0)
    for (const handle of [segment, memtable, engine]) native.release(handle)
  }
  native.release(executor)
  const padded = ([name, bytes]: [string, Buffer]): [string, Buffer] => [
    name,
    name.endsWith('.wal') ? Buffer.concat([bytes], bytes.length + (64 << 10)) : bytes
  ]
  const files = new Map([...(await filesOf(machine))].map(padded))
  machine.release()
  return machineWith(files)
}

test('the segments that 0.2.0 has left are merged, and no failure or power cut meanwhile loses an entry', async () => {
  const options = { historyBytes: 8 << 20 }
  const original = await bloated(6, 4)
  const files = await filesOf(original)
  original.release()
  expect(ending(files, '.wal').size).toBeGreaterThanOrEqual(6)
  for (let atCall = 1, isOpened = false; !isOpened; atCall += 2) {
    const machine = machineWith(files)
    native.memoryFaults(machine.fs, { atCall: native.memoryCalls(machine.fs) + atCall, forever: true })
    const db = await machine.run(machine.open(options).catch(() => undefined))
    isOpened = db !== undefined
    native.memoryCrash(machine.fs, atCall)
    await machine.run(Promise.resolve(db?.close()).catch(() => undefined))
    native.memoryFaults(machine.fs, null)
    await start(machine, options, closed, async (again) => expect(await again.count()).toBe(6))
    const log = await logOf(machine)
    expect(log.size).toBeLessThanOrEqual(2)
    expect(bytesOf(log)).toBeLessThan(302_000)
    machine.release()
  }
})

test('a busy log reserves whole segments ahead, and an idle one gives them back', async () => {
  const { machine, db, sleep } = await running({ memtableBytes: 1 << 20 })
  expect(bytesOf(await logOf(machine))).toBeLessThanOrEqual(32 << 10)
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 30; i++) {
      await machine.run(db.put(`key ${i % 10}`, `${round}`.repeat(50_000), { sync: true }))
    }
    await machine.run(db.drain())
    const lengths = [...(await logOf(machine)).values()].map(({ length }) => length)
    expect(lengths.filter((length) => length >= 512 << 10).length).toBeGreaterThanOrEqual(2)
    await machine.run(db.flush())
    await sleep(12_000)
    expect(bytesOf(await logOf(machine))).toBeLessThanOrEqual(100 << 10)
  }
  await machine.run(db.close())
  machine.release()
})

test('a large database begins a compaction that is due only if it stays open for a moment', async () => {
  const machine = new Machine(0)
  const options = { compression: 'none', largeValueBytes: 1 << 20 } as const
  await start(machine, options, killed, async (db) => {
    for (let table = 0; table < 4; table++) {
      await db.batch(Array.from({ length: 600 }, (_, i) => ({ type: 'put', key: `${i}`, value: 'v'.repeat(2000) })))
      await db.flush()
    }
    native.memoryKill(machine.fs)
  })
  await start(machine, options, closed, async (db) => {
    const { tree } = Database.componentsOf(db)
    expect([tree.version.levels[0]?.length, tree.busy.size]).toEqual([4, 0])
    await new Promise<void>((resolve) => timers.after(100, resolve))
    expect(tree.version.levels[0]).toEqual([])
  })
})
