// What the log, the command line and the console tell an operator about an import that has not ended.
import type { Database } from '../../../lib/index.ts'
import { type ImportPhase, type ImportRecord, importRecordKey, phaseOf } from './import-record.ts'

const following =
  'so clients cannot write and its keys do not expire. If it has stopped, "varve import <url> --follow" resumes it.'

const notes: Readonly<Record<ImportPhase, string>> = {
  copying: `An import from Redis is open, ${following} Its copy is not complete, so --detach would end it with keys missing.`,
  following: `An import from Redis is open, ${following} --finish ends it, and so does --detach if Redis is gone.`,
  ending:
    'An import from Redis is open, so some of its keys do not expire yet. If it has stopped, ' +
    '"varve import <url> --finish" completes its end, also without Redis.'
}

export const openImportNote = (phase: ImportPhase): string => notes[phase]

/** Takes the field `import_phase` of INFO. Undefined if no import is open. */
export const phaseNamed = (name: string | undefined): ImportPhase | undefined =>
  name !== undefined && Object.hasOwn(notes, name) ? (name as ImportPhase) : undefined

export async function importPhaseIn(db: Pick<Database, 'system'>): Promise<ImportPhase | undefined> {
  const record = (await db.system.get(String(importRecordKey))) as ImportRecord | undefined
  return record && phaseOf(record)
}
