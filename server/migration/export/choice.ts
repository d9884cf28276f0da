// Refuses an export that would leave out a database or a space, unless the user has chosen one.
import type { Database } from '../../../lib/index.ts'
import type { KeySpace } from '../../core/store/databases.ts'
import { databaseIndexes } from '../../core/store/store.ts'
import { printable } from '../../tooling/connection/range.ts'
import { spaceOf } from '../../tooling/local/directory.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'

export interface Place {
  /** Undefined for all. */
  readonly database: number | undefined
  /** A space of a directory, which becomes database 0. */
  readonly space: string | undefined
}

/** For a format that holds one database. `filled` has the numbers of those with entries. */
export function refuseOtherDatabases(filled: readonly number[]): void {
  const numbers = [...new Set(filled)].sort((a, b) => a - b)
  if (numbers.every((database) => database === 0)) return
  throw exit(
    exitCodes.usage,
    `A file of this format holds one database, and these have entries: ${numbers.join(', ')}. ` +
      'Export each with --db, or all of them to an RDB file.'
  )
}

const listOf = (names: readonly string[]): string => names.map((name) => printable(Buffer.from(name))).join(', ')

const hasEntries = async (space: KeySpace): Promise<boolean> =>
  (await space.keys({ limit: 1, collections: true }).all()).length > 0

/** Also refuses a space that does not exist. `holdsDatabases`: the format has room for all numbered databases. */
export async function checkChoice(
  db: Database<Buffer, Buffer>,
  { space, database }: Place,
  holdsDatabases: boolean
): Promise<void> {
  if (space !== undefined && !db.spaces().includes(space))
    throw exit(
      exitCodes.failed,
      `${db.path} has no space ${listOf([space])}. It has: ${listOf(db.spaces()) || 'none'}.`
    )
  if ((space ?? database) !== undefined) return
  const { spaceNameOf } = await import('../../core/store/databases.ts')
  const numbered = databaseIndexes.slice(1).map(spaceNameOf)
  const spaces: string[] = []
  for (const name of db.spaces()) if (!numbered.includes(name) && (await hasEntries(db.space(name)))) spaces.push(name)
  const filled: number[] = []
  for (const index of databaseIndexes) if (await hasEntries(await spaceOf(db, undefined, index))) filled.push(index)
  if (spaces.length > 0) {
    const rest = filled.length === 0 ? '' : `, and the other entries with --db ${filled.join(' and --db ')}`
    throw exit(
      exitCodes.usage,
      `A file holds no spaces, and these have entries: ${listOf(spaces)}. Export each with --space${rest}.`
    )
  }
  if (!holdsDatabases) refuseOtherDatabases(filled)
}
