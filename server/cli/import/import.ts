// `varve import <file>`: streams the entries of a file to a server or into a data directory, shows its progress, and
// reports at the end what it assumed and skipped.
import { ReadStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { Command, Option } from 'commander'
import { addClientFlags, type ClientFlags, withClient } from '../support/address.ts'
import { databaseOption, selectDatabase } from '../support/databases.ts'
import { spaceNeedsDirectory, spaceOf, withDirectory } from '../support/directory.ts'
import { codeOf, type Exit, exit, exitCodes, isExit, messageOf } from '../support/exit.ts'
import { examples, print, printJson, say } from '../support/output.ts'
import { Progress, perSecond } from '../support/progress.ts'
import { bad, type Mapping, timeUnits } from './entry.ts'
import { Preview } from './preview.ts'
import { type Item, isCommand, type ReadOptions, readItems } from './read.ts'
import { Report } from './report.ts'
import { type ImportFormat, importFormats, type Source, sourceOf } from './source.ts'
import { type Failure, ServerTarget, SpaceTarget, type Target } from './targets.ts'

interface ImportFlags extends ClientFlags, Pick<Mapping, 'value' | 'ttlUnit' | 'timeUnit'> {
  readonly format?: ImportFormat
  readonly encoding?: string
  readonly separator?: string
  readonly keyColumn?: string
  readonly prefix?: string
  readonly dryRun?: boolean
  readonly dir?: string
  readonly space?: string
  readonly db?: number
}

interface Summary {
  readonly file: string
  readonly entries: number
  readonly seconds: number
  readonly entriesPerSecond: number
}

export function importCommand(): Command {
  const command = addClientFlags(new Command('import'))
  const key = command.options.find(({ long }) => long === '--key')
  if (key !== undefined) {
    key.flags = '--key <column>'
    key.description = 'column or field with the keys (default: key); with --cert, the private key of the certificate'
  }
  for (const option of importOptions()) command.addOption(option)
  return command
    .description('write the entries of a file to a server')
    .argument('<file>', 'CSV, JSON lines, JSON, YAML or Redis commands; - is stdin')
    .addHelpText(
      'after',
      examples(
        'varve import cities.jsonl',
        'varve import users.csv --port 9001 --json',
        'varve import people.csv --key id --value name --prefix user: --dry-run',
        'varve import commands.redis',
        'zcat cities.jsonl.gz | varve import - --format jsonl'
      )
    )
    .action(run)
}

const importOptions = (): Option[] => [
  new Option('--format <format>', 'format of the file (default: taken from the ending of its name)').choices([
    ...importFormats
  ]),
  new Option('--value <column>', 'column or field with the values (default: value, else all columns as JSON)'),
  new Option('--key-column <column>', 'the same as --key, for use beside --cert'),
  new Option('--prefix <text>', 'put this text before every key'),
  new Option('--dry-run', 'write nothing: check the whole file, and print the first entries as they would be stored'),
  new Option('--encoding <name>', 'encoding of the text, such as windows-1251 (default: recognised)'),
  new Option(
    '--separator <character>',
    'separator of the cells in CSV; "tab" is a tab (default: recognised)'
  ).argParser(parseSeparator),
  new Option('--ttl-unit <unit>', 'unit of a column or field called ttl').choices(['seconds', 'milliseconds']),
  new Option(
    '--time-unit <unit>',
    'unit of the times since 1970 in expiresAt, expires or expiry (default: recognised)'
  ).choices(timeUnits),
  new Option('--dir <dir>', 'write into this data directory, which no process may have open, instead of to a server'),
  new Option('--space <name>', 'with --dir: write into this space'),
  databaseOption()
]

function parseSeparator(text: string): string {
  const character = text === 'tab' || text === '\\t' ? '\t' : text
  if (character.length === 1 && !/["\r\n]/.test(character)) return character
  throw exit(exitCodes.usage, '--separator must be one character, or "tab".')
}

async function run(file: string, flags: ImportFlags): Promise<void> {
  if (flags.space !== undefined && flags.dir === undefined) {
    throw exit(exitCodes.usage, spaceNeedsDirectory)
  }
  const source = sourceOf(file, flags.format)
  const report = new Report()
  // --key has been the private key of a client certificate before it was a column.
  const key = flags.keyColumn ?? (flags.cert === undefined ? flags.key : undefined)
  const reading = { ...flags, key, file: source.name, report, nowMs: Date.now() }
  if (flags.dryRun) {
    const preview = new Preview()
    const summary = await load(source, preview, reading)
    if (flags.json) printJson({ file: summary.file, entries: summary.entries, first: preview.first, ...report.json })
    else {
      for (const line of preview.lines) print(line)
      for (const sentence of report.sentences) say(sentence)
      say(`${summary.entries} ${nounOf(source)} would be written.`)
    }
    return
  }
  const summary = await write(source, flags, reading)
  if (flags.json) printJson({ ...summary, ...report.json })
  else {
    print(`${summary.entries} ${nounOf(source)} in ${summary.seconds} s, ${summary.entriesPerSecond} a second`)
    for (const sentence of report.sentences) say(sentence)
  }
}

const nounOf = ({ format }: Source): string => (format === 'redis' ? 'commands' : 'entries')

async function write(source: Source, flags: ImportFlags, reading: ReadOptions): Promise<Summary> {
  const { dir, space } = flags
  if (dir === undefined) {
    return await withClient(flags, async (wire) => {
      await selectDatabase(wire, flags.db)
      return await load(source, new ServerTarget(wire), reading)
    })
  }
  if (source.format === 'redis') throw exit(exitCodes.usage, 'Redis commands are sent to a server: leave out --dir.')
  return await withDirectory(dir, false, async (db) =>
    load(source, new SpaceTarget(await spaceOf(db, space, flags.db)), reading)
  )
}

async function load(source: Source, target: Target, reading: ReadOptions): Promise<Summary> {
  const progress = new Progress('import')
  const showsProgress = !(target instanceof Preview) || process.stderr.isTTY
  const input = source.open()
  // The file is read ahead of the requests, so 100 % is shown only after the last entry is stored.
  const step = () => ({
    done: Math.min(bytesOf(input), (source.bytes ?? 1) - 1),
    total: source.bytes,
    count: target.stored
  })
  let expired = 0
  let fault: unknown
  try {
    for await (const items of readItems(source.format, input, reading)) {
      for (const item of items) {
        await target.room()
        if (target.failure !== undefined) break
        if (isExpired(item, reading)) {
          expired++
          reading.report.skip('entries that had expired', item.line)
        }
        target.send(item)
        if (showsProgress) progress.update(step())
      }
      if (target.failure !== undefined) break
    }
  } catch (error) {
    fault = error
  }
  await target.settled()
  input.destroy()
  const isWhole = target.failure === undefined && fault === undefined
  if (showsProgress) progress.update(isWhole ? { ...step(), done: source.bytes ?? 0 } : step())
  progress.end()
  // If the server refused an entry and the file has an error too, the refusal is reported: its line comes first.
  if (target.failure !== undefined) throw refusal(target.failure, source.name, target.stored)
  if (fault !== undefined) throw isExit(fault) ? withStored(fault, target) : fault
  const seconds = Math.round(progress.elapsedMs) / 1000
  const entries = target.stored - expired
  return { file: source.name, entries, seconds, entriesPerSecond: perSecond(entries, progress.elapsedMs) }
}

/** Expired entries are written all the same, because they replace an older entry of their key. */
const isExpired = (item: Item, { nowMs }: ReadOptions): boolean =>
  !isCommand(item) && item.expiresAt !== undefined && item.expiresAt <= nowMs

function refusal({ line, error }: Failure, file: string, stored: number): unknown {
  if (codeOf(error) !== 'ERR_REPLY') return error
  return storedBefore(bad(file, line, `the server answered: ${messageOf(error)}`), stored)
}

const withStored = (fault: Exit, target: Target): Exit =>
  target instanceof Preview ? fault : storedBefore(fault, target.stored)

const storedBefore = (fault: Exit, stored: number): Exit =>
  exit(fault.exitCode, `${fault.message} ${stored} entries are stored.`)

const bytesOf = (input: Readable): number => (input instanceof ReadStream ? input.bytesRead : 0)
