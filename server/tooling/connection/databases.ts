// The numbered databases of a server.
import { Option } from 'commander'
import { databaseIndexes } from '../../core/store/store.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import type { Wire } from './wire.ts'

/** Returns undefined if the text is not the number of a database. */
export const databaseOf = (text: string, count = databaseIndexes.length): number | undefined =>
  /^(0|[1-9]\d*)$/.test(text) && Number(text) < count ? Number(text) : undefined

export const databaseOption = (hasShortFlag: boolean): Option =>
  new Option(`${hasShortFlag ? '-n, ' : ''}--db <number>`, 'number of the database, as in SELECT (default: 0)')
    .conflicts('space')
    .argParser((text) => {
      const database = databaseOf(text)
      if (database === undefined) throw exit(exitCodes.usage, '--db must be a number from 0 to 15.')
      return database
    })

/** The databases in which the user can see a key. The connection is in database 0 afterwards. */
export async function filledDatabases(wire: Wire): Promise<number[]> {
  const hasKeys = async (database: number): Promise<boolean> => {
    const [, page] = await Promise.all([wire.call('SELECT', database), wire.call('SCAN', 0, 'COUNT', 1)])
    return (page as [unknown, unknown[]])[1].length > 0
  }
  // Without a login, the server would close the connection after the many refusals below.
  await wire.call('SELECT', 0)
  // The caller's next request meets any lasting error again.
  const found = await Promise.all(databaseIndexes.map((database) => hasKeys(database).catch(() => false)))
  await wire.call('SELECT', 0)
  return databaseIndexes.filter((database) => found[database])
}
