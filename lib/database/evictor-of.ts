// Gives a server an evictor on its database.

import type { Evictor } from '../eviction/evictor.ts'
import type { EvictorOptions } from '../eviction/types.ts'
import { Database } from './database.ts'

/** The evictor is closed with the database. REQUIRES: this thread owns the files, alone or as a cluster member. */
export function evictorOf<Key, Value>(database: Database<Key, Value>, options: EvictorOptions): Evictor {
  const components = Database.componentsOf(database as Database<unknown, unknown>)
  components.checkNotClosed()
  return components.addEvictor(options)
}
