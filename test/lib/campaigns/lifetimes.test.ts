// Lifetimes: programs that keep a constant amount of data, in all combinations of the order of their keys, their way to
// remove entries, their load and their disk. The files, the bytes written and the work of scans have to stay in
// proportion to the live data, and puts have to be accepted. test/lib/support/lifetimes/ has the parts.
//
// CI runs a sample. `VARVE_TAGGED=1` runs all cells, as the release check does. `VARVE_CELLS` is a regular expression
// that chooses cells by name, and `--silent=false` prints the figures of those that pass:
//
//   VARVE_CELLS=rising-range-busy npm test -- test/lib/campaigns/lifetimes.test.ts
import { afterAll, beforeAll, expect, test } from 'vitest'
import { report } from '../../support/campaign.ts'
import { excessesOf } from '../support/lifetimes/bounds.ts'
import { cells, dimensions, sample, variants } from '../support/lifetimes/cells.ts'
import { live } from '../support/lifetimes/lifetime.ts'
import { useMachineTime } from '../support/machine.ts'

const pattern = process.env['VARVE_CELLS']
const worst: Record<string, { readonly figure: number; readonly cell: string }> = {}

beforeAll(useMachineTime)
afterAll(() => report('lifetimes', worst))

test('the sample has each value of each dimension, and each variant', () => {
  const sampled = cells.filter(({ name }) => sample.includes(name))
  expect(sampled).toHaveLength(sample.length)
  const values = new Set(sampled.flatMap(({ name }) => name.split('-')))
  expect(values).toEqual(new Set([...Object.values(dimensions).flat(), 'batches', ...variants]))
})

for (const cell of cells.filter(({ name }) => new RegExp(pattern ?? '').test(name))) {
  test(cell.name, pattern || sample.includes(cell.name) ? {} : { tags: 'long' }, async () => {
    const { figures, faults } = await live(cell)
    const rounded = Object.entries(figures).map(([name, figure]) => [name, Number(figure.toFixed(2))] as const)
    for (const [name, figure] of rounded)
      if (figure > (worst[name]?.figure ?? -1)) worst[name] = { figure, cell: cell.name }
    const line = `${cell.name}: ${rounded.map((pair) => pair.join(' ')).join(', ')}`
    console.log(line)
    expect([...faults, ...excessesOf(cell, figures)], line).toEqual([])
  })
}
