// Gives an open copy the right that the option `takeOverArchive` would have given it when it was made.

import { ancestryOf, lineageOf } from '../engine/tree/lineage.ts'
import { Database } from './database.ts'

export async function allowTakeover(database: Database<unknown, unknown>): Promise<void> {
  const { tree, installer } = Database.componentsOf(database)
  const lineage = lineageOf(tree.version)
  await installer.install({ add: [], remove: [], lineage: { ...lineage, predecessors: ancestryOf(lineage) } }, [], [])
}
