// The picture of a comparison: what is put side by side, and that the drawing shows it.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { comparison, comparisons, runsIn } from '../../bench/support/comparison.mjs'
import { drawPicture, shortNumber } from '../../bench/support/drawing.mjs'
import { temporaryDirectory } from '../support/directory.ts'
import { runNode } from '../support/varve.ts'

const varve = { engine: 'project', n: 500_000, 'get.c1': 400_000, 'get.c1.gap_max_ms': 4, 'fillsync.c1': 3000 }
const lmdb = { engine: 'lmdb', n: 500_000, 'get.c1': 200_000, 'get.c1.gap_max_ms': 900, 'fillsync.c1': 4000 }
const rocksdb = { engine: '@nxtedition/rocksdb', n: 500_000, 'get.c1': 20_000, 'fillsync.c1': 9_000_000 }
const map = { engine: 'map', n: 500_000, 'get.c1': 600_000 }
const rows = [lmdb, map, varve, rocksdb]

const linesOf = (objects: object[]): string => `${objects.map((one) => JSON.stringify(one)).join('\n')}\n`
const runsOf = (objects: object[]) => runsIn(linesOf(objects))
const pictureOf = (objects: object[]): string => drawPicture(comparisons(runsOf(objects)))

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

/** Opening and closing tags in pairs, and the text between. */
function checkWellFormed(svg: string): void {
  const open: string[] = []
  for (const [, closing, name, , selfClosing] of svg.matchAll(/<(\/?)([a-z]+)((?:\s[\w:-]+="[^"<>]*")*)(\/?)>/g)) {
    if (closing) expect(open.pop()).toBe(name)
    else if (!selfClosing) open.push(name ?? '')
  }
  expect(open).toEqual([])
  expect(svg.replace(/<\/?[a-z]+(\s[\w:-]+="[^"<>]*")*\/?>/g, '')).not.toMatch(/[<>]|&(?!amp;|lt;|gt;|quot;)/)
}

test('the drawing is well-formed, shows every row with its figures, and marks the lost ones', () => {
  const svg = pictureOf(rows)
  checkWellFormed(svg)
  for (const figure of ['gets, one at a time', '400 k/s, 2.00× lmdb', '3.0 k/s, 0.75× lmdb', '>4 ms'])
    expect(svg).toContain(figure)
  expect(svg.match(/class="(good|bad)"/g)).toEqual(['class="bad"', 'class="good"', 'class="good"'])
  expect(svg).toContain('prefers-color-scheme: dark')
  expect(pictureOf(rows)).toBe(svg)
})

test('every bar stays within its axis', () => {
  const svg = pictureOf([{ ...varve, 'get.c1': 1e9, 'get.c1.gap_max_ms': 99_999, 'fillsync.c1': 1 }, lmdb])
  const bars = [...svg.matchAll(/<rect x="([\d.]+)" y="[\d.]+" width="([\d.]+)"/g)]
  const ends = bars.flatMap(([, x, width]) => [Number(x), Number(x) + Number(width)])
  expect(ends).toEqual([240, 304, 304, 560, 810, 930])
})

test('without other stores it shows operations a second', () => {
  expect(pictureOf([varve])).toContain('>400 k/s<')
})

test('names are text, not markup', () => {
  checkWellFormed(pictureOf([varve, { ...lmdb, engine: '<b> & "c"' }]))
})

test('numbers are short', () => {
  const numbers = [0, 999, 1234, 56_789, 999_499, 1_234_567]
  expect(numbers.map(shortNumber)).toEqual(['0', '999', '1.2 k', '57 k', '999 k', '1.23 M'])
})

test('the command draws the picture from JSON lines and from results of gaps', async () => {
  using directory = temporaryDirectory()
  const lines = join(directory.path, 'peers.jsonl')
  const own = join(directory.path, 'gaps.json')
  const out = join(directory.path, 'picture.svg')
  writeFileSync(lines, linesOf([lmdb, rocksdb]))
  const results = [{ name: 'get.c1', opsPerSecond: 400_000, gaps: { maxMs: 4 } }]
  writeFileSync(own, JSON.stringify({ bench: 'gaps', entries: 500_000, machine: {}, results }, null, 2))
  const written = await runNode(['bench/run.mjs', 'picture', lines, own, `--out=${out}`])
  expect([written.code, written.stderr]).toEqual([0, ''])
  expect(readFileSync(out, 'utf8')).toContain('400 k/s, 2.00× lmdb')
  const refused = await runNode(['bench/run.mjs', 'picture', lines])
  expect([refused.code, refused.stderr]).toEqual([2, 'The files have no results of varve.\n'])
})
