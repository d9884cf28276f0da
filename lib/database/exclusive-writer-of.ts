// The writer of an import into a database. The import is the only user of its process, so the removal of fields ends.
import { Database } from './database.ts'
import { ExclusiveWriter } from './exclusive-writes.ts'

export function exclusiveWriterOf(database: Database<unknown, unknown>): ExclusiveWriter {
  const components = Database.componentsOf(database)
  components.orphanGc.endFieldGc()
  return new ExclusiveWriter(components)
}
