// Reads all entries of LevelDB or RocksDB as bytes. A sublevel is a prefix of keys, so it needs no treatment of its own.

import { accessSync, constants, copyFileSync, linkSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { hasStorageKey } from '../../../tooling/local/storage-key.ts'
import { type CommandDirectory, commandDirectory } from '../../../tooling/local/temporary-directory.ts'
import { exit, exitCodes, messageOf } from '../../../tooling/terminal/exit.ts'
import { say } from '../../../tooling/terminal/output.ts'
import type { Report } from '../report.ts'
import { loadPackage } from './packages.ts'
import type { StoreEntry, StoreReader } from './reader.ts'

type Pair = [key: Buffer, value: Buffer]

/** The part of classic-level that an import uses. */
interface Level {
  open(): Promise<void>
  close(): Promise<void>
  approximateSize(start: Buffer, end: Buffer): Promise<number>
  iterator(options: object): { nextv(count: number): Promise<Pair[]> }
}

const pageEntriesMax = 1_000
const pageBytesMax = 2 ** 20
const firstKey = Buffer.of(0)
const lastKey = Buffer.alloc(64, 0xff)
const packages = { LevelDB: ['classic-level', 'level', 'leveldown'], RocksDB: ['rocksdb'] }

export async function openLevel(store: 'LevelDB' | 'RocksDB', path: string, report: Report): Promise<StoreReader> {
  const { name, module } = loadPackage(store, packages[store])
  const copy = new LevelCopy((await hasStorageKey()) ? await directoryBeside(path) : await commandDirectory())
  let level: Level | undefined
  const close = async (): Promise<void> => {
    try {
      await level?.close()
    } finally {
      copy.remove()
    }
  }
  const reasonOf = (error: unknown): string => messageOf((error as Error).cause ?? error).replaceAll(copy.path, path)
  try {
    copy.fill(path)
    const opening = levelOf(name, module, copy.path)
    await opening.open()
    level = opening
    if (store === 'RocksDB') reportFamilies(path, report)
    return { ...(await readerOf(opening, reasonOf)), close }
  } catch (error) {
    await close()
    const why = reasonOf(error)
    if (!/\block\b/i.test(why.replaceAll(path, ''))) throw new Error(why)
    throw exit(exitCodes.connection, `${path} is open in another program. Stop that program first.`)
  }
}

async function readerOf(level: Level, reasonOf: (error: unknown) => string): Promise<Omit<StoreReader, 'close'>> {
  let done = 0
  return {
    total: Math.max(1, await level.approximateSize(firstKey, lastKey)),
    done: () => done,
    async *pages(): AsyncGenerator<StoreEntry[]> {
      const iterator = level.iterator({ fillCache: false, highWaterMarkBytes: pageBytesMax })
      for (;;) {
        const page = await iterator.nextv(pageEntriesMax).catch((error) => Promise.reject(new Error(reasonOf(error))))
        const [key] = page.at(-1) ?? []
        if (key === undefined) return
        yield page.map(([key, value]) => ({ key, value }))
        if (key.length > 0) done = await level.approximateSize(firstKey, key)
      }
    }
  }
}

function levelOf(name: string, module: unknown, path: string): Level {
  if (name === 'leveldown' || name === 'rocksdb') return withPromises((module as (path: string) => Down)(path))
  const { ClassicLevel, Level: Class = ClassicLevel } = module as Record<string, new (...given: unknown[]) => Level>
  if (Class === undefined) throw new Error('this version of level is too old. Run: npm install classic-level')
  return new Class(path, { keyEncoding: 'buffer', valueEncoding: 'buffer', createIfMissing: false })
}

type Callback<Result = void> = (error: Error | null | undefined, result: Result) => void

/** The interface of leveldown and rocksdb, which came before that of classic-level. */
interface Down {
  open(options: object, callback: Callback): void
  close(callback: Callback): void
  approximateSize(start: Buffer, end: Buffer, callback: Callback<number>): void
  iterator(options: object): { next(callback: (error?: Error, key?: Buffer, value?: Buffer) => void): void }
}

function withPromises(down: Down): Level {
  return {
    // Without readOnly, RocksDB refuses a database that has further column families.
    open: () => promisify(down.open.bind(down))({ createIfMissing: false, readOnly: true }),
    close: promisify(down.close.bind(down)),
    approximateSize: promisify(down.approximateSize.bind(down)),
    iterator(options) {
      const iterator = down.iterator(options)
      let isEnd = false
      const next = (): Promise<Pair | undefined> =>
        new Promise((resolve, reject) =>
          iterator.next((error, key, value) => (error ? reject(error) : resolve(key && value && [key, value])))
        )
      return {
        async nextv(count) {
          const page: Pair[] = []
          for (let bytes = 0; !isEnd && page.length < count && bytes < pageBytesMax;) {
            const pair = await next()
            isEnd = pair === undefined
            if (pair !== undefined) page.push(pair)
            bytes += pair?.[1].length ?? 0
          }
          return page
        }
      }
    }
  }
}

// The package rocksdb reads only the default column family. The newest file of options names all of them.
function reportFamilies(directory: string, report: Report): void {
  const names = readdirSync(directory).filter((name) => /^OPTIONS-\d+$/.test(name))
  const newest = names.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1) as string
  const others = readFileSync(join(directory, newest), 'utf8').match(/(?<=^\[CFOptions ")(?!default").*(?="\])/gm)
  if (others !== null) report.assume(`These column families are not imported: ${others.join(', ')}.`)
}

const tablePattern = /^(\d+)\.(ldb|sst|blob)$/
const logPattern = /^(\d+)\.log$/

/**
 * A working copy of a directory of LevelDB or RocksDB. Opening such a database rewrites its log and manifest and may
 * compact it, so an import opens a copy. Tables never change, so the copy only links to them.
 */
class LevelCopy {
  readonly #directory: CommandDirectory
  readonly path: string

  constructor(directory: CommandDirectory) {
    this.#directory = directory
    this.path = directory.path
  }

  /** `directory` must be absolute. */
  fill(directory: string): void {
    const names = readdirSync(directory)
    const firstLog = Math.min(...names.flatMap((name) => logPattern.exec(name)?.[1] ?? []).map(Number))
    for (const name of names) {
      const from = join(directory, name)
      const to = join(this.path, name)
      // A newer table may be left over from a crash. The store would reuse its name, and write through a link.
      const isOldTable = Number(tablePattern.exec(name)?.[1]) < firstLog
      // The shared LOCK keeps a program from changing the database meanwhile.
      if (isOldTable || (name === 'LOCK' && isWritable(from))) linkOrCopy(from, to)
      else if (tablePattern.test(name) || logPattern.test(name) || /^(CURRENT|MANIFEST-\d+)$/.test(name)) {
        copyFileSync(from, to)
      }
    }
  }

  remove(): void {
    this.#directory.remove()
  }
}

/** LevelDB itself reads the copy, so it cannot be encrypted. Beside its source, it puts no plain data on another disk. */
async function directoryBeside(source: string): Promise<CommandDirectory> {
  try {
    return await commandDirectory(dirname(source))
  } catch {
    say(`${dirname(source)} cannot be written, so the plain log of the source is copied to ${tmpdir()} for the import.`)
    return await commandDirectory()
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}

// Symbolic links need a privilege on Windows, and hard links one file system.
function linkOrCopy(from: string, to: string): void {
  for (const link of [symlinkSync, linkSync]) {
    try {
      link(from, to)
      return
    } catch {
      // The next way is tried.
    }
  }
  copyFileSync(from, to)
}
