// The rules for choosing compactions, checked on random versions.
import { describe, expect, test } from 'vitest'
import { LeveledPicker, pickManual } from '../../../../lib/engine/compaction/leveled.ts'
import { type Compaction, outputBytesOf } from '../../../../lib/engine/compaction/picker.ts'
import { pickValueGc, pickWanted } from '../../../../lib/engine/compaction/value-gc.ts'
import { garbageBacklogOf, garbageMax } from '../../../../lib/engine/tree/garbage.ts'
import { emptyVersion, overlaps, type TableFile, type Version } from '../../../../lib/engine/tree/version.ts'
import { limits as levelLimits } from '../../../../lib/options/options.ts'
import { seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

const keyOf = (n: number): Buffer => Buffer.from(`\x01${String(n).padStart(4, '0')}`, 'latin1')

function table(number: number, first: number, last: number, facts: Partial<TableFile> = {}): TableFile {
  return {
    number,
    id: new Uint8Array(16),
    fileBytes: 1000,
    keyFirst: keyOf(first),
    keyLast: keyOf(last),
    boundIsRangeEnd: false,
    entries: 1,
    tombstones: 0,
    rangeTombstones: 0,
    expiring: 0,
    expiresFirstMs: 0,
    expiresLastMs: 0,
    sequenceFirst: 1,
    sequenceLast: number,
    snapshotSequenceLast: 0,
    ...facts
  }
}

const versionOf = (levels: readonly (readonly TableFile[])[]): Version => ({
  ...emptyVersion,
  levels: emptyVersion.levels.map((_, level) => levels[level] ?? [])
})

/**
 * The tables that are not part of the compaction, although they share keys with tables that move past or beside them.
 */
function leftBehind(version: Version, { inputs, outputLevel }: Compaction): string[] {
  const taken = new Set(inputs.flatMap(({ tables }) => tables))
  const left: string[] = []
  for (const { level, tables } of inputs)
    for (let below = level; below <= outputLevel; below++)
      for (const other of version.levels[below] ?? [])
        for (const one of tables)
          if (!taken.has(other) && overlaps(other, one.keyFirst, one.keyLast))
            left.push(`${other.number} on level ${below} beside ${one.number} from level ${level}`)
  return left
}

test('a manual compaction includes the tables below its inputs', () => {
  const levels = [[], [], [], [], [], [table(1, 0, 300)], [table(2, 0, 99), table(3, 100, 199), table(4, 200, 400)]]
  const version = versionOf(levels)
  const picked = pickManual(version, keyOf(0), keyOf(10))
  expect(picked?.inputs.map(({ tables }) => tables.map(({ number }) => number))).toEqual([[1], [2, 3, 4]])
  expect(picked?.outputLevel).toBe(6)
  expect(pickManual(version, keyOf(500), keyOf(600))).toBeUndefined()
})

test('a manual compaction leaves out no table that shares keys with its inputs', () => {
  const random = randomOf(seedOf('manual compactions'))
  const { below } = drawsOf(random)
  for (let round = 0; round < 500; round++) {
    let number = 0
    const disjoint = (most: number): TableFile[] => {
      const tables: TableFile[] = []
      for (let at = below(100); at < 900; at += 1 + below(100)) {
        const last = at + below(most)
        tables.push(table(++number, at, last))
        at = last
      }
      return tables
    }
    const anywhere = (): TableFile => {
      const first = below(900)
      return table(++number, first, first + below(100))
    }
    const levels = [Array.from({ length: below(4) }, anywhere), [], [], [], disjoint(300), disjoint(200), disjoint(80)]
    const version = versionOf(levels)
    const first = below(900)
    const picked = pickManual(version, keyOf(first), keyOf(first + below(200)))
    if (picked !== undefined) expect(leftBehind(version, picked)).toEqual([])
  }
})

const picker = new LeveledPicker({ memtableBytes: 16 << 20, tableBytes: 32 << 20 })
const none: ReadonlySet<number> = new Set()
const noSnapshot = Number.MAX_SAFE_INTEGER
const at = (level: number, ...tables: TableFile[]): Version =>
  versionOf(Array.from({ length: 7 }, (_, i) => (i === level ? tables : [])))
const summary = (picked: Compaction | undefined) =>
  picked && {
    reason: picked.reason,
    inputs: picked.inputs.map(({ level, tables }) => [level, tables.map(({ number }) => number)]),
    outputLevel: picked.outputLevel,
    isMove: picked.isMove
  }

test('a table with versions for closed snapshots is rewritten on its level when all snapshots are newer', () => {
  const kept = table(8, 0, 9, { entries: 100, sequenceLast: 80, snapshotSequenceLast: 40 })
  const rewrite = { reason: 'kept', inputs: [[6, [8]]], outputLevel: 6, isMove: false }
  expect(summary(picker.reclaim(at(6, kept), none, 0, noSnapshot))).toEqual(rewrite)
  expect(summary(picker.reclaim(at(6, kept), none, 0, 80))).toEqual(rewrite)
  // A snapshot between the old and the new version of a key may still need the old one.
  expect(picker.reclaim(at(6, kept), none, 0, 79)).toBeUndefined()
  expect(picker.reclaim(at(6, kept), none, 0, 40)).toBeUndefined()
  expect(picker.reclaim(at(6, kept), new Set([8]), 0, noSnapshot)).toBeUndefined()
  // While the database is busy, such a table is not compacted.
  expect(picker.pick(at(6, kept), none, 0, noSnapshot)).toBeUndefined()
  const above = versionOf([[], [], [], [], [], [kept], [table(1, 0, 99)]])
  expect(summary(picker.reclaim(above, none, 0, noSnapshot))).toMatchObject({ inputs: [[5, [8]]], outputLevel: 5 })
  expect(summary(picker.reclaim(at(0, kept), none, 0, noSnapshot))).toMatchObject({ reason: 'garbage', outputLevel: 6 })
})

test('tables with expired entries are compacted, and fewer expired entries suffice while the database is idle', () => {
  const expiryPartsMs = [1125, 1250, 1375, 1500, 1625, 1750, 1875, 2000]
  const facts = { entries: 100, expiring: 100, expiresFirstMs: 1000, expiresLastMs: 2000, expiryPartsMs }
  const expiring = at(6, table(8, 0, 9, facts))
  const due = (timeMs: number): (string | undefined)[] => [
    picker.pick(expiring, none, timeMs, noSnapshot)?.reason,
    picker.reclaim(expiring, none, timeMs, noSnapshot)?.reason
  ]
  expect(due(999)).toEqual([undefined, undefined])
  expect(due(1100)).toEqual([undefined, undefined])
  expect(due(1200)).toEqual([undefined, 'expired'])
  expect(due(1600)).toEqual(['expired', 'expired'])
  expect(due(9999)).toEqual(['expired', 'expired'])
  expect(picker.pick(expiring, none, 9999, 7)).toBeUndefined()
  expect(picker.nextReclaimMs(expiring, 0)).toBe(1125)
  expect(picker.nextReclaimMs(expiring, 1125)).toBe(1250)
  expect(picker.nextReclaimMs(expiring, 2000)).toBe(Number.POSITIVE_INFINITY)
  const few = at(6, table(8, 0, 9, { ...facts, expiring: 10, expiryPartsMs: [] }))
  expect(picker.reclaim(few, none, 9999, noSnapshot)).toBeUndefined()
  expect(picker.nextReclaimMs(few, 0)).toBe(Number.POSITIVE_INFINITY)
})

test('a table that does not know when its bytes expire is rewritten when its first entry has expired', () => {
  const facts = { entries: 100, expiring: 1, expiresFirstMs: 1000, expiresLastMs: 1e9 }
  for (const level of [0, 6]) {
    const old = at(level, table(8, 0, 9, facts))
    expect(picker.nextReclaimMs(old, 0)).toBe(1000)
    expect(picker.reclaim(old, none, 999, noSnapshot)).toBeUndefined()
    expect(picker.reclaim(old, none, 1000, noSnapshot)?.outputLevel).toBe(6)
    expect(picker.pick(old, none, 1000, noSnapshot)).toBeUndefined()
  }
  expect(picker.pick(at(6, table(8, 0, 9, { ...facts, expiring: 50 })), none, 1000, noSnapshot)?.reason).toBe('expired')
})

test('expired entries above a much larger level are removed on their own level', () => {
  const facts = { expiring: 1, expiresFirstMs: 1000, expiresLastMs: 1000, expiryPartsMs: new Array(8).fill(1000) }
  const below = table(1, 0, 99, { entries: 100, fileBytes: 100_000 })
  const version = versionOf([[], [], [], [], [], [table(8, 0, 9, facts)], [below]])
  const picked = summary(picker.reclaim(version, none, 1000, noSnapshot))
  expect(picked).toMatchObject({ reason: 'expired', inputs: [[5, [8]]], outputLevel: 5 })
})

test('tombstones are merged down to the entries that they delete, and dropped if there are none', () => {
  const tombstones = { entries: 100, tombstones: 50 }
  const below = [table(1, 0, 49, { entries: 300 }), table(2, 50, 99, { entries: 300 }), table(3, 200, 300)]
  const above = (facts: Partial<TableFile>): Version =>
    versionOf([[], [], [], [], [], [table(8, 20, 80, facts)], below])
  expect(summary(picker.reclaim(above(tombstones), none, 0, noSnapshot))).toEqual({
    reason: 'tombstones',
    inputs: [
      [5, [8]],
      [6, [1, 2]]
    ],
    outputLevel: 6,
    isMove: false
  })
  expect(picker.reclaim(above({ entries: 100, tombstones: 10 }), none, 0, noSnapshot)).toBeUndefined()
  expect(picker.reclaim(above({ entries: 1, rangeTombstones: 1 }), none, 0, noSnapshot)?.outputLevel).toBe(6)
  expect(picker.reclaim(above(tombstones), new Set([2]), 0, noSnapshot)).toBeUndefined()
  expect(summary(picker.reclaim(at(5, table(8, 20, 80, tombstones)), none, 0, noSnapshot))).toMatchObject({
    inputs: [[5, [8]]],
    outputLevel: 5
  })
  expect(picker.reclaim(at(6, table(8, 20, 80, { entries: 100 })), none, 0, noSnapshot)).toBeUndefined()
})

test('while the database is busy, many tombstones are merged down, after a split if they cover many tables', () => {
  const last = Array.from({ length: 64 }, (_, i) => table(10 + i, i * 10, i * 10 + 9, { entries: 100, fileBytes: 1e8 }))
  const pick = (lastKey: number, tombstones: number, fileBytes = 1e6, spaceBytes?: number) => {
    const upper = table(8, 0, lastKey, { entries: tombstones, tombstones, fileBytes })
    return picker.pick(versionOf([[], [], [], [], [], [upper], last]), none, 0, noSnapshot, spaceBytes)
  }
  expect(pick(39, 199)).toBeUndefined()
  expect(pick(39, 200)).toMatchObject({ reason: 'tombstones', outputLevel: 6 })
  expect(pick(39, 400, 1e6, 1e8)).toBeUndefined()
  expect(pick(639, 6400)).toMatchObject({ inputs: [{ level: 5 }], outputLevel: 5, outputBytesMax: 125_000 })
  expect(pick(639, 6400, 10_000)).toMatchObject({ outputLevel: 6 })
})

test('if disk space is short, level 0 is split into small tables', () => {
  const level0 = [1, 2, 3, 4].map((number) => table(number, 0, 900, { fileBytes: 100 }))
  const last = Array.from({ length: 50 }, (_, i) => table(10 + i, i * 10, i * 10 + 9, { fileBytes: 1000 }))
  const version = versionOf([level0, [], [], [], [], [], last])
  const whole = picker.pick(version, none, 0, noSnapshot) as Compaction
  expect(whole).toMatchObject({ outputLevel: 6 })
  expect(outputBytesOf(whole)).toBe(50_400)
  const split = picker.pick(version, none, 0, noSnapshot, 10_000)
  expect(split).toMatchObject({ outputLevel: 5, outputBytesMax: 8, inputs: [{ level: 0, tables: level0 }] })
  expect(picker.pick(version, none, 0, noSnapshot, 300)).toBeUndefined()
  // From there the tables are merged down one at a time.
  const cut = Array.from({ length: 50 }, (_, i) => table(100 + i, i * 10, i * 10 + 9, { fileBytes: 8 }))
  const next = picker.pick(versionOf([[], [], [], [], [], cut, last]), none, 0, noSnapshot, 10_000) as Compaction
  expect(next).toMatchObject({ outputLevel: 6, reason: 'size' })
  expect(outputBytesOf(next)).toBe(1008)
  // Tombstones reduce the expected size of the output.
  const deleted = level0.map((one) => ({ ...one, entries: 100, tombstones: 100 }))
  expect(outputBytesOf(picker.pick(versionOf([deleted]), none, 0, noSnapshot, 0) as Compaction)).toBe(0)
})

test.each([0, 1])(
  'the oldest tables of a level 0 that does not fit go first (%i range tombstones)',
  (rangeTombstones) => {
    const level0 = Array.from({ length: 60 }, (_, i) =>
      table(100 - i, 0, 900, { fileBytes: 1e7, ...(i === 0 && { rangeTombstones }) })
    )
    const version = versionOf([level0, [], [], [], [], [], [table(1, 0, 900, { fileBytes: 2e8 })]])
    expect(picker.pick(version, none, 0, noSnapshot, 2e8)?.inputs).toEqual([{ level: 0, tables: level0.slice(45) }])
  }
)

test('tiered levels take further room only where it is free', () => {
  const version = at(6, ...Array.from({ length: 100 }, (_, i) => table(i, i, i, { fileBytes: 1e8 })))
  const shares = [10, 1, 0.5, 0.2, 0.1].map((free) => picker.tieredLimit(version, free * 1e10) / 1e10)
  expect(shares).toEqual([0.3, 0.2, 0.1, 0.1, 0].map((share) => expect.closeTo(share)))
  expect(picker.tieredLimit(at(6, table(1, 0, 9, { fileBytes: 2e8 })), 1e12)).toBe(0)
})

describe('a new run', () => {
  const last = Array.from({ length: 100 }, (_, i) => table(100 + i, 10 * i, 10 * i + 9, { fileBytes: 15e6 }))
  const pick = (count: number, fileBytes: number, level5: TableFile[] = [], limitBytes = 1e12) => {
    const level0 = Array.from({ length: count }, (_, i) => table(50 - i, 0, 999, { fileBytes }))
    return picker.pick(versionOf([level0, [], [], [], [], level5, last]), none, 0, noSnapshot, 1e12, limitBytes)
  }

  test('waits for more tables if they are small beside the last level', () => {
    const dueAt = (fileBytes: number) => [7, 8, 9, 10, 11, 12].find((count) => pick(count, fileBytes))
    expect([40e6, 14e6, 1e6].map(dueAt)).toEqual([8, 10, 12])
  })

  test('takes in a small table that spans much of the last level, so that later merges stay short', () => {
    const picked = pick(12, 15e6, [table(1, 0, 499, { fileBytes: 7e6 })])
    expect([picked?.outputLevel, picked?.cutAfter?.length]).toEqual([5, 100])
    expect(pick(12, 15e6, [table(1, 0, 29, { fileBytes: 7e6 })])?.outputLevel).toBe(1)
  })

  test('leaves a run alone whose wide tables have only the rare keys of skewed writes', () => {
    const run = [table(1, 0, 29, { fileBytes: 3e7 }), table(2, 30, 999, { fileBytes: 3e6 })]
    expect(pick(12, 15e6, run)?.outputLevel).toBe(1)
  })

  test('that has just become due waits until level 1 is free', () => {
    const level0 = Array.from({ length: 12 }, (_, i) => table(50 - i, 0, 999, { fileBytes: 1e6 }))
    const runs = [1, 2, 3, 4, 5].map((number) => [table(number, 0, 29, { fileBytes: 16e6 })])
    expect(picker.pick(versionOf([level0, ...runs, last]), none, 0, noSnapshot, 1e12, 1e12)?.reason).toBe('runs')
  })

  test('is made before writers are slowed, and before they stop if the limit of the runs has dropped', () => {
    const run = last.map((one, i) => ({ ...one, number: 200 + i, fileBytes: 4.5e6 }))
    expect(pick(levelLimits.level0Slow - 1, 1e6, run, 4.4e8)?.reason).toBe('level0')
    expect(pick(levelLimits.level0Stop - 1, 1e6, run, 1.5e8)?.reason).toBe('level0')
  })
})

test('merges of tiered levels leave out no table that shares keys with their inputs', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('merges of tiered levels')))
  const reasons = new Set<string>()
  for (let round = 0; round < 500; round++) {
    let number = 0
    const gapMax = oneOf([1, 1, 30])
    const level = (): TableFile[] => {
      const tables: TableFile[] = []
      for (let key = 0, widthMax = 50 + below(200); key < 900; key += 1 + below(gapMax)) {
        const first = key
        key += below(widthMax)
        tables.push(table(++number, first, key, { fileBytes: 1e6 + below(1e8) }))
      }
      return tables
    }
    const version = versionOf([[], ...Array.from({ length: 6 }, level)])
    const picked = picker.pick(version, none, 0, noSnapshot, 1e12, oneOf([0, 1, 1e12])) as Compaction
    reasons.add(picked.reason)
    expect(leftBehind(version, picked)).toEqual([])
  }
  expect(reasons).toEqual(new Set(['size', 'runs', 'range']))
})

describe('a level 0 that is too large for the base level', () => {
  const MB = 1e6
  /** The limits of levels 4 and 5 are 40 and 400 MB. Level 0 has tables of `level0Bytes`. */
  function burst(level0Bytes: number): Version {
    const level0 = Array.from({ length: 8 }, (_, i) => table(i, 100, 200, { fileBytes: level0Bytes }))
    const level5 = [table(20, 0, 99), table(21, 100, 299), table(22, 300, 399), table(23, 400, 900)]
    const [level4, level6] = [table(10, 150, 300, { fileBytes: 30 * MB }), table(30, 0, 900, { fileBytes: 4000 * MB })]
    return versionOf([level0, [], [], [], [level4], level5.map((one) => ({ ...one, fileBytes: 90 * MB })), [level6]])
  }
  const outputLevelOf = (version: Version, busy = none, spaceBytes?: number) =>
    picker.pick(version, busy, 0, noSnapshot, spaceBytes)?.outputLevel

  test('is merged with the next level too, and with all tables below those that move', () => {
    expect(summary(picker.pick(burst(100 * MB), none, 0, noSnapshot))).toEqual({
      reason: 'level0',
      inputs: [
        [0, [0, 1, 2, 3, 4, 5, 6, 7]],
        [4, [10]],
        [5, [21, 22]]
      ],
      outputLevel: 5,
      isMove: false
    })
  })

  test('goes on only while the next level is not much larger', () => {
    expect([1, 10, 12, 240, 260].map((size) => outputLevelOf(burst(size * MB)))).toEqual([4, 4, 5, 5, 6])
  })

  test('stops at the base level if a table of the next one is busy, or if disk space is short', () => {
    expect(outputLevelOf(burst(100 * MB), new Set([22]))).toBe(4)
    expect(outputLevelOf(burst(100 * MB), none, 900 * MB)).toBe(4)
  })

  test('leaves out no table that shares keys with its inputs', () => {
    const { below } = drawsOf(randomOf(seedOf('merges of several levels')))
    let severalLevels = 0
    for (let round = 0; round < 500; round++) {
      let number = 0
      const level = (fileBytes: number): TableFile[] => {
        const tables: TableFile[] = []
        for (let key = below(100); key < 900; key += 1 + below(100)) {
          const first = key
          key += below(100)
          tables.push(table(++number, first, key, { fileBytes }))
        }
        return tables
      }
      const anywhere = (first: number): TableFile =>
        table(++number, first, first + below(200), { fileBytes: below(200) * MB })
      const level0 = Array.from({ length: 12 }, () => anywhere(300 + below(200)))
      const version = versionOf([level0, [], [], [], level(3 * MB), level(30 * MB), level(500 * MB)])
      const picked = picker.pick(version, none, 0, noSnapshot) as Compaction
      if (picked.inputs.length > 2) severalLevels++
      expect(leftBehind(version, picked)).toEqual([])
    }
    expect(severalLevels).toBeGreaterThan(300)
  })
})

test('reclaiming garbage always ends: no table is compacted twice for the same garbage', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('reclaims')))
  let picks = 0
  for (let round = 0; round < 300; round++) {
    let number = 0
    const anyTable = (first: number, last: number): TableFile => {
      const entries = 1 + below(100)
      const expiring = oneOf([0, 0, below(entries + 1)])
      const expiresFirstMs = expiring === 0 ? 0 : 1 + below(100)
      return table(++number, first, last, {
        entries,
        tombstones: oneOf([0, below(entries - expiring + 1)]),
        rangeTombstones: below(10) === 0 ? 1 : 0,
        expiring,
        expiresFirstMs,
        expiresLastMs: expiring === 0 ? 0 : expiresFirstMs + below(100),
        ...(expiring > 0 && below(2) === 0 && { expiryPartsMs: new Array(below(9)).fill(expiresFirstMs) }),
        snapshotSequenceLast: below(5) === 0 ? 1 : 0
      })
    }
    const level = (most: number): TableFile[] => {
      const tables: TableFile[] = []
      for (let key = below(100); key < 900; key += 1 + below(100)) {
        const last = key + below(most)
        tables.push(anyTable(key, last))
        key = last
      }
      return tables
    }
    let version = versionOf([[], [], [], [], level(100), level(200), level(300)])
    const timeMs = below(250)
    for (let steps = 0; ; steps++) {
      const picked = picker.reclaim(version, none, timeMs, noSnapshot)
      if (picked === undefined) break
      picks++
      if (steps >= 200) expect.fail(`Round ${round} does not end.`)
      const left = leftBehind(version, picked)
      if (left.length > 0) expect(left).toEqual([])
      version = afterMerge(version, picked, timeMs, () => ++number)
    }
  }
  expect(picks).toBeGreaterThan(1000)
})

// Simulates a merge that drops as little as it may.
function afterMerge(version: Version, picked: Compaction, timeMs: number, next: () => number): Version {
  const { inputs, outputLevel, isMove } = picked
  const taken = new Set(inputs.flatMap(({ tables }) => tables))
  const levels = version.levels.map((tables) => tables.filter((one) => !taken.has(one)))
  const isLast = levels
    .slice(outputLevel)
    .every((tables) => tables.every((other) => [...taken].every((one) => !overlaps(other, one.keyFirst, one.keyLast))))
  for (const one of taken) {
    const kept = isMove ? one : { ...one, number: next(), snapshotSequenceLast: 0, ...afterExpiry(one, timeMs) }
    const without = { tombstones: 0, rangeTombstones: 0 }
    const left = isMove || !isLast ? kept : { ...kept, ...without }
    // Inputs of two levels may overlap, but outputs must not.
    const clashes = levels[outputLevel]?.some((other) => overlaps(other, one.keyFirst, one.keyLast))
    if (clashes !== true) levels[outputLevel]?.push(left)
  }
  levels[outputLevel]?.sort((a, b) => a.keyFirst.compare(b.keyFirst))
  return { ...version, levels }
}

function afterExpiry(file: TableFile, timeMs: number): Partial<TableFile> {
  const { expiresFirstMs, expiresLastMs, expiring } = file
  const expiryPartsMs = (file.expiryPartsMs ?? []).filter((partMs) => partMs > timeMs)
  if (expiring > 0 && timeMs < expiresLastMs)
    return { expiresFirstMs: Math.max(expiresFirstMs, timeMs + 1), expiryPartsMs }
  return { expiring: 0, expiresFirstMs: 0, expiresLastMs: 0, expiryPartsMs, tombstones: file.tombstones + expiring }
}

describe('a value GC', () => {
  const limits = { garbage: garbageMax.busy, outputBytes: 2000, spaceBytes: Number.POSITIVE_INFINITY }
  const keys = table(99, 0, 999, { fileBytes: 10, referredBytes: 1, sequenceFirst: 0, sequenceLast: 0 })
  /** Value files with these bytes of garbage, numbered from 0. */
  function withGarbage(garbage: readonly number[], valueBytes = 1000): Version {
    const files = garbage.map((garbageBytes, i) =>
      table(i, 0, 999, { fileBytes: valueBytes, valueBytes, garbageBytes, sequenceFirst: i })
    )
    return versionOf([[], [], [], [], [], [], [keys], files])
  }
  const filesOf = (picked: Compaction | undefined): number[] | undefined =>
    picked?.inputs[0]?.tables.map(({ number }) => number)

  test.each([
    { rule: 'is not due for little garbage', garbage: [500, 100, 0], picked: undefined },
    { rule: 'takes the file with the most garbage', garbage: [300, 600, 300], picked: [1] },
    { rule: 'always takes a file that is nearly all garbage', garbage: [0, 0, 0, 800, 0], picked: [3] },
    { rule: 'merges only neighbours', garbage: [600, 0, 600, 700, 600], picked: [2, 3, 4] },
    { rule: 'fills one output at most', garbage: [400, 400, 400, 400, 400], picked: [0, 1, 2] },
    { rule: 'fits into the free space', garbage: [600, 600], spaceBytes: 500, picked: [0] },
    { rule: 'needs no space for a file without live values', garbage: [900, 1000], spaceBytes: 0, picked: [1] },
    { rule: 'leaves out a damaged value file', garbage: [900, 1000, 900], busy: [1], picked: [0] },
    { rule: 'leaves out what a damaged table may refer to', garbage: [1000, 900], busy: [keys.number], picked: [1] },
    { rule: 'is not due for garbage that has to stay', garbage: [1000, 10], busy: [keys.number], picked: undefined }
  ])('$rule', ({ garbage, busy, spaceBytes = limits.spaceBytes, picked }) => {
    expect(filesOf(pickValueGc(withGarbage(garbage), new Set(busy), { ...limits, spaceBytes }))).toEqual(picked)
  })

  test.each([
    { has: 'no references', damaged: table(99, 0, 999, { sequenceFirst: 0 }) },
    { has: 'other keys', damaged: { ...keys, keyFirst: Buffer.of(255), keyLast: Buffer.of(255) } },
    { has: 'later entries', damaged: { ...keys, sequenceFirst: 1, sequenceLast: 1 } }
  ])('does not wait for a damaged table with $has', ({ damaged }) => {
    const version = versionOf(withGarbage([1000]).levels.with(6, [damaged]))
    expect(filesOf(pickValueGc(version, new Set([damaged.number]), limits))).toEqual([0])
  })

  test('merges small files when there are eight in a row', () => {
    const pick = (files: number) => pickValueGc(withGarbage(new Array(files).fill(0), 100), new Set(), limits)
    expect(pick(7)).toBeUndefined()
    expect(filesOf(pick(8))).toHaveLength(8)
  })

  test('on request takes the first wanted file and its wanted neighbours', () => {
    expect(filesOf(pickWanted(withGarbage([0, 0, 0, 0, 0]), new Set([1, 2, 4]), 9000))).toEqual([1, 2])
  })

  test('that falls behind slows writers down, but does not stop them or affect a small database', () => {
    const backlog = (garbage: number, memtableBytes = 1) => garbageBacklogOf(withGarbage([garbage]), memtableBytes)
    expect(backlog(240)).toBe(0)
    expect(backlog(300)).toBeGreaterThan(levelLimits.level0Slow)
    expect(backlog(1000)).toBeLessThan(levelLimits.level0Stop)
    expect(backlog(1000, 500)).toBeLessThan(levelLimits.level0Slow)
  })

  const leveled = new LeveledPicker({ memtableBytes: 2000, tableBytes: 2000 })

  test('is due for less garbage in an idle database, and for still less on a full disk', () => {
    const reasons = (version: Version): unknown[] => [
      leveled.pick(version, new Set(), 0, 999)?.reason,
      ...[false, true].map((isFull) => leveled.reclaim(version, new Set(), 0, 999, 1000, isFull)?.reason)
    ]
    expect(reasons(withGarbage([200]))).toEqual([undefined, 'values', 'values'])
    expect(reasons(withGarbage([50]))).toEqual([undefined, undefined, 'values'])
  })

  test('is prepared by a merge of few tombstones if they delete large values', () => {
    const tombstones = table(2, 0, 999, { entries: 10, tombstones: 10 })
    const reason = (referredBytes: number) => {
      const below = table(1, 0, 999, { entries: 1000, fileBytes: 30_000, referredBytes })
      return leveled.reclaim(versionOf([[], [], [], [], [], [tombstones], [below]]), new Set(), 0, 999)?.reason
    }
    expect([reason(0), reason(16e6)]).toEqual([undefined, 'tombstones'])
  })
})
