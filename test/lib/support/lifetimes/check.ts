// Runs cells, and checks their bounds. All cells together take too long for one step of the release check, so two files
// share them.
import { afterAll, beforeAll, expect } from 'vitest'
import { report } from '../../../support/campaign.ts'
import { useMachineTime } from '../machine.ts'
import { excessesOf } from './bounds.ts'
import type { Cell } from './cells.ts'
import { live } from './lifetime.ts'

/** Sets up a test file, and returns the check of a cell. The worst figures are reported under `reportName`. */
export function useLifetimes(reportName: string): (cell: Cell) => Promise<void> {
  const worst: Record<string, { readonly figure: number; readonly cell: string }> = {}
  beforeAll(useMachineTime)
  afterAll(() => report(reportName, worst))
  return async (cell) => {
    const { figures, faults } = await live(cell)
    const rounded = Object.entries(figures).map(([name, figure]) => [name, Number(figure.toFixed(2))] as const)
    for (const [name, figure] of rounded)
      if (figure > (worst[name]?.figure ?? -1)) worst[name] = { figure, cell: cell.name }
    const line = `${cell.name}: ${rounded.map((pair) => pair.join(' ')).join(', ')}`
    console.log(line)
    expect([...faults, ...excessesOf(cell, figures)], line).toEqual([])
  }
}
