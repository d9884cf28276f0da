// What an RDB file holds: all databases of a server or data directory at one moment, and its function libraries.
import { isDeepStrictEqual } from 'node:util'
import type { Database } from '../../../lib/index.ts'
import { allTimers } from '../../../lib/internal/collections.ts'
import { databaseIndexes } from '../../core/store/store.ts'
import { type KeyRange, pagesOf } from '../../tooling/connection/range.ts'
import { bytesIn, itemsIn } from '../../tooling/connection/replies.ts'
import { isReplyError, type Wire } from '../../tooling/connection/wire.ts'
import { spaceOf } from '../../tooling/local/directory.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'
import { checkChoice, type Place } from './choice.ts'
import { type Pages, pagesOfSpace, pin, pinnedOptions } from './sources.ts'

export interface Choice extends Place {
  readonly range: KeyRange
}

export interface Dataset {
  /** Some may be empty. */
  readonly databases: readonly number[]
  /** The code of each. An export of some keys, or of a space, has none. */
  readonly libraries: readonly Buffer[]
  /** Undefined if it is unknown. */
  readonly estimatedKeys: number | undefined
  readonly mayExpireFields: boolean
  /** The pages of the former database must not be used any more. */
  open(database: number): Promise<Pages>
}

const isWhole = ({ space, range: { from, to, limit } }: Choice): boolean =>
  space === undefined && from.length === 0 && to.length === 0 && limit === Number.POSITIVE_INFINITY

const databasesOf = ({ database }: Choice): readonly number[] => (database === undefined ? databaseIndexes : [database])

const pinsMax = 100

/** The connection has selected the chosen database. */
export async function datasetOfServer(wire: Wire, choice: Choice, isShard = false): Promise<Dataset> {
  const estimatedKeys = isWhole(choice) ? await estimateKeys(wire, databasesOf(choice)) : undefined
  let libraries = isWhole(choice) ? await librariesOf(wire) : undefined
  await pin(wire, choice.range, 'RDB', isShard)
  // Libraries are not read from the snapshot. They belong to its moment if they are the same before and after it.
  for (let left = pinsMax; libraries !== undefined; left--) {
    const before = libraries
    libraries = await librariesOf(wire)
    if (isDeepStrictEqual(before, libraries)) break
    if (left === 1) throw exit(exitCodes.failed, 'The libraries of functions keep changing: run the export again.')
    await pin(wire, choice.range, 'RDB', isShard)
  }
  const databases = databasesOf(choice)
  const options = await pinnedOptions(wire, choice.range)
  const open = async (database: number): Promise<Pages> => {
    if (choice.database === undefined) await wire.call('SELECT', database)
    return (range) => pagesOf(wire, range, 'rdb', options)
  }
  return { databases, libraries: libraries ?? [], estimatedKeys, mayExpireFields: options.includes('FIELDTIMES'), open }
}

/** Undefined if the server does not show them to this user. */
async function librariesOf(wire: Wire): Promise<Buffer[] | undefined> {
  try {
    const libraries = itemsIn(await wire.call('FUNCTION', 'LIST', 'WITHCODE')).map((library) => itemsIn(library))
    return libraries.map((items) => bytesIn(items.at(-1)) as Buffer)
  } catch (error) {
    if (!isReplyError(error) || error.word !== 'NOPERM') throw error
    say('The file gets no libraries of functions, because this user may not list them.')
    return undefined
  }
}

async function estimateKeys(wire: Wire, databases: readonly number[]): Promise<number | undefined> {
  // It only serves the progress, and the next request meets any lasting error again.
  const text = String(await wire.call('INFO', 'keyspace').catch(() => ''))
  const counts = [...text.matchAll(/^db(\d+):keys=(\d+)/gm)].filter(([, name]) => databases.includes(Number(name)))
  return counts.length === 0 ? undefined : counts.reduce((sum, [, , keys]) => sum + Number(keys), 0)
}

export async function datasetOfDirectory(db: Database<Buffer, Buffer>, choice: Choice): Promise<Dataset> {
  await checkChoice(db, choice, true)
  const open = async (database: number) => pagesOfSpace(db, await spaceOf(db, choice.space, database))
  const mayExpireFields = (await db.systemBytes.keys({ ...allTimers, limit: 1 }).all()).length > 0
  if (choice.space !== undefined)
    return { databases: [0], libraries: [], estimatedKeys: undefined, mayExpireFields, open }
  const [{ storedLibraries }, { Databases }] = await Promise.all([
    import('../../core/lua/function-store.ts'),
    import('../../core/store/databases.ts')
  ])
  const databases = databasesOf(choice)
  if (!isWhole(choice)) return { databases, libraries: [], estimatedKeys: undefined, mayExpireFields, open }
  const summaries = (await new Databases(db, () => false).summaries()).filter((one) => databases.includes(one.database))
  const libraries = (await storedLibraries(db.system)).map(({ code }) => Buffer.from(code, 'latin1'))
  return {
    databases,
    libraries,
    estimatedKeys: summaries.reduce((sum, { keys }) => sum + keys, 0),
    mayExpireFields,
    open
  }
}
