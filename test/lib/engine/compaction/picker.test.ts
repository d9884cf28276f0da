// The rules for choosing compactions, checked on random versions.
import { describe, expect, test } from 'vitest'
import { mayBeRewritten } from '../../../../lib/engine/compaction/candidates.ts'
import { expiredShareOf, nextExpiryMs } from '../../../../lib/engine/compaction/expiry.ts'
import { LeveledPicker, pickManual } from '../../../../lib/engine/compaction/leveled.ts'
import { type Compaction, neededBytesOf } from '../../../../lib/engine/compaction/picker.ts'
import { pickValueGc, pickWanted } from '../../../../lib/engine/compaction/value-gc.ts'
import { garbageBacklogOf, garbageMax, prices } from '../../../../lib/engine/tree/garbage.ts'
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
const at = (level: number, ...tables: TableFile[]): Version =>
  versionOf(Array.from({ length: 7 }, (_, i) => (i === level ? tables : [])))
const summary = (picked: Compaction | undefined) =>
  picked && {
    reason: picked.reason,
    inputs: picked.inputs.map(({ level, tables }) => [level, tables.map(({ number }) => number)]),
    outputLevel: picked.outputLevel,
    isMove: picked.isMove
  }

test('the manifest tells in eighths how much of a table has expired, and when that changes', () => {
  const expiryPartsMs = [1125, 1250, 1375, 1500, 1625, 1750, 1875, 2000]
  const facts = { entries: 100, expiring: 100, expiresFirstMs: 1000, expiresLastMs: 2000, expiryPartsMs }
  const expiring = table(8, 0, 9, facts)
  expect([999, 1100, 1200, 1600, 9999].map((ms) => expiredShareOf(expiring, ms))).toEqual([0, 0, 1 / 8, 4 / 8, 1])
  expect([0, 1125, 2000].map((ms) => nextExpiryMs(at(6, expiring), ms))).toEqual([1125, 1250, Number.POSITIVE_INFINITY])
  const few = table(8, 0, 9, { ...facts, expiring: 10, expiryPartsMs: [] })
  expect([expiredShareOf(few, 9999), nextExpiryMs(at(6, few), 0)]).toEqual([0, Number.POSITIVE_INFINITY])
})

test('a table that does not know when its bytes expire counts from its first expiry on', () => {
  const facts = { entries: 100, expiring: 1, expiresFirstMs: 1000, expiresLastMs: 1e9 }
  const old = table(8, 0, 9, facts)
  expect([nextExpiryMs(at(6, old), 0), expiredShareOf(old, 999), expiredShareOf(old, 1000)]).toEqual([1000, 0, 1 / 8])
  expect(expiredShareOf({ ...old, expiring: 50 }, 1000)).toBe(1 / 2)
})

describe('a merge that is too large', () => {
  const level0 = [1, 2, 3, 4].map((number) => table(number, 0, 900, { fileBytes: 100 }))
  const last = Array.from({ length: 50 }, (_, i) => table(10 + i, i * 10, i * 10 + 9, { fileBytes: 1000 }))
  const endsOf = (picked: Compaction | undefined) => picked?.cutAfter?.map((key) => Number(key.subarray(1)))

  test('cuts level 0 into pieces for the level above, whatever its tombstones may delete', () => {
    const deleting = level0.map((one) => ({ ...one, entries: 100, tombstones: 100, rangeTombstones: 1 }))
    const version = versionOf([deleting, [], [], [], [], [], last])
    const whole = picker.pick(version, none) as Compaction
    expect([whole.outputLevel, neededBytesOf(whole)]).toEqual([6, 50_400])
    const cut = picker.pick(version, none, { spaceBytes: 13_000 })
    expect(cut).toMatchObject({ outputLevel: 5, cutsAlways: true, inputs: [{ level: 0, tables: deleting }] })
    expect(endsOf(cut)).toEqual([99, 199, 299, 399, 499])
    expect(picker.pick(version, none, { spaceBytes: 99 })).toBeUndefined()
  })

  test('cuts a table on its level until a piece fits, and never without making it narrower', () => {
    const pick = (upper: TableFile, spaceBytes: number) =>
      picker.pick(versionOf([[], [], [], [], [], [upper], last]), none, { spaceBytes })
    expect(pick(table(8, 0, 499), 13_000)).toMatchObject({ outputLevel: 5, cutsAlways: true })
    expect(endsOf(pick(table(8, 5, 25), 2500))).toEqual([9, 19, 29])
    expect(summary(pick(table(8, 5, 9), 2500))).toMatchObject({ outputLevel: 6, reason: 'size' })
    expect(pick(table(8, 5, 9), 1999)).toBeUndefined()
    const toNextKey = { keyLast: Buffer.concat([keyOf(9), Buffer.of(0)]), boundIsRangeEnd: true }
    expect(pick(table(8, 5, 9, toNextKey), 1999)).toBeUndefined()
  })

  test('for a short run is cut only if its upper tables are a small part of it', () => {
    const room = { spaceBytes: 1e9, partBytes: 1500 }
    const levelOf = (fileBytes: number) =>
      picker.pick(versionOf([level0.map((one) => ({ ...one, fileBytes })), [], [], [], [], [], last]), none, room)
        ?.outputLevel
    expect([levelOf(100), levelOf(10_000)]).toEqual([5, 6])
  })
})

test.each([0, 1])(
  'the oldest tables of a level 0 that does not fit go first (%i range tombstones)',
  (rangeTombstones) => {
    const level0 = Array.from({ length: 60 }, (_, i) =>
      table(100 - i, 0, 900, { fileBytes: 1e7, ...(i === 0 && { rangeTombstones }) })
    )
    const version = versionOf([level0, [], [], [], [], [], [table(1, 0, 900, { fileBytes: 2e8 })]])
    expect(picker.pick(version, none, { spaceBytes: 2e8 })?.inputs).toEqual([{ level: 0, tables: level0.slice(45) }])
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
    return picker.pick(versionOf([level0, [], [], [], [], level5, last]), none, { spaceBytes: 1e12 }, { limitBytes })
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
    expect(
      picker.pick(versionOf([level0, ...runs, last]), none, { spaceBytes: 1e12 }, { limitBytes: 1e12 })?.reason
    ).toBe('runs')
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
    const picked = picker.pick(
      version,
      none,
      { spaceBytes: 1e12 },
      oneOf([undefined, { limitBytes: 1 }, { limitBytes: 1e12 }])
    ) as Compaction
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
  const outputLevelOf = (version: Version, busy = none, spaceBytes = Number.POSITIVE_INFINITY) =>
    picker.pick(version, busy, { spaceBytes })?.outputLevel

  test('is merged with the next level too, and with all tables below those that move', () => {
    expect(summary(picker.pick(burst(100 * MB), none))).toEqual({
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
      const picked = picker.pick(version, none) as Compaction
      if (picked.inputs.length > 2) severalLevels++
      expect(leftBehind(version, picked)).toEqual([])
    }
    expect(severalLevels).toBeGreaterThan(300)
  })
})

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
      leveled.pick(version, none)?.reason,
      ...[prices.idle, prices.full].map((price) => leveled.collect(version, none, 1 / price, 1000)?.reason)
    ]
    expect(reasons(withGarbage([200]))).toEqual([undefined, 'values', 'values'])
    expect(reasons(withGarbage([50]))).toEqual([undefined, undefined, 'values'])
  })
})

test('a merge of tiered runs that is too long for a short run gives way to a part', () => {
  const picker = new LeveledPicker({ memtableBytes: 1000, tableBytes: 1000 })
  const last = Array.from({ length: 40 }, (_, at) => table(100 + at, 10 * at, 10 * at + 9))
  const version = versionOf([[], [], [], [], [table(1, 0, 99, { fileBytes: 500 })], [table(2, 0, 99)], last])
  const bytesOfFirst = (partBytes?: number) =>
    neededBytesOf(picker.pick(version, new Set(), { spaceBytes: 1e9, partBytes }, { limitBytes: 100 }) as Compaction)
  expect([bytesOfFirst(), bytesOfFirst(1500)]).toEqual([11_500, 1500])
})

test('a table of level 0 may be rewritten beside one with the same sequences, unless their keys overlap', () => {
  const one = table(1, 0, 10)
  const mayBeside = (other: TableFile): boolean => {
    const version = { ...versionOf([[other, one]]), flushed: { ...emptyVersion.flushed, sequence: 2 } }
    return mayBeRewritten(version, { level: 0, table: one })
  }
  expect([mayBeside(table(2, 11, 20)), mayBeside(table(2, 10, 20))]).toEqual([true, false])
})
