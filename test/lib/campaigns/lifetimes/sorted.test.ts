// Lifetimes: programs that keep a constant amount of data, in all combinations of the order of their keys, their way to
// remove entries, their load and their disk. The files, the bytes written and the work of scans have to stay in
// proportion to the live data, and puts have to be accepted. This file has the cells with rising or falling keys.
//
// CI runs a sample, and the release check all cells. `-t` chooses cells by name, and `--silent=false` prints the figures
// of those that pass:
//
//   VARVE_TAGGED=too npm test -- test/lib/campaigns/lifetimes/ -t rising-range-busy
import { expect, test } from 'vitest'
import { cells, hasSortedKeys, sample } from '../../support/lifetimes/cells.ts'
import { useLifetimes } from '../../support/lifetimes/check.ts'

const check = useLifetimes('lifetimes of sorted keys')

test('the sample names only cells', () => {
  expect(cells.filter(({ name }) => sample.includes(name))).toHaveLength(sample.length)
})

for (const cell of cells.filter(hasSortedKeys))
  test(cell.name, sample.includes(cell.name) ? {} : { tags: 'long' }, () => check(cell))
