// `varve restore <dest> <dir>`: makes a data directory from a backup, or from a moment of an archive.

import { Command, InvalidArgumentError, Option } from 'commander'
import type { Restored, RestoreOptions, TakeoverOption } from '../../lib/index.ts'
import { planRestore } from '../../lib/internal/tools.ts'
import { copyAdvice, recordAt } from '../cluster/shards/copies/directory.ts'
import type { ImportPhase } from '../core/store/import-record.ts'
import { addBucketFlags, type BucketFlags, bucketOptionsOf } from '../tooling/local/bucket.ts'
import { copying, type JsonFlag } from '../tooling/local/copying.ts'
import { importPhaseAt, warnOfImport } from '../tooling/local/open-import.ts'
import { keyFor, keysOfRestore } from '../tooling/local/storage-key.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { parseMoment } from '../tooling/terminal/moment.ts'
import { examples, plural, print, printJson, say } from '../tooling/terminal/output.ts'
import { parseCount } from './backup.ts'
import { setAt } from './copies/places.ts'
import { type RestoredShard, restoreSet, type SetFlags } from './copies/restore-set.ts'

interface RestoreFlags extends JsonFlag, BucketFlags, SetFlags, TakeoverOption {
  readonly backup?: number
  readonly dryRun?: boolean
  readonly unsharded?: boolean
  readonly sequence?: number
}

const besideArchive =
  'This copy leaves the archive to its original, because --take-over-archive was not given. Serve it without that archive.'

export const restoreCommand = (): Command =>
  addBucketFlags(new Command('restore'))
    .description('make a data directory from a backup or from a moment of an archive; every byte is checked')
    .argument('<dest|bucket>', 'backup directory, s3://bucket/prefix or file:///directory')
    .argument('<dir>', 'new data directory; it must be empty or not exist. With shards, it gets one for each')
    .option('--backup <id>', 'id of the backup (default: the newest state)', parseCount)
    .addOption(
      new Option(
        '--time <time>',
        'moment of an archive: "10 minutes ago", or "2026-01-31 14:05" with UTC, +01:00 or local'
      )
        .argParser((text) => parseMoment(text, Date.now()))
        .conflicts(['backup', 'sequence'])
    )
    .addOption(
      new Option('--sequence <n>', 'last write to take from an archive').argParser(parseSequence).conflicts('backup')
    )
    .option('--take-over-archive', 'the copy replaces its original, and takes over its archive when it is served')
    .option('--shard <name>', 'with shards: check the whole set, and restore only this shard of the new cluster')
    .option('--cluster-id <id>', 'with --shard: the id that the restore of the first shard has printed')
    .option('--accept-loss', 'with shards: restore although slots have two owners or none')
    .addOption(
      new Option('--unsharded', 'restore the copies from before or after the time with shards').conflicts([
        'shard',
        'acceptLoss'
      ])
    )
    .option('--allow-plain', 'with a key of the database: also accept copies that are not encrypted')
    .option('--dry-run', 'only check that the backup or moment exists and the keys fit, and print its minimum size')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve restore /mnt/backups ./data --take-over-archive',
        'varve restore /mnt/backups ./copy --backup 3',
        'varve restore s3://bucket/orders ./data --time "10 minutes ago" --take-over-archive'
      )
    )
    .action((dest: string, dir: string, flags: RestoreFlags) =>
      flags.dryRun ? printPlan(dest, flags) : restore(dest, dir, flags)
    )

async function restore(dest: string, dir: string, flags: RestoreFlags): Promise<void> {
  const bucket = await bucketOptionsOf(dest, flags)
  const restored = await copying('restore', async (lib, options) => {
    const access = { ...bucket, signal: options.signal }
    const set = flags.unsharded ? undefined : await setAt(dest, access)
    checkFlags(dest, flags, set !== undefined)
    if (set !== undefined) return { shards: await restoreSet(set, dir, flags, access) }
    const asked = { ...momentOf(flags), takeOverArchive: flags.takeOverArchive }
    return lib.restore(dest, dir, { ...options, ...bucket, ...(await keysOfRestore()), ...asked })
  })
  if (restored === undefined) return
  const phases: (ImportPhase | undefined)[] = []
  for (const one of 'shards' in restored ? restored.shards : [{ dir }]) phases.push(await importPhaseAt(one.dir))
  warnOfImport(phases, 'copy')
  if (flags.json) return printJson(restored)
  if ('shards' in restored) return printShards(restored.shards, flags)
  print(`${dir}: ${summaryOf(restored)}`)
  const record = await recordAt(dir, await keyFor(dir))
  if (record !== undefined) say(copyAdvice(dir, record))
  else if (restored.series !== undefined && !flags.takeOverArchive) say(besideArchive)
}

async function printPlan(dest: string, flags: RestoreFlags): Promise<void> {
  const bucket = await bucketOptionsOf(dest, flags)
  const plan = await copying('restore', async (_, { signal }) => {
    const access = { ...bucket, signal }
    if (!flags.unsharded && (await setAt(dest, access)) !== undefined)
      throw exit(exitCodes.usage, '--dry-run takes the folder of one shard, which "varve backups" lists.')
    checkFlags(dest, flags, false)
    return planRestore(dest, { ...access, ...(await keysOfRestore()), ...momentOf(flags) })
  })
  if (plan === undefined) return
  if (flags.json) printJson(plan)
  else print(`This state exists, and needs at least ${plan.bytes} bytes. Its tables and its log were not verified.`)
}

const momentOf = ({ backup, time, sequence }: RestoreFlags): RestoreOptions => ({
  ...(backup !== undefined && { backup }),
  ...(time !== undefined && { time }),
  ...(sequence !== undefined && { sequence })
})

function checkFlags(
  dest: string,
  { backup, sequence, shard, clusterId, acceptLoss }: RestoreFlags,
  isSet: boolean
): void {
  if (clusterId !== undefined && shard === undefined) throw exit(exitCodes.usage, '--cluster-id needs --shard.')
  if (isSet && (backup ?? sequence) !== undefined)
    throw exit(
      exitCodes.usage,
      'Each shard numbers its own backups and writes. Choose the moment of a set with --time.'
    )
  if (!isSet && (shard ?? acceptLoss) !== undefined)
    throw exit(exitCodes.usage, `--shard and --accept-loss need the copies of all shards, which ${dest} does not have.`)
}

function printShards(shards: readonly RestoredShard[], flags: SetFlags): void {
  for (const shard of shards) {
    const made = shard.series === undefined ? `, made ${new Date(shard.timeMs).toISOString()}` : ''
    print(`${shard.dir}: shard ${shard.name}, slots ${shard.slots || 'none'}, ${summaryOf(shard)}${made}`)
  }
  print(
    `The new sharded cluster has the id ${shards[0]?.clusterId}. Start one member of each shard with its directory, ` +
      'and the others with empty ones. The shards find each other through etcd.'
  )
  if (flags.shard === undefined || flags.clusterId !== undefined) return
  print(
    `Restore the other shards with the same options and --cluster-id ${shards[0]?.clusterId}. To replace a lost shard ` +
      'of a running cluster instead, restore its folder, which "varve backups" lists, without --shard.'
  )
}

function parseSequence(text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new InvalidArgumentError('It must be a whole number.')
}

function summaryOf({ id, tables, bytes, sequence, series, timeMs }: Restored): string {
  const source =
    series === undefined || timeMs === undefined ? `backup ${id}` : `the state of ${new Date(timeMs).toISOString()}`
  return `${source}, ${plural(tables, 'table')}, ${bytes} bytes, up to sequence ${sequence}`
}
