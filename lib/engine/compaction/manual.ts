// The compaction that a user requests: it merges the tables of a key range, and then rewrites its value files.

import type { FileGc } from '../tree/file-gc.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { keyLevelsOf, overlaps, type TableFile, type Version, valueFilesOf, valueLevel } from '../tree/version.ts'
import { leastBytesOn } from './file-sizes.ts'
import { pickManual } from './leveled.ts'
import type { PickerOptions } from './picker.ts'
import { hasExpired } from './reclaim.ts'
import type { Scheduler } from './scheduler.ts'
import { pickWanted } from './value-gc.ts'

export interface ManualContext {
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly fileGc: FileGc
  readonly settings: PickerOptions
  readonly time: { readonly now: () => number }
}

/** The stored keys of all spaces. */
export const everySpace = { first: Buffer.alloc(1), last: Buffer.alloc(10, 255) } as const

/** `first` and the exclusive `last` are stored keys. */
export interface Span {
  readonly first: Buffer
  readonly last: Buffer
}

/** Whether a merge of the span may drop something. Overwritten entries need two sorted runs, or a snapshot. */
function mayHaveGarbage(version: Version, { first, last }: Span, timeMs: number): boolean {
  const levels = keyLevelsOf(version).map((tables) => tables.filter((table) => overlaps(table, first, last, true)))
  const runs = (levels[0] ?? []).length + levels.slice(1).filter((tables) => tables.length > 0).length
  const hasGarbage = (table: TableFile): boolean =>
    table.tombstones + table.rangeTombstones + table.snapshotSequenceLast > 0 || hasExpired(table, timeMs)
  return runs > 1 || levels.flat().some(hasGarbage)
}

/** `scope`: 'garbage' leaves a span or a value file as it is if it has no garbage. */
export function compactSpan(context: ManualContext, span: Span, scope: 'all' | 'garbage' = 'all'): Promise<void> {
  // A join between two steps would copy the garbage of wanted value files into a file that is not wanted.
  return context.scheduler.withoutJoins(() => compactInSteps(context, span, scope))
}

async function compactInSteps(
  { tree, scheduler, fileGc, settings, time }: ManualContext,
  span: Span,
  scope: 'all' | 'garbage'
): Promise<void> {
  const { first, last } = span
  await scheduler.runExclusive(() =>
    scope === 'all' || mayHaveGarbage(tree.version, span, time.now())
      ? pickManual(tree.version, first, last)
      : undefined
  )
  // Files without garbage are rewritten for the present compression, unless they have keys outside of the span.
  const isWanted = (file: TableFile): boolean =>
    file.garbageBytes === undefined
      ? scope === 'all' && file.keyFirst.compare(first) >= 0 && file.keyLast.compare(last) < 0
      : overlaps(file, first, last, true)
  const wanted = new Set(
    valueFilesOf(tree.version)
      .filter(isWanted)
      .map(({ number }) => number)
  )
  while (wanted.size > 0) {
    await scheduler.runExclusive(() => {
      const picked = pickWanted(tree.version, wanted, leastBytesOn(valueLevel, settings))
      if (picked === undefined) wanted.clear()
      for (const { number } of picked?.inputs[0]?.tables ?? []) wanted.delete(number)
      return picked
    })
  }
  await fileGc.collect()
}
