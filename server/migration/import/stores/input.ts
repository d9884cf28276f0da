// The input of `varve import --from level|lmdb`: the database of another store, read by its own package.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { OtherStore } from '../../../../lib/internal/tools.ts'
import { otherStoreOf } from '../../../tooling/local/directory.ts'
import { exit, exitCodes, isExit, messageOf } from '../../../tooling/terminal/exit.ts'
import type { FileEntry } from '../entry.ts'
import type { Input } from '../input.ts'
import type { Report } from '../report.ts'
import { openLevel } from './level.ts'
import { openLmdb } from './lmdb.ts'
import type { StoreEntry, StoreReader } from './reader.ts'

export interface StoreOptions {
  readonly from: 'level' | 'lmdb'
  readonly compressed?: boolean | undefined
  readonly prefix?: string | undefined
  /** Whether the target is a data directory. A server has no spaces for named databases. */
  readonly hasSpaces: boolean
  readonly report: Report
}

export async function openStore(given: string, options: StoreOptions): Promise<Input> {
  const { name, path } = await locate(given, options.from)
  const advice = name === 'RocksDB' ? ' For files of a newer RocksDB, see "Other stores" in the manual.' : ''
  const unreadable = (error: unknown): unknown =>
    isExit(error)
      ? error
      : exit(exitCodes.failed, `The database of ${name} at ${given} cannot be read: ${messageOf(error)}.${advice}`)
  const { compressed = false, report } = options
  const opening = name === 'lmdb' ? openLmdb(path, compressed, report) : openLevel(name, path, report)
  const reader: StoreReader = await opening.catch((error: unknown) => Promise.reject(unreadable(error)))
  const entryOf = naming(options)
  function* entriesOf(page: Iterable<StoreEntry>): Generator<FileEntry> {
    try {
      for (const entry of page) yield entryOf(entry)
    } catch (error) {
      throw unreadable(error)
    }
  }
  return {
    name: given,
    noun: 'entries',
    total: reader.total,
    done: () => reader.done(),
    async *items() {
      try {
        for await (const page of reader.pages()) yield entriesOf(page)
      } catch (error) {
        throw unreadable(error)
      }
    },
    close: () => reader.close()
  }
}

async function locate(given: string, from: StoreOptions['from']): Promise<Pick<OtherStore, 'name' | 'path'>> {
  const path = resolve(given)
  // lmdb is also read if a database of varve has been created beside its files.
  if (from === 'lmdb' && existsSync(join(path, 'data.mdb'))) return { name: 'lmdb', path }
  const store = await otherStoreOf(path)
  if (store === undefined) {
    throw exit(exitCodes.failed, `There is no database of ${from === 'lmdb' ? 'lmdb' : 'LevelDB'} at ${given}.`)
  }
  if (store.from === from) return store
  throw exit(exitCodes.usage, `${given} holds a database of ${store.name}: import it with --from ${store.from}.`)
}

/** Returns a function that gives each entry its place in the target. The number of an entry stands for its line. */
function naming({ prefix = '', hasSpaces, report }: StoreOptions): (entry: StoreEntry) => FileEntry {
  let line = 0
  let current: string | undefined
  let start = Buffer.from(prefix)
  return ({ key, value, database }) => {
    if (database !== current) {
      current = database
      if (hasSpaces) report.assume(`The database '${database}' becomes the space '${database}'.`)
      else {
        start = Buffer.from(`${prefix}${database}:`)
        report.assume(`The keys of the database '${database}' begin with '${start}', because a server has no spaces.`)
      }
    }
    const whole = start.length === 0 ? key : Buffer.concat([start, key])
    return { line: ++line, key: whole, value, space: hasSpaces ? database : undefined }
  }
}
