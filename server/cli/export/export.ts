// `varve export <file>`: writes the entries of a server to a file that `varve import` reads, as JSON lines or CSV.
import { createWriteStream } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { extname } from 'node:path'
import type { Writable } from 'node:stream'
import { Command, Option } from 'commander'
import type { ClientFlags } from '../support/address.ts'
import { addClientFlags, withClient } from '../support/address.ts'
import { TypeCounts, type TypeReport, typeSentences } from '../support/collections.ts'
import { plural } from '../support/copying.ts'
import { filledDatabases } from '../support/databases.ts'
import { filledDatabasesIn, spaceNeedsDirectory, spaceOf, withDirectory } from '../support/directory.ts'
import { codeOf, exit, exitCodes, messageOf } from '../support/exit.ts'
import { examples, printJson, say, wrote } from '../support/output.ts'
import { Progress, perSecond } from '../support/progress.ts'
import { type PageEntry, printable, type RangeFlags, rangeOf, rangeOptions, stringsIn } from '../support/range.ts'
import { type ExportFormat, exportFormats, type Format, formatOf } from './format.ts'
import { type Pages, pagesOfServer, pagesOfSpace } from './sources.ts'

interface ExportFlags extends ClientFlags, RangeFlags {
  readonly format?: ExportFormat
  readonly dir?: string
  readonly space?: string
  readonly raw?: boolean
  readonly skipCollections?: boolean
}

export function exportCommand(): Command {
  const command = addClientFlags(new Command('export'))
    .description(
      'write the entries of a server, as they are at one moment, to a file or to stdout; "varve import" reads it'
    )
    .argument('<file>', 'output file, replaced only after the export succeeded; - is stdout')
    .addOption(
      new Option('--format <format>', 'format of the file (default: taken from the ending of its name)').choices([
        ...exportFormats
      ])
    )
    .option('--dir <dir>', 'read this data directory, which no process may have open, instead of a server')
    .option('--space <name>', 'with --dir: read this space')
    .option('--raw', 'in a CSV file, put no apostrophe before cells that a spreadsheet would compute, such as =1+2')
    .option('--skip-collections', 'leave out hashes, lists, sets, sorted sets and streams, which CSV cannot hold')
    .addHelpText(
      'after',
      examples(
        'varve export all.jsonl',
        'varve export users.csv --prefix user:',
        'varve export - --format jsonl | gzip > all.jsonl.gz'
      )
    )
  for (const option of rangeOptions()) command.addOption(option)
  return command.action(async (file: string, flags: ExportFlags) => {
    const format = flags.format ?? formatOfName(file)
    const done = await withPages(flags, (pages) => exportTo(file, format, flags, pages))
    if (flags.json && file !== '-') printJson(done)
    else {
      say(`${done.entries} entries in ${done.seconds} s, ${done.entriesPerSecond} a second`)
      for (const sentence of typeSentences(done)) say(sentence)
      if (done.skippedCollections) say(`Skipped ${plural(done.skippedCollections, 'collection')}.`)
    }
    if (!flags.json && done.protectedCells > 0) {
      say(
        `Protected ${plural(done.protectedCells, 'cell')} with an apostrophe, so that a spreadsheet computes nothing. ` +
          '"varve import" removes it, and --raw leaves it out.'
      )
    }
  })
}

async function withPages(flags: ExportFlags, use: (pages: Pages) => Promise<Done>): Promise<Done> {
  const { dir, space } = flags
  const range = rangeOf(flags)
  if (dir === undefined) {
    if (space !== undefined) throw exit(exitCodes.usage, spaceNeedsDirectory)
    return await withClient(flags, async (wire) => {
      if (flags.db === undefined) nameOthers(await filledDatabases(wire))
      return await use(await pagesOfServer(wire, range))
    })
  }
  return await withDirectory(dir, true, async (db) => {
    if (flags.db === undefined && space === undefined) nameOthers(await filledDatabasesIn(db))
    return await use(await pagesOfSpace(db, await spaceOf(db, space, flags.db)))
  })
}

function nameOthers(filled: readonly number[]): void {
  const others = filled.filter((database) => database !== 0).join(', ')
  if (others !== '') say(`Only database 0 is exported. These have entries, too: ${others}. Export each with --db.`)
}

function formatOfName(file: string): ExportFormat {
  const end = extname(file).toLowerCase()
  if (end === '.csv') return 'csv'
  if (end === '.jsonl' || end === '.ndjson' || file === '-') return 'jsonl'
  throw exit(exitCodes.usage, `${file} ends in neither .jsonl nor .csv: choose the format with --format.`)
}

interface Done extends TypeReport {
  readonly file: string
  readonly entries: number
  /** Number of entries that have an expiry. */
  readonly expiring: number
  /** Number of cells that have got an apostrophe. */
  readonly protectedCells: number
  /** Only with --skip-collections. */
  readonly skippedCollections?: number
  readonly seconds: number
  readonly entriesPerSecond: number
}

async function exportTo(file: string, format: ExportFormat, flags: ExportFlags, source: Pages): Promise<Done> {
  let skippedCollections = 0
  const pages = () => {
    skippedCollections = 0
    return flags.skipCollections
      ? stringsIn(rangeOf(flags), source, () => skippedCollections++)
      : source(rangeOf(flags))
  }
  const draft = `${file}.${process.pid}.part`
  // Exports may hold secrets, so other users of the machine cannot read them.
  const output: Writable = file === '-' ? process.stdout : createWriteStream(draft, { flags: 'wx', mode: 0o600 })
  let failure: unknown
  if (file !== '-') output.once('error', (error) => (failure = error))
  const progress = new Progress('export')
  const counts: Counts = { entries: 0, expiring: 0, types: new TypeCounts() }
  let protectedCells = 0
  try {
    const writer = await formatOf(format, pages, flags.raw === true || file === '-')
    output.write(writer.header)
    for await (const text of textsOf(pages(), writer, counts)) {
      output.write(text)
      protectedCells = writer.protectedCells
      await wrote(output)
      if (failure !== undefined) throw failure
      const { entries, types } = counts
      progress.update({ done: entries, total: flags.limit, count: entries, elements: types.elements })
    }
    if (file !== '-') {
      await new Promise<void>((resolve, reject) => {
        output.once('error', reject)
        output.end(resolve)
      })
      await rename(draft, file)
    }
  } catch (error) {
    if (file !== '-') {
      output.destroy()
      await rm(draft, { force: true })
    }
    throw failure === undefined || error !== failure ? error : unwritable(file, error)
  } finally {
    progress.end()
  }
  const seconds = Math.round(progress.elapsedMs) / 1000
  const { entries, expiring, types } = counts
  const entriesPerSecond = perSecond(entries, progress.elapsedMs)
  const skipped = flags.skipCollections ? { skippedCollections } : {}
  return { file, entries, ...types.json, expiring, protectedCells, ...skipped, seconds, entriesPerSecond }
}

interface Counts {
  entries: number
  expiring: number
  readonly types: TypeCounts
}

const textLengthMax = 2 ** 16

/** Yields the lines of each page together, and those of large collections in between. */
async function* textsOf(
  pages: AsyncIterable<readonly PageEntry[]>,
  format: Format,
  counts: Counts
): AsyncGenerator<string> {
  for await (const page of pages) {
    let text = ''
    for (const entry of page) {
      const { key, collection, expiresAt } = entry
      if (collection === undefined) text += format.lineOf(entry)
      else {
        const { type, elementCount: size } = collection
        let offset = 0
        for await (const elements of collection.portions()) {
          if (elements.length > 0) text += format.lineOfPart(entry, { type, size, offset, elements })
          offset += elements.length
          counts.types.elements += elements.length
          if (text.length < textLengthMax) continue
          yield text
          text = ''
        }
        if (offset !== size) throw damaged(key, size, offset)
      }
      counts.entries++
      counts.types.add(collection?.type ?? 'string')
      if (expiresAt !== undefined) counts.expiring++
    }
    yield text
  }
}

const damaged = (key: Buffer, size: number, found: number): Error =>
  exit(exitCodes.damaged, `${printable(key)} should have ${size} elements, but has ${found}. Run "varve verify".`)

const unwritable = (file: string, error: unknown): Error =>
  exit(
    exitCodes.failed,
    `${file} cannot be written: ${codeOf(error) === 'ENOENT' ? 'there is no such directory' : messageOf(error)}.`
  )
