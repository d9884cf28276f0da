// Lets a server report a warning about an index as the library does under it, by an event that the server logs.

import { Database } from './database.ts'

export const warnOfIndex = (database: Database<Buffer, Buffer>, message: string): void =>
  Database.componentsOf(database).emit('index-warning', { message })
