// `varve export <file>`: writes the entries of a server to a file that `varve import` reads, as JSON lines, CSV or RDB.

import { extname } from 'node:path'
import { Command, Option } from 'commander'
import type { Database } from '../../lib/index.ts'
import { importPhaseIn } from '../core/store/open-import.ts'
import { checkChoice, refuseOtherDatabases } from '../migration/export/choice.ts'
import { Counts } from '../migration/export/counts.ts'
import { type Dataset, datasetOfDirectory, datasetOfServer } from '../migration/export/dataset.ts'
import { formatOf, linesOf, type TextFormat } from '../migration/export/format.ts'
import { type Chunks, writeExport } from '../migration/export/output.ts'
import type { RdbContent, RdbNotes } from '../migration/export/rdb.ts'
import { withDatasetOfShards } from '../migration/export/shards.ts'
import { type Pages, pagesOfServer, pagesOfSpace } from '../migration/export/sources.ts'
import { withTrueTimes } from '../migration/export/true-times.ts'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { type TypeReport, typeSentences } from '../tooling/connection/collections.ts'
import { filledDatabases } from '../tooling/connection/databases.ts'
import { isEncryptedAt } from '../tooling/connection/encryption.ts'
import { importPhasesOf } from '../tooling/connection/open-import.ts'
import {
  type KeyRange,
  printable,
  type RangeFlags,
  rangeOf,
  rangeOptions,
  stringsIn
} from '../tooling/connection/range.ts'
import { withServerOrShards } from '../tooling/connection/shards.ts'
import type { Wire } from '../tooling/connection/wire.ts'
import { spaceNeedsDirectory, spaceOf, withDirectory } from '../tooling/local/directory.ts'
import { warnOfImport } from '../tooling/local/open-import.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, plural, printJson, say } from '../tooling/terminal/output.ts'
import { Progress, perSecond } from '../tooling/terminal/progress.ts'

type ExportFormat = TextFormat | 'rdb'

const formatsByEnding: Readonly<Record<string, ExportFormat>> = {
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
  '.csv': 'csv',
  '.rdb': 'rdb'
}

const loaders = ['redis-7.0', 'redis-8.8', 'valkey-9.1'] as const

interface ExportFlags extends ClientFlags, RangeFlags {
  readonly format?: ExportFormat
  readonly dir?: string
  readonly space?: string
  readonly for?: (typeof loaders)[number]
  readonly raw?: boolean
  readonly skipCollections?: boolean
}

export function exportCommand(): Command {
  const command = addClientFlags(new Command('export'))
    .description(
      'write the entries of a server, as they are at one moment, to a file or to stdout; "varve import" reads it, and Redis loads an RDB file'
    )
    .argument(
      '<file>',
      'output file, which is never encrypted, and is replaced only after the export succeeded; - is stdout'
    )
    .addOption(
      new Option('--format <format>', 'format of the file (default: taken from the ending of its name)').choices([
        ...new Set(Object.values(formatsByEnding))
      ])
    )
    .addOption(
      new Option('--for <server>', 'server that loads the RDB file; needed only if the export says so').choices(loaders)
    )
    .option('--dir <dir>', 'read this data directory, which must be closed or shared, instead of a server')
    .option('--space <name>', 'with --dir: read this space')
    .option('--raw', 'in a CSV file, put no apostrophe before cells that a spreadsheet would compute, such as =1+2')
    .option('--skip-collections', 'leave out hashes, lists, sets, sorted sets and streams, which CSV cannot hold')
    .addHelpText(
      'after',
      examples(
        'varve export all.jsonl --db 0',
        'varve export dump.rdb',
        'varve export users.csv --prefix user: --db 0',
        'varve export - --db 0 --format jsonl | gzip > all.jsonl.gz'
      )
    )
  for (const option of rangeOptions()) command.addOption(option)
  return command.action(async (file: string, flags: ExportFlags) => {
    const format = flags.format ?? formatOfName(file)
    if (flags.space !== undefined && flags.dir === undefined) throw exit(exitCodes.usage, spaceNeedsDirectory)
    if (format !== 'rdb' && flags.for !== undefined) throw exit(exitCodes.usage, '--for applies only to RDB files.')
    if (format === 'rdb' && file === '-' && process.stdout.isTTY)
      throw exit(exitCodes.usage, 'An RDB file is not text: name a file, or redirect the output.')
    const done =
      format === 'rdb'
        ? await withDataset(flags, (dataset) => exportRdb(file, flags, dataset))
        : await withPages(flags, (pages) => exportText(file, format, flags, pages))
    if (flags.json && file !== '-') printJson(done)
    else report(done)
    if (!flags.json && done.protectedCells) {
      say(
        `Protected ${plural(done.protectedCells, 'cell')} with an apostrophe, so that a spreadsheet computes nothing. ` +
          '"varve import" removes it, and --raw leaves it out.'
      )
    }
  })
}

function report(done: Done): void {
  const { databases = [], libraries = 0, skippedCollections = 0 } = done
  say(`${done.entries} entries in ${done.seconds} s, ${done.entriesPerSecond} a second`)
  for (const sentence of typeSentences(done)) say(sentence)
  if (databases.some((database) => database !== 0))
    say(`The file has the database${databases.length > 1 ? 's' : ''} ${databases.join(', ')}.`)
  if (libraries > 0) say(`It has ${libraries} ${libraries === 1 ? 'library' : 'libraries'} of functions.`)
  if (skippedCollections > 0) say(`Skipped ${plural(skippedCollections, 'collection')}.`)
}

const plainNote = 'The database is encrypted, but the export is not.'

type Conversion = (pages: Pages) => Pages

const conversionFor = (hasImport: boolean): Conversion => (hasImport ? withTrueTimes : (pages) => pages)

const converted = (dataset: Dataset, convert: Conversion): Dataset => ({
  ...dataset,
  open: (database) => dataset.open(database).then(convert)
})

/** Returns whether one of them has an open import. */
async function warnOfServers(servers: readonly { readonly wire: Wire }[]): Promise<boolean> {
  if ((await Promise.all(servers.map(({ wire }) => isEncryptedAt(wire)))).includes(true)) say(plainNote)
  return warnOfImport(await importPhasesOf(servers), 'export')
}

/** Warns of a directory, and converts the times of its open import. A server without shards converts them by itself. */
async function conversionIn(db: Database<Buffer, Buffer>): Promise<Conversion> {
  if (db.stats().encryption.isEncrypted) say(plainNote)
  return conversionFor(warnOfImport([await importPhaseIn(db)], 'export'))
}

/**
 * Warns of shards, and converts the times of all: slots take their shifted times along, also to a shard without an import.
 * REQUIRES: it runs before the snapshots are taken, because the import may end at any time.
 */
const conversionInShards = async (shards: readonly { readonly wire: Wire }[]): Promise<Conversion> =>
  conversionFor(await warnOfServers(shards))

function withDataset(flags: ExportFlags, use: (dataset: Dataset) => Promise<Done>): Promise<Done> {
  const choice = { database: flags.db, space: flags.space, range: rangeOf(flags) }
  const pin = (wire: Wire) => datasetOfServer(wire, choice, true)
  if (flags.dir !== undefined) {
    return withDirectory(flags.dir, true, async (db) => {
      const convert = await conversionIn(db)
      return use(converted(await datasetOfDirectory(db, choice), convert))
    })
  }
  return withServerOrShards(
    flags,
    async (wire) => {
      await warnOfServers([{ wire }])
      return use(await datasetOfServer(wire, choice))
    },
    async (shards) => {
      const convert = await conversionInShards(shards)
      return withDatasetOfShards(shards, choice.range, pin, (dataset) => use(converted(dataset, convert)))
    }
  )
}

async function withPages(flags: ExportFlags, use: (pages: Pages) => Promise<Done>): Promise<Done> {
  const { dir, space } = flags
  const range = rangeOf(flags)
  if (dir === undefined) {
    return await withServerOrShards(
      flags,
      async (wire) => {
        if (flags.db === undefined) refuseOtherDatabases(await filledDatabases(wire))
        await warnOfServers([{ wire }])
        return await use(await pagesOfServer(wire, range))
      },
      async (shards) => {
        if (flags.db === undefined)
          refuseOtherDatabases((await Promise.all(shards.map(({ wire }) => filledDatabases(wire)))).flat())
        const pin = async (wire: Wire): Promise<Dataset> => {
          const pages = await pagesOfServer(wire, range, true)
          return {
            databases: [],
            libraries: [],
            estimatedKeys: undefined,
            mayExpireFields: true,
            open: async () => pages
          }
        }
        const convert = await conversionInShards(shards)
        return await withDatasetOfShards(shards, range, pin, async ({ open }) =>
          use(convert(await open(flags.db ?? 0)))
        )
      }
    )
  }
  return await withDirectory(dir, true, async (db) => {
    await checkChoice(db, { space, database: flags.db }, false)
    const convert = await conversionIn(db)
    return await use(convert(await pagesOfSpace(db, await spaceOf(db, space, flags.db))))
  })
}

function formatOfName(file: string): ExportFormat {
  const format = file === '-' ? 'jsonl' : formatsByEnding[extname(file).toLowerCase()]
  if (format !== undefined) return format
  throw exit(exitCodes.usage, `${file} ends in none of .jsonl, .csv and .rdb: choose the format with --format.`)
}

interface Done extends TypeReport {
  readonly file: string
  readonly entries: number
  readonly expiring: number
  /** Number of cells that have got an apostrophe; not for RDB. */
  readonly protectedCells?: number
  /** Only with --skip-collections. */
  readonly skippedCollections?: number
  /** Only for RDB: the numbers of the databases that have entries, the number of libraries, and the size of the file. */
  readonly databases?: readonly number[]
  readonly libraries?: number
  readonly bytes?: number
  readonly seconds: number
  readonly entriesPerSecond: number
}

class Run {
  readonly counts = new Counts()
  /** The size of the chunks that were not text. */
  bytes = 0
  readonly #progress = new Progress('export')
  readonly #file: string
  readonly #skipsCollections: boolean
  #skippedCollections = 0

  constructor(file: string, flags: ExportFlags) {
    this.#file = file
    this.#skipsCollections = flags.skipCollections === true
  }

  pagesOf(source: Pages, range: KeyRange, isCounted = true): ReturnType<Pages> {
    const onSkip = () => isCounted && this.#skippedCollections++
    return this.#skipsCollections ? stringsIn(range, source, onSkip) : source(range)
  }

  /** `total` is the expected number of entries. */
  async write(chunks: Chunks, total: number | undefined): Promise<void> {
    try {
      await writeExport(this.#file, this.#shown(chunks, total))
    } finally {
      this.#progress.end()
    }
  }

  done(details: Pick<Done, 'protectedCells' | 'databases' | 'libraries' | 'bytes'>): Done {
    const { entries, expiring, types } = this.counts
    const { elapsedMs } = this.#progress
    const skipped = this.#skipsCollections ? { skippedCollections: this.#skippedCollections } : {}
    const speed = { seconds: Math.round(elapsedMs) / 1000, entriesPerSecond: perSecond(entries, elapsedMs) }
    return { file: this.#file, entries, ...types.json, expiring, ...details, ...skipped, ...speed }
  }

  async *#shown(chunks: Chunks, total: number | undefined): Chunks {
    for await (const chunk of chunks) {
      yield chunk
      const { entries, types } = this.counts
      if (typeof chunk !== 'string') this.bytes += chunk.length
      const size = this.bytes > 0 && { bytes: this.bytes }
      this.#progress.update({ done: entries, total, count: entries, elements: types.elements, ...size })
    }
  }
}

async function exportText(file: string, format: TextFormat, flags: ExportFlags, source: Pages): Promise<Done> {
  const run = new Run(file, flags)
  const range = rangeOf(flags)
  const writer = await formatOf(format, () => run.pagesOf(source, range, false), flags.raw === true || file === '-')
  await run.write(linesOf(run.pagesOf(source, range), writer, run.counts), flags.limit)
  return run.done({ protectedCells: writer.protectedCells })
}

async function exportRdb(file: string, flags: ExportFlags, dataset: Dataset): Promise<Done> {
  const { firstExpiringHash, rdbOf } = await import('../migration/export/rdb.ts')
  const run = new Run(file, flags)
  const range = rangeOf(flags)
  async function* pages() {
    let { limit } = range
    for (const database of dataset.databases) {
      for await (const page of run.pagesOf(await dataset.open(database), { ...range, limit })) {
        limit -= page.length
        yield { database, page }
      }
    }
  }
  // The version precedes the entries, so it takes a pass over them to find a field that expires.
  const expiring = dataset.mayExpireFields && !flags.skipCollections ? await firstExpiringHash(pages()) : undefined
  const version: RdbContent['version'] = expiring === undefined ? 'redis70' : versionForExpiry(expiring, flags)
  const { libraries, estimatedKeys } = dataset
  const content = { libraries, version, hasNewFraming: (flags.for ?? loaders[0]) !== loaders[0], pages: pages() }
  const notes: RdbNotes = { databases: [] }
  await run.write(rdbOf(content, run.counts, notes), flags.limit ?? estimatedKeys)
  if (notes.boundKey !== undefined && flags.for === undefined) {
    say(
      `The stream ${printable(notes.boundKey)} has a value of a size that Redis 8.8 and Valkey 9.1 store differently ` +
        'than earlier versions, so they would fail on this file. For them, export with --for redis-8.8 or --for valkey-9.1.'
    )
  }
  return run.done({ databases: notes.databases, libraries: libraries.length, bytes: run.bytes })
}

function versionForExpiry(key: Buffer, { for: loader }: ExportFlags): RdbContent['version'] {
  const fact = `The hash ${printable(key)} has fields that expire`
  if (loader === 'redis-7.0')
    throw exit(
      exitCodes.failed,
      `${fact}, which Redis 7.0 cannot load. Remove their expiry with HPERSIST, or leave out --for.`
    )
  if (loader === undefined)
    say(`${fact}, so the file needs Redis 7.4 or later. For Valkey, export with --for valkey-9.1.`)
  return loader === 'valkey-9.1' ? 'valkey9' : 'redis74'
}
