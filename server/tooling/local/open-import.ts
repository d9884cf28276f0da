// Finds an import from Redis that has not ended in a data directory, and tells the operator about one.

import { ReadOnlyInspector } from '../../../lib/internal/tools.ts'
import type { ImportPhase } from '../../core/store/import-record.ts'
import { importPhaseIn, openImportNote } from '../../core/store/open-import.ts'
import { say } from '../terminal/output.ts'
import { keyFor } from './storage-key.ts'

/** It also reads beside a running server. If the directory cannot be read, the main work of the caller reports that. */
export async function importPhaseAt(directory: string): Promise<ImportPhase | undefined> {
  try {
    await using db = (await ReadOnlyInspector.open(directory, await keyFor(directory))).database
    return await importPhaseIn(db)
  } catch {
    return undefined
  }
}

const consequences = {
  copy: 'A copy of the data has the open import too, until --finish or --detach ends it there.',
  export: 'The file gets the true expiry times, but lacks what the import has not applied yet.'
} as const

/** Takes the phase of each shard, and returns whether an import is open. */
export function warnOfImport(phases: readonly (ImportPhase | undefined)[], work: keyof typeof consequences): boolean {
  const phase = phases.find((one) => one !== undefined)
  if (phase !== undefined) say(`${openImportNote(phase)} ${consequences[work]}`)
  return phase !== undefined
}
