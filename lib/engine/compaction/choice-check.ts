// Asserts what every picker has to ensure. A read returns the first entry that it finds from the top, so a table that
// passed an older one with the same keys would bring back old values.

import { assert } from '../../base/assert.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { overlapOf, overlaps, type TableFile, valueLevel } from '../tree/version.ts'
import { tablesOf } from './merges.ts'
import type { Compaction } from './picker.ts'

export function checkChoice(
  { inputs, outputLevel, isDrop }: Compaction,
  { version, busy, aside }: Pick<LsmTree, 'version' | 'busy' | 'aside'>
): void {
  const taken = new Set(tablesOf(inputs).map(({ number }) => number))
  for (const number of taken) assert(!busy.has(number) || aside.has(number), 'a table is in one compaction at a time')
  if (isDrop === true) return
  for (const { level, tables } of inputs) {
    if (tables.length === 0) continue
    assert(level <= outputLevel, 'a compaction moves no table up')
    assert((level === valueLevel) === (outputLevel === valueLevel), 'tables and value files are compacted apart')
    for (let passed = level === 0 ? 0 : level + 1; passed < outputLevel; passed++) {
      for (const table of tables) {
        for (const { number } of olderOverlapping(version.levels[passed] ?? [], passed, table))
          assert(taken.has(number), 'a table that moves down takes along the older tables that it overlaps')
      }
    }
  }
}

function olderOverlapping(tables: readonly TableFile[], level: number, table: TableFile): readonly TableFile[] {
  const { number, keyFirst, keyLast, boundIsRangeEnd } = table
  if (level > 0) return tables.slice(...overlapOf(tables, keyFirst, keyLast, boundIsRangeEnd))
  const older = tables.slice(tables.findIndex((other) => other.number === number) + 1)
  return older.filter((other) => overlaps(other, keyFirst, keyLast, boundIsRangeEnd))
}
