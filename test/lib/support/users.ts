// Databases with JSON values for the tests of indexes.
import type { Database, OpenOptions } from '../../../lib/index.ts'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

export interface User {
  readonly email?: string
  readonly born?: number
  readonly tags?: string[]
  readonly address?: { readonly city: string }
}
export type Users = Database<string, User>

export const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`
export const keysOf = (entries: readonly [string, unknown][]): string[] => entries.map(([key]) => key)

export const openUsers = (path: string, options: OpenOptions<'utf8', 'json'> = {}): Promise<Users> =>
  open<string, User>(path, { valueEncoding: 'json', durability: 'os', ...options })

/** A database in which the entry keyOf(i) has the email u<i> and was born in i % 10. */
export async function users(count: number, options: OpenOptions<'utf8', 'json'> = {}): Promise<Users> {
  const db = await openUsers(scratch(), options)
  await db.batch(
    Array.from({ length: count }, (_, i) => ({ type: 'put', key: keyOf(i), value: { email: `u${i}`, born: i % 10 } }))
  )
  return db
}

/** Resolves to the code of the error, or to the result. */
export const outcomeOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error) => error.code)
