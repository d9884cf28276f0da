// The space of expired entries comes back without a call, however their times and sizes are distributed.
import { beforeAll, expect, test } from 'vitest'
import type { Database } from '../../../../lib/database/database.ts'
import { checkedLine, contentOf } from '../../../../lib/disk/checked-line.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { filesOf, Machine, machineWith, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

const [hourMs, yearMs] = [3_600_000, 365 * 86_400_000]
const time = { ms: 1_700_000_000_000 }
const options: OpenOptions = { durability: 'os', compression: 'none', clock: () => time.ms }

interface Group {
  readonly count: number
  readonly bytes: number
  readonly ttl?: (i: number) => number
}

const logins: Group = { count: 1000, bytes: 1000, ttl: () => hourMs }
const remembered: Group = { count: 1, bytes: 1000, ttl: () => yearMs }

/** The keys of the groups alternate. */
async function fill(machine: Machine, db: Database, groups: readonly Group[]): Promise<void> {
  for (const [at, { count, bytes, ttl }] of groups.entries()) {
    const value = 'v'.repeat(bytes)
    const putOf = (i: number) => ({ type: 'put' as const, key: `${i}.${at}`, value, ...(ttl && { ttl: ttl(i) }) })
    await machine.run(db.batch(Array.from({ length: count }, (_, i) => putOf(i))))
  }
}

async function pass(machine: Machine, ms: number): Promise<void> {
  time.ms += ms
  await machine.sleep(ms)
}

async function diskBytes(machine: Machine): Promise<number> {
  return [...(await filesOf(machine)).values()].reduce((sum, content) => sum + content.length, 0)
}

test.each<[string, Group[]]>([
  ['beside one entry with a long ttl', [logins, remembered]],
  ['in value files', [{ ...logins, count: 100, bytes: 10_000 }, remembered]],
  ['with times of every magnitude', [{ ...logins, ttl: (i) => (i % 50 === 0 ? yearMs : 2 ** (14 + (i % 8))) }]],
  [
    'as a few long values among short ones that stay',
    [
      { ...logins, count: 3, bytes: 400_000 },
      { count: 2000, bytes: 10 }
    ]
  ],
  [
    'in turn with short values that expire late',
    [
      { ...logins, count: 500, bytes: 2000 },
      { ...remembered, count: 2000, bytes: 10 }
    ]
  ]
])('an idle database frees the tables and the log of expired entries %s', async (_, groups) => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await fill(machine, db, groups)
  await pass(machine, 10_000)
  expect(await diskBytes(machine)).toBeGreaterThan(1e6)
  await pass(machine, hourMs)
  await pass(machine, 90_000)
  expect(await diskBytes(machine)).toBeLessThan(200_000)
  const alive = groups.flatMap(({ count, ttl }) => Array.from({ length: count }, (_, i) => ttl?.(i) ?? yearMs))
  expect(await machine.run(db.count())).toBe(alive.filter((ttl) => ttl === yearMs).length)
  await machine.run(db.close())
})

test('entries that have expired in the log of a killed process are freed', async () => {
  const killed = new Machine(1)
  const first = await killed.run(killed.open(options))
  await fill(killed, first, [{ ...logins, count: 5000 }, remembered])
  const machine = machineWith(await filesOf(killed))
  await killed.run(first.close())
  time.ms += hourMs
  const db = await machine.run(machine.open(options))
  await pass(machine, 90_000)
  expect(await diskBytes(machine)).toBeLessThan(100_000)
  await machine.run(db.close())
})

test('entries that expire while the machine is suspended are freed soon after it resumes', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await fill(machine, db, [logins, remembered])
  await pass(machine, 20_000)
  expect(await diskBytes(machine)).toBeGreaterThan(1e6)
  time.ms += hourMs
  await pass(machine, 90_000)
  expect(await diskBytes(machine)).toBeLessThan(100_000)
  await machine.run(db.close())
})

test('a few expired entries cause no compaction, although the others expire too', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await fill(machine, db, [
    { ...logins, count: 20 },
    { ...remembered, count: 1000 }
  ])
  await pass(machine, 10_000)
  time.ms += 20 * 24 * hourMs
  await pass(machine, 2 * hourMs)
  expect(db.stats().upkeep).toMatchObject({ reclaims: 0, emptyRecords: 0 })
  await machine.run(db.close())
})

test('a busy database frees a table of expired entries beside one with a long ttl', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  await fill(machine, db, [logins, remembered])
  await machine.run(db.compact())
  time.ms += hourMs
  await machine.run(db.put('later', 'v'))
  await machine.run(db.drain())
  expect(db.stats().upkeep.reclaims).toBe(0)
  expect(await diskBytes(machine)).toBeLessThan(100_000)
  await machine.run(db.close())
})

function asOfEarlierVersion(manifest: Buffer): Buffer {
  const lines = manifest.toString().trimEnd().split('\n')
  const edits = lines.map((line) => String(contentOf(Buffer.from(line))).replace(/,"expiryPartsMs":\[.*?\]/g, ''))
  return Buffer.concat(edits.map((edit) => checkedLine(Buffer.from(edit))))
}

test('the tables of earlier versions are freed too, and rewritten only once', async () => {
  const earlier = new Machine(1)
  const first = await earlier.run(earlier.open(options))
  await fill(earlier, first, [logins, remembered, { ...remembered, count: 10, ttl: (i) => (2 + i) * hourMs }])
  await earlier.run(first.compact())
  await earlier.run(first.close())
  const files = new Map(await filesOf(earlier))
  const [name, manifest] = [...files].find(([name]) => name.startsWith('MANIFEST')) as [string, Buffer]
  expect(asOfEarlierVersion(manifest).length).toBeLessThan(manifest.length)
  const machine = machineWith(files.set(name, asOfEarlierVersion(manifest)))
  const db = await machine.run(machine.open(options))
  await pass(machine, 10_000)
  await pass(machine, hourMs)
  await pass(machine, 90_000)
  expect(await diskBytes(machine)).toBeLessThan(100_000)
  expect(db.stats().background.compactions).toBe(1)
  await machine.run(db.close())
})
