// A database in each of the ways in which it can be written.
import { onTestFinished } from 'vitest'
import { type Database, type OpenOptions, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

export const modes = ['the owner', 'an attached thread', 'a sharing process'] as const
export type Mode = (typeof modes)[number]
export type JsonDb = Database<string, unknown>

export interface Opened {
  readonly db: JsonDb
  /** The open that has the files. It is `db` itself in the mode 'the owner'. */
  readonly owner: JsonDb
}

/** The opens share this thread. They have the encoding 'json', and are closed when the test ends. */
export async function openAs(mode: Mode, given: OpenOptions = {}, path: string = scratch()): Promise<Opened> {
  const opened = async (more: OpenOptions): Promise<JsonDb> => {
    const db = await open(path, { ...given, ...more, durability: 'os', valueEncoding: 'json' } as OpenOptions)
    onTestFinished(() => db.close())
    return db as JsonDb
  }
  const sharing = mode === 'a sharing process' ? { shared: true, ownerTimeoutMs: 600_000 } : undefined
  const owner = await opened({ ...sharing })
  return { owner, db: mode === 'the owner' ? owner : await opened(sharing ?? { attach: true }) }
}
