// `varve import <file>`: streams the entries of a file or another store to a server or into a data directory, shows
// its progress, and reports at the end what it assumed and skipped.
import { Command, Option } from 'commander'
import type { Space } from '../../lib/index.ts'
import { refuseShard } from '../cluster/shards/copies/directory.ts'
import { CoveredStrings, type ListIndexes } from '../migration/import/covered-strings.ts'
import { type FileEntry, isFirstPart, isLastPart, type Mapping, shown, timeUnits } from '../migration/import/entry.ts'
import type { Input } from '../migration/import/input.ts'
import { Preview } from '../migration/import/preview.ts'
import { type ImportFormat, importFormats, isEntry } from '../migration/import/read.ts'
import type { FollowFlags } from '../migration/import/redis/follow/import.ts'
import { type Method, methods, type SourceFlags } from '../migration/import/redis/live/source.ts'
import { Report } from '../migration/import/report.ts'
import { type FileOptions, mayBeStore, openFile } from '../migration/import/source.ts'
import type { StoreOptions } from '../migration/import/stores/input.ts'
import { ServerTarget } from '../migration/import/targets/server.ts'
import { ShardsTarget } from '../migration/import/targets/shards.ts'
import type { Failure, Target } from '../migration/import/targets/target.ts'
import { addClientFlags, type ClientFlags, targetOf } from '../tooling/connection/address.ts'
import { TypeCounts, type TypeReport, typeSentences } from '../tooling/connection/collections.ts'
import { withServerOrShards } from '../tooling/connection/shards.ts'
import type { Target as Server } from '../tooling/connection/wire.ts'
import { refuseOtherStore, spaceNeedsDirectory, spaceOf, withDirectory } from '../tooling/local/directory.ts'
import { codeOf, type Exit, exit, exitCodes, isExit, messageOf } from '../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../tooling/terminal/output.ts'
import { isServerUrl } from '../tooling/terminal/paths.ts'
import { Progress, perSecond } from '../tooling/terminal/progress.ts'
import { refuseOptions, sourceOptions } from './source-options.ts'

interface ImportFlags extends ClientFlags, SourceFlags, FollowFlags, Pick<Mapping, 'value' | 'ttlUnit' | 'timeUnit'> {
  readonly format?: ImportFormat
  readonly from?: StoreOptions['from']
  readonly compressed?: boolean
  readonly encoding?: string
  readonly separator?: string
  readonly keyColumn?: string
  readonly prefix?: string
  readonly dryRun?: boolean
  readonly skipUnsupported?: boolean
  readonly sourceDb?: number
  readonly method?: Method
  readonly allowPartial?: boolean
  readonly users?: boolean
  readonly dir?: string
  readonly space?: string
}

interface Summary extends TypeReport {
  readonly file: string
  readonly method?: string | undefined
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
  for (const option of [...importOptions(), ...serverOptions()]) command.addOption(option)
  return command
    .description('write the entries of a file, of a running Redis, or of a database of LevelDB or lmdb, to a server')
    .argument(
      '<file|url>',
      'CSV, JSON lines, JSON, YAML, Redis commands, an RDB file, an append-only file or a directory of Redis; ' +
        '- is stdin; with --from, the path of the database; ' +
        'or redis[s]://[user@]host[:port][/database], with the password in VARVE_SOURCE_PASSWORD'
    )
    .addHelpText(
      'after',
      examples(
        'varve import cities.jsonl',
        'varve import users.csv --port 9001 --json',
        'varve import people.csv --key id --value name --prefix user: --dry-run',
        'varve import commands.redis',
        'varve import dump.rdb --dir ./data',
        'varve import redis://cache.internal:6379 --port 9001',
        'varve import redis://cache.internal:6379 --port 9001 --follow',
        'varve import redis://cache.internal:6379 --port 9001 --user root --users',
        'varve import --from level ./old --dir ./data',
        'zcat cities.jsonl.gz | varve import - --format jsonl'
      )
    )
    .action(run)
}

const importOptions = (): Option[] => [
  new Option('--format <format>', 'format of the file (default: taken from the ending of its name)').choices([
    ...importFormats
  ]),
  new Option('--from <store>', 'read a database of this store, with its package; level is LevelDB or RocksDB')
    .choices(['level', 'lmdb'])
    .conflicts(['format', 'value', 'keyColumn', 'encoding', 'separator', 'ttlUnit', 'timeUnit']),
  new Option('--compressed', 'with --from lmdb: the database was written with the option compression'),
  new Option('--value <column>', 'column or field with the values (default: value, else all columns as JSON)'),
  new Option('--key-column <column>', 'the same as --key, for use beside --cert'),
  new Option('--prefix <text>', 'put this text before every key'),
  new Option('--dry-run', 'write nothing: check the whole file, and print the first entries as they would be stored'),
  new Option('--encoding <name>', 'encoding of the text, such as windows-1252 or utf-16le (default: utf-8)'),
  new Option(
    '--separator <character>',
    'separator of the cells in CSV; "tab" is a tab (default: recognised)'
  ).argParser(parseSeparator),
  new Option('--ttl-unit <unit>', 'unit of a column or field called ttl').choices(['seconds', 'milliseconds']),
  new Option(
    '--time-unit <unit>',
    'unit of the times since 1970 in expiresAt, expires or expiry (default: recognised)'
  ).choices(timeUnits),
  new Option('--skip-unsupported', 'from Redis: leave out what varve cannot hold, such as the types of modules'),
  new Option('--source-db <number>', 'from Redis: import only this database (default: all)').argParser(parseSourceDb),
  new Option('--users', 'import the users of a running Redis or of an ACL file, and no keys').conflicts(
    `format from compressed value keyColumn prefix encoding separator ttlUnit timeUnit skipUnsupported sourceDb db dir
      space method allowPartial follow finish detach compare`.split(/\s+/)
  ),
  new Option('--dir <dir>', 'write into this data directory, which must be closed or shared, instead of to a server'),
  new Option('--space <name>', 'with --dir: write into this space')
]

const serverOptions = (): Option[] => [
  new Option(
    '--method <method>',
    'read a running Redis as a replica, or with SCAN and DUMP (default: as a replica if it is allowed)'
  ).choices(methods),
  new Option('--allow-partial', 'import even if a running Redis gives fewer keys than it counts'),
  ...followOptions(),
  ...sourceOptions()
]

/** The commands of the source may use any of its keys, so a following import has to keep all, under their names. */
const notWithFollow = `format from compressed value keyColumn prefix dryRun encoding separator ttlUnit timeUnit
  skipUnsupported sourceDb db space method allowPartial singleNode`.split(/\s+/)

const followOptions = (): Option[] => [
  new Option(
    '--follow',
    'copy a running Redis into an empty target, and go on applying its writes; resumes by itself'
  ).conflicts(notWithFollow),
  new Option('--finish', 'end an import with --follow when it has caught up and both sides are equal').conflicts(
    notWithFollow
  ),
  new Option('--detach', 'end an import with --follow at once, without the source').conflicts([
    ...notWithFollow,
    'follow',
    'finish'
  ]),
  new Option('--start-over', 'with --follow: erase the data of an open import, and copy this source in its place'),
  new Option('--compare <keys>', 'with --follow or --finish: which keys to compare (default: sample)').choices([
    'sample',
    'full',
    'none'
  ])
]

function parseSeparator(text: string): string {
  const character = text === 'tab' || text === '\\t' ? '\t' : text
  if (character.length === 1 && !/["\r\n]/.test(character)) return character
  throw exit(exitCodes.usage, '--separator must be one character, or "tab".')
}

function parseSourceDb(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw exit(exitCodes.usage, '--source-db must be the number of a database.')
}

async function run(file: string, flags: ImportFlags): Promise<void> {
  if (flags.users) return (await import('../migration/import/redis/users.ts')).importUsers(file, flags)
  if (flags.compare !== undefined && !flags.follow && !flags.finish)
    throw exit(exitCodes.usage, '--compare needs --follow or --finish.')
  if (flags.startOver && !flags.follow) throw exit(exitCodes.usage, '--start-over needs --follow.')
  if (isServerUrl(file) && (flags.follow || flags.finish || flags.detach))
    return (await import('../migration/import/redis/follow/import.ts')).follow(file, flags)
  if (flags.space !== undefined && flags.dir === undefined) {
    throw exit(exitCodes.usage, spaceNeedsDirectory)
  }
  if (flags.compressed && flags.from !== 'lmdb') throw exit(exitCodes.usage, '--compressed needs --from lmdb.')
  // --key has been the private key of a client certificate before it was a column.
  const key = flags.keyColumn ?? (flags.cert === undefined ? flags.key : undefined)
  const reading = { ...flags, key, report: new Report(), nowMs: Date.now() }
  // The target is asked before a download too, and its password is prompted for only once.
  const target = isServerUrl(file) && !flags.dryRun && flags.dir === undefined ? await targetOf(flags) : undefined
  const login = target?.password === undefined ? {} : { password: target.password }
  const input = await openInput(file, flags, reading, target)
  try {
    await (flags.dryRun ? check : write)(input, { ...flags, ...login }, reading)
  } finally {
    await input.close()
  }
}

type Reading = FileOptions

async function openInput(file: string, flags: ImportFlags, reading: Reading, target?: Server): Promise<Input> {
  const { from, compressed, dir } = flags
  if (isServerUrl(file)) {
    if ((from ?? flags.format ?? reading.key ?? flags.value) !== undefined) {
      throw exit(
        exitCodes.usage,
        'A server has no format and no columns: leave out --from, --format, --key and --value.'
      )
    }
    return (await import('../migration/import/redis/live/input.ts')).openServer(file, reading, target)
  }
  refuseOptions(serverOptions(), flags)
  if (from === undefined) {
    if (mayBeStore(file)) await refuseOtherStore(file)
    return openFile(file, flags.format, reading)
  }
  if (reading.key !== undefined) throw exit(exitCodes.usage, 'A database has no columns: leave out --key.')
  const { openStore } = await import('../migration/import/stores/input.ts')
  return openStore(file, { ...reading, from, compressed, hasSpaces: dir !== undefined })
}

async function check(input: Input, { json }: ImportFlags, reading: Reading): Promise<void> {
  const { report } = reading
  const preview = new Preview()
  const summary = await load(input, preview, reading)
  const { file, method, entries, types, elements } = summary
  if (json) return printJson({ file, method, entries, types, elements, first: preview.first, ...report.json })
  for (const line of preview.lines) print(line)
  for (const sentence of [...report.sentences, ...typeSentences(summary)]) say(sentence)
  say(`${summary.entries} ${input.noun} would be written.`)
}

async function write(input: Input, flags: ImportFlags, reading: Reading): Promise<void> {
  const { report } = reading
  const summary = await withTarget(input, flags, (target, listIndexes) =>
    load(input, target, reading, new CoveredStrings(listIndexes, report, input.placeOf === undefined))
  )
  if (flags.json) return printJson({ ...summary, ...report.json })
  print(`${summary.entries} ${input.noun} in ${summary.seconds} s, ${summary.entriesPerSecond} a second`)
  for (const sentence of [...typeSentences(summary), ...report.sentences]) say(sentence)
}

async function withTarget(
  input: Input,
  flags: ImportFlags,
  use: (target: Target, listIndexes: ListIndexes) => Promise<Summary>
): Promise<Summary> {
  const { dir, space } = flags
  if (dir === undefined) {
    const { password } = await targetOf(flags)
    const login = { ...flags, ...(password !== undefined && { password }) }
    const listIndexes: ListIndexes = async ({ db = flags.db ?? 0 }) =>
      (await import('./indexes/server.ts')).withServerHost({ ...login, db }, (host) => host.list())
    return await withServerOrShards(
      login,
      (wire) => use(new ServerTarget(wire, flags.db), listIndexes),
      (shards) => use(new ShardsTarget(shards), listIndexes)
    )
  }
  if (input.noun === 'commands') throw exit(exitCodes.usage, 'Redis commands are sent to a server: leave out --dir.')
  const { DirectoryTarget } = await import('../migration/import/targets/directory.ts')
  return await withDirectory(dir, false, async (db) => {
    await refuseShard(db)
    return use(new DirectoryTarget(db, { space, db: flags.db }), async (place) => {
      const { hostOf } = await import('./indexes/directory.ts')
      const name = place.db === undefined ? (place.space ?? space) : undefined
      return hostOf((await spaceOf(db, name, place.db ?? flags.db)) as Space<Buffer, Buffer>).list()
    })
  })
}

async function load(input: Input, target: Target, reading: Reading, covered?: CoveredStrings): Promise<Summary> {
  const { name, method, total } = input
  const progress = new Progress('import')
  const showsProgress = !(target instanceof Preview) || process.stderr.isTTY
  const types = new TypeCounts()
  // The input is read ahead of the requests, so 100 % is shown only after the last entry is stored.
  const step = () => ({
    done: Math.min(input.done(), (total ?? 1) - 1),
    total,
    count: target.stored,
    elements: types.elements
  })
  let expired = 0
  let sent = 0
  let fault: unknown
  try {
    for await (const items of input.items()) {
      for (const item of items) {
        const listing = covered?.note(item)
        if (listing !== undefined) await listing
        const waiting = target.room()
        if (waiting !== undefined) await waiting
        if (target.failure !== undefined) break
        if (isEntry(item) && !counted(item, types, input, reading)) expired++
        target.send(item)
        if (showsProgress && (waiting !== undefined || ++sent % 64 === 0)) progress.update(step())
      }
      if (target.failure !== undefined) break
    }
  } catch (error) {
    fault = error
  }
  await target.drain()
  const isWhole = target.failure === undefined && fault === undefined
  if (showsProgress) progress.update(isWhole ? { ...step(), done: total ?? 0 } : step())
  progress.end()
  // If the server refused an entry and the file has an error too, the refusal is reported: its line comes first.
  if (target.failure !== undefined) throw refusal(target.failure, input, target.stored)
  if (fault !== undefined) throw isExit(fault) ? withStored(fault, target) : fault
  const seconds = Math.round(progress.elapsedMs) / 1000
  const entries = target.stored - expired
  return {
    file: name,
    method,
    entries,
    ...types.json,
    seconds,
    entriesPerSecond: perSecond(entries, progress.elapsedMs)
  }
}

/**
 * Returns false at the end of an entry that has expired. That is written all the same, because it replaces an older entry
 * of its key.
 */
function counted(entry: FileEntry, types: TypeCounts, input: Input, { nowMs, report }: Reading): boolean {
  let isExpired = entry.expiresAt !== undefined && entry.expiresAt <= nowMs
  const { part } = entry
  const place = () => (input.placeOf === undefined ? entry.line : shown(entry.key))
  let live = part?.elements.length ?? 0
  for (const field of part?.type === 'hash' && !isExpired ? part.elements : []) {
    if (!('expiresAt' in field) || field.expiresAt > nowMs) continue
    live--
    report.skip('hash fields that had expired', place())
  }
  if (!isExpired) types.addElements(live, isFirstPart(entry))
  if (!isLastPart(entry)) return true
  isExpired ||= part?.type === 'hash' && types.elementsOfKey === 0
  if (isExpired) report.skip('entries that had expired', place())
  else types.add(entry.part?.type ?? 'string')
  return !isExpired
}

function refusal({ item, error }: Failure, input: Input, stored: number): unknown {
  const place = input.placeOf?.(item) ?? `${input.name}:${item.line}`
  const bad = (what: string): Exit => storedBefore(exit(exitCodes.failed, `${place}: ${what}.`), stored)
  if (codeOf(error) === 'VARVE_DUPLICATE_KEY' || codeOf(error) === 'VARVE_INVALID_ARGUMENT') {
    const first = input.placeOf === undefined ? 'line' : 'key'
    return bad(`the entries from this ${first} on are refused. ${messageOf(error).replace(/\.$/, '')}`)
  }
  if (codeOf(error) === 'ERR_ELEMENT') return bad(messageOf(error))
  return codeOf(error) === 'ERR_REPLY' ? bad(`the server answered: ${messageOf(error).replace(/\.$/, '')}`) : error
}

const withStored = (fault: Exit, target: Target): Exit =>
  target instanceof Preview ? fault : storedBefore(fault, target.stored)

const storedBefore = (fault: Exit, stored: number): Exit =>
  exit(fault.exitCode, `${fault.message} ${stored} entries are stored.`)
