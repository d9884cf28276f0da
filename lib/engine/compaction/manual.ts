// The compaction that a user requests: it merges the tables of a key range, and then rewrites its value files.

import type { FileGc } from '../tree/file-gc.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { overlaps, type TableFile, valueFilesOf } from '../tree/version.ts'
import { pickManual } from './leveled.ts'
import { type PickerOptions, valueFileBytesOf } from './picker.ts'
import type { Scheduler } from './scheduler.ts'
import { pickWanted } from './value-gc.ts'

export interface ManualContext {
  readonly tree: LsmTree
  readonly scheduler: Scheduler
  readonly fileGc: FileGc
  readonly settings: PickerOptions
}

/** The stored keys of all spaces. */
export const everySpace = { first: Buffer.alloc(1), last: Buffer.alloc(10, 255) } as const

/** `first` and the exclusive `last` are stored keys. */
export async function compactSpan(
  { tree, scheduler, fileGc, settings }: ManualContext,
  { first, last }: { readonly first: Buffer; readonly last: Buffer }
): Promise<void> {
  await scheduler.runExclusive(() => pickManual(tree.version, first, last))
  // Files without garbage are rewritten for the present compression, unless they have keys outside of the span.
  const isWanted = (file: TableFile): boolean =>
    file.garbageBytes === undefined
      ? file.keyFirst.compare(first) >= 0 && file.keyLast.compare(last) < 0
      : overlaps(file, first, last, true)
  const wanted = new Set(
    valueFilesOf(tree.version)
      .filter(isWanted)
      .map(({ number }) => number)
  )
  while (wanted.size > 0) {
    await scheduler.runExclusive(() => {
      const picked = pickWanted(tree.version, wanted, valueFileBytesOf(settings))
      if (picked === undefined) wanted.clear()
      for (const { number } of picked?.inputs[0]?.tables ?? []) wanted.delete(number)
      return picked
    })
  }
  await fileGc.collect()
}
