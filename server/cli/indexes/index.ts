// `varve index list|create|drop|verify`: manages the secondary indexes of a server or a data directory.
import { Command, Option } from 'commander'
import {
  declarationOf,
  type FieldDeclaration,
  type IndexStatus,
  type VectorOptions
} from '../../../lib/internal/client.ts'
import { printable } from '../../base/protocol/printable.ts'
import { indexKeyText, parseIndexKey } from '../../base/protocol/queries.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { alignedRows, examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { addHostFlags, type HostFlags, withHost } from './flags.ts'

interface CreateFlags extends HostFlags {
  readonly unique?: boolean
  readonly hashes?: boolean
  readonly nulls?: boolean
  readonly jsonHashes?: boolean
  readonly numeric?: true | string[]
  readonly vector?: number
  readonly metric?: VectorOptions['metric']
  readonly indexVersion?: string
  readonly wait: boolean
}

export const indexCommand = (): Command =>
  new Command('index')
    .description('manage the secondary indexes of a server or a data directory')
    .addHelpText('after', examples('varve index create born', 'varve index list'))
    .addCommand(listSubcommand())
    .addCommand(createSubcommand())
    .addCommand(verifySubcommand())
    .addCommand(dropSubcommand())

const listSubcommand = (): Command =>
  addHostFlags(new Command('list'))
    .description('print the indexes with their state, also those of FT.CREATE and those by function')
    .addHelpText('after', examples('varve index list', 'varve index list --dir ./data --json'))
    .action(async (flags: HostFlags) => {
      const statuses = await withHost(flags, 'read', (host) => host.list())
      if (flags.json) printJson(statuses.map((one) => ({ ...one, declaration: JSON.parse(one.declaration ?? 'null') })))
      else if (statuses.length === 0) say('There are no indexes. "varve index create" declares one.')
      else {
        const rows = statuses.map((one) => [one.name, stateText(one), declarationText(one)].map(oneLine))
        print(alignedRows([['NAME', 'STATE', 'ON'], ...rows]).join('\n'))
        for (const { error } of statuses) if (error !== null) say(error)
      }
    })

const oneLine = (text: string): string => printable(Buffer.from(text))

const stateText = ({ state, done, total }: IndexStatus): string =>
  state === 'building' && total > 0 ? `building ${Math.floor((100 * done) / total)} %` : state

function declarationText({ kind, declaration }: IndexStatus): string {
  if (kind !== 'field') return kind === 'schema' ? '(a schema of FT.CREATE)' : '(a function)'
  const { fields, unique, nulls, hashes, numeric, vector } = JSON.parse(String(declaration)) as FieldDeclaration
  const options = [
    unique && 'unique',
    nulls && 'nulls',
    hashes && (hashes === 'json' ? 'hashes with JSON' : 'hashes'),
    numeric && `numeric ${numeric.join(' ')}`,
    vector && `vector of ${vector.dimensions}, ${vector.metric}`
  ].filter(Boolean)
  return [fields].flat().join(', ') + (options.length === 0 ? '' : ` (${options.join('; ')})`)
}

const createSubcommand = (): Command =>
  addHostFlags(new Command('create'))
    .description('declare an index on fields of JSON values, and wait for its build; it replaces another of this name')
    .argument('<name>')
    .argument('[fields...]', 'a path such as address.city, or one for each column (default: the name)')
    .option('--unique', 'refuse a write that gives two entries the same index key')
    .option('--nulls', 'also store the entries whose field is null or absent, so that queries need no scan for them')
    .option('--hashes', 'also cover hashes, whose values are text')
    .addOption(new Option('--json-hashes', 'also cover hashes, whose values are JSON').conflicts('hashes'))
    .addOption(new Option('--numeric [fields...]', 'in hashes, read these fields as numbers (default: all)'))
    .option('--vector <dimensions>', 'the field has a vector, for "varve query --nearest"', Number)
    .addOption(
      new Option('--metric <name>', 'distance of the vectors (default: cosine)').choices(['cosine', 'l2', 'ip'])
    )
    .option('--index-version <value>', 'a changed value builds the index again')
    .addOption(new Option('--no-wait', 'end at once; the server goes on building').conflicts('dir'))
    .addHelpText(
      'after',
      examples(
        'varve index create email --unique',
        'varve index create place address.city born',
        'varve index create price --hashes --numeric',
        'varve index create embedding --vector 3 --metric l2',
        'varve index create born --dir ./data'
      )
    )
    .action(async (name: string, fields: string[], flags: CreateFlags) => {
      const declaration = declarationIn(name, fields, flags)
      const progress = new Progress('build')
      const onProgress = (done: number, total: number): void => progress.update({ done, total, count: done })
      const create = withHost(flags, 'write', (host) =>
        host.create(name, declaration, flags.wait ? onProgress : undefined)
      )
      await create.finally(() => progress.end())
      if (flags.json) printJson({ ok: true, index: name })
      else print(`${name} is ${flags.wait ? 'ready' : 'declared'}`)
    })

function declarationIn(name: string, fields: readonly string[], flags: CreateFlags): FieldDeclaration {
  const { unique = false, hashes = false, jsonHashes = false, numeric = false, vector, metric, indexVersion } = flags
  if (metric !== undefined && vector === undefined) throw exit(exitCodes.usage, '--metric needs --vector.')
  if (numeric && !hashes && !jsonHashes) throw exit(exitCodes.usage, '--numeric needs --hashes.')
  const kind = hashes ? 'utf8' : 'json'
  try {
    const options = {
      unique,
      nulls: flags.nulls === true,
      numeric,
      hashes: hashes || jsonHashes,
      ...(vector !== undefined && { vector: { dimensions: vector, metric: metric ?? 'cosine' } }),
      ...(indexVersion !== undefined && { version: parseIndexKey(indexVersion) as string | number })
    }
    return declarationOf(name, fields.length > 1 ? fields : (fields[0] ?? name), options, { name: kind, kind })
  } catch (error) {
    throw databaseExit(error)
  }
}

const verifySubcommand = (): Command =>
  addHostFlags(new Command('verify'))
    .description('compare indexes with all entries; exit code 1 if they differ')
    .argument('[names...]', 'the indexes (default: all but those by function)')
    .addHelpText('after', examples('varve index verify', 'varve index verify born --dir ./data'))
    .action((given: string[], flags: HostFlags) =>
      withHost(flags, 'read', async (host) => {
        const all = async () => (await host.list()).flatMap(({ kind, name }) => (kind === 'function' ? [] : name))
        const names = given.length > 0 ? given : await all()
        if (names.length === 0) say('There are no indexes to verify.')
        for (const name of names) {
          const { duplicates: found = [], ...result } = await host.verify(name)
          const duplicates = found.map(({ indexKey, keys }) => ({ indexKey, keys: keys.map(printable) }))
          const { ok, entries, missing, extra, leftOut } = result
          if (!ok) process.exitCode = exitCodes.failed
          if (flags.json) printJson({ index: name, ...result, duplicates })
          else {
            print(
              `${oneLine(name)}: ${ok ? 'ok' : 'NOT OK'} (entries: ${entries}, missing: ${missing}, extra: ${extra}${leftOut === undefined ? '' : `, left out: ${leftOut}`})`
            )
            for (const { indexKey, keys } of duplicates) print(`  ${indexKeyText(indexKey)} is in ${keys.join(', ')}`)
            if (!ok && missing + extra > 0) say('Drop the index and create it again.')
          }
        }
      })
    )

const dropSubcommand = (): Command =>
  addHostFlags(new Command('drop'))
    .description('remove an index, but not its documents; exit code 1 if the index does not exist')
    .argument('<name>')
    .addHelpText('after', examples('varve index drop email'))
    .action(async (name: string, flags: HostFlags) => {
      const existed = await withHost(flags, 'write', (host) => host.drop(name))
      if (flags.json) printJson({ ok: existed, index: name })
      else if (existed) print(`${name} is removed`)
      else say(`There is no index '${name}'.`)
      if (!existed) process.exitCode = exitCodes.failed
    })
