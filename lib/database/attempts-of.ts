// Gives a server the attempts of its database, so that its own background work is stopped like that of the library.

import type { Attempts } from '../disk/attempts.ts'
import { Database } from './database.ts'

export const attemptsOf = (database: Database<Buffer, Buffer>): Attempts => Database.componentsOf(database).attempts
