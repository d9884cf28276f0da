// Which runs of a benchmark are compared, and their ratios.
import { expect, test } from 'vitest'
import { comparison, comparisons, runsIn } from '../../bench/support/comparison.mjs'

const varve = { engine: 'project', n: 500_000, 'get.c1': 400_000, 'get.c1.gap_max_ms': 4, 'fillsync.c1': 3000 }
const lmdb = { engine: 'lmdb', n: 500_000, 'get.c1': 200_000, 'get.c1.gap_max_ms': 900, 'fillsync.c1': 4000 }
const rocksdb = { engine: '@nxtedition/rocksdb', n: 500_000, 'get.c1': 20_000, 'fillsync.c1': 9_000_000 }
const map = { engine: 'map', n: 500_000, 'get.c1': 600_000 }
const rows = [lmdb, map, varve, rocksdb]

const linesOf = (objects: object[]): string => `${objects.map((one) => JSON.stringify(one)).join('\n')}\n`
const runsOf = (objects: object[]) => runsIn(linesOf(objects))

test('a ratio is to the best other store that does the work', () => {
  expect(comparison(runsOf(rows))).toMatchObject([
    { name: 'fillsync.c1', varve: 3000, best: 'lmdb', other: 4000, ratio: 0.75, gapMs: undefined },
    { name: 'get.c1', varve: 400_000, best: 'lmdb', other: 200_000, ratio: 2, gapMs: 4 }
  ])
})

test('of several runs of a store the medians count, and failed workloads do not', () => {
  const runs = [{ ...varve, 'get.c1': 1 }, varve, { ...varve, 'get.c1': 1e9 }, { ...varve, 'get.c1': 'ERR bad read' }]
  expect(comparison(runsOf([...runs, lmdb]))[1]?.varve).toBe(400_000)
})

test('only runs on the same data are compared', () => {
  const run = { group: 'real keys', store: 'varve', name: 'get.c1', perSecond: 7 }
  expect(comparisons(runsOf([varve, lmdb, { ...lmdb, val: 1000, 'get.c1': 1e9 }, run]))).toMatchObject([
    { title: '500 000 values of 100 bytes', rows: [{ ratio: 0.75 }, { ratio: 2 }] },
    { title: 'real keys', rows: [{ varve: 7, ratio: undefined }] }
  ])
})

test('the output of compare has runs, and that of most other benchmarks has none', () => {
  const runs = runsOf([{ ...varve, 'fillsync.c1.gap_max_ms': 2 }])
  expect(runsIn(JSON.stringify({ bench: 'compare', runs }, null, 2))).toEqual(runs)
  expect(() => runsIn(JSON.stringify({ bench: 'micro' }, null, 2))).toThrow('micro')
})
