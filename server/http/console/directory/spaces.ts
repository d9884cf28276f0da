// The spaces of a directory as the console names them. Those that a server uses appear as its numbered databases.
import type { Database } from '../../../../lib/index.ts'
import { Databases, type KeySpace } from '../../../core/store/databases.ts'
import { databaseIndexes } from '../../../core/store/store.ts'

export interface ShownSpace {
  /** The number of a database, or `name:` and the name of a space. */
  readonly id: string
  readonly name: string
  /** Its name in the library; empty for the default space. */
  readonly storedName: string
  readonly entries: KeySpace
}

/** The default space of a library's directory is database 0 of a server, too. */
export function spacesOf(database: Database<Buffer, Buffer>, isKnownAsServed: boolean): ShownSpace[] {
  const databases = new Databases(database, () => false)
  const stored = new Set(['', ...database.spaces()])
  const numbered = databaseIndexes
    .map((number) => ({ id: String(number), storedName: databases.nameOf(number) }))
    .filter(({ storedName }) => stored.delete(storedName))
  const isServed = isKnownAsServed || numbered.length > 1 || numbered[0]?.id !== '0'
  return [
    ...numbered.map((space) => ({ ...space, name: isServed ? `Database ${space.id}` : 'Default space' })),
    ...[...stored].map((name) => ({ id: `name:${name}`, name, storedName: name }))
  ].map((space) => ({ ...space, entries: space.storedName === '' ? database : database.space(space.storedName) }))
}
