// Finding: the result of one check of `varve doctor`.
import type { ImportPhase } from '../../core/store/import-record.ts'
import { openImportNote } from '../../core/store/open-import.ts'

export interface Finding {
  readonly name: string
  readonly state: 'ok' | 'warning' | 'bad'
  /** The result; for a problem also what to do about it. */
  readonly text: string
  /** Only of the `sync` check: how synced writes reach the disk, and the reason for that choice. */
  readonly way?: 'direct' | 'fdatasync'
  readonly reason?: string
  /** Only for a server of Redis: the calls of commands that varve lacks, and the keys of each type in the sample. */
  readonly calls?: Readonly<Record<string, number>>
  readonly keys?: Readonly<Record<string, number>>
}

export const well = (name: string, text: string): Finding => ({ name, state: 'ok', text })
export const warning = (name: string, text: string): Finding => ({ name, state: 'warning', text })
export const bad = (name: string, text: string): Finding => ({ name, state: 'bad', text })

export const importFindings = (phase: ImportPhase | undefined): Finding[] =>
  phase === undefined ? [] : [warning('import', openImportNote(phase))]
