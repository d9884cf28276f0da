// `varve backup` lets a server make a backup, and `varve backup <dir> <dest>` makes one in this process. `varve backups
// <dest>` lists backups, and the moments of an archive.

import { setTimeout as sleep } from 'node:timers/promises'
import { Command, InvalidArgumentError, Option } from 'commander'
import type { ArchiveSpan, Backup, BackupInfo } from '../../lib/index.ts'
import { endpointText } from '../base/net/addresses.ts'
import { slotsText } from '../base/topology/shards/slot-set.ts'
import { below } from '../cluster/shards/copies/folders.ts'
import { refusePlainFolder } from '../cluster/shards/copies/plain-folders.ts'
import type { BackupStatus } from '../core/backup/backups.ts'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { betweenHandovers } from '../tooling/connection/handovers.ts'
import { importPhasesOf } from '../tooling/connection/open-import.ts'
import { textIn } from '../tooling/connection/replies.ts'
import { type ShardWire, withServerOrShards } from '../tooling/connection/shards.ts'
import type { Wire } from '../tooling/connection/wire.ts'
import {
  addBucketFlags,
  type BucketFlags,
  bucketOptionsOf,
  refuseBucketFlags,
  spanText
} from '../tooling/local/bucket.ts'
import { copying, copyingFromServed, type JsonFlag } from '../tooling/local/copying.ts'
import { importPhaseAt, warnOfImport } from '../tooling/local/open-import.ts'
import { keyFor } from '../tooling/local/storage-key.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, plural, print, printJson, say } from '../tooling/terminal/output.ts'
import { isBucketUrl } from '../tooling/terminal/paths.ts'
import { Progress } from '../tooling/terminal/progress.ts'
import { makeBases } from './copies/archive-base.ts'
import { placesIn, unlessMissing } from './copies/places.ts'

interface BackupFlags extends ClientFlags, BucketFlags {
  readonly archive?: boolean
  readonly takeOverArchive?: boolean
  readonly full?: boolean
  readonly keep?: number
}

/** Parses a whole number from 1. */
export function parseCount(text: string): number {
  const count = Number(text)
  if (Number.isSafeInteger(count) && count >= 1) return count
  throw new InvalidArgumentError('It must be a whole number, 1 or more.')
}

export const backupCommand = (): Command =>
  addBucketFlags(addClientFlags(new Command('backup')))
    .description(
      'back up a server, all shards or a data directory; only new tables are copied, and every copy is checked'
    )
    .argument('[dir]', 'data directory, whose server may be running (default: the server writes to its backup.dir)')
    .argument('[dest|bucket]', 'backup directory, which is created if it does not exist, or s3://bucket/prefix')
    .option('--archive', 'make a base backup in the archive of the server, or of the processes that share dir')
    .addOption(
      new Option(
        '--take-over-archive',
        'like --archive, but first end a conflict: begin a new timeline with this data'
      ).conflicts('full')
    )
    .option('--full', 'copy every table, also those that the backup directory already has')
    .option(
      '--keep <n>',
      'with directories: afterwards remove the backups of this database except the newest n',
      parseCount
    )
    .addHelpText(
      'after',
      examples(
        'varve backup --host 10.0.1.10',
        'varve backup ./data /mnt/backups',
        'varve backup ./data /mnt/backups --keep 7',
        'varve backup ./data s3://bucket/weekly --keep 4'
      )
    )
    .action((dir: string | undefined, dest: string | undefined, flags: BackupFlags) => {
      if (dest === undefined) refuseBucketFlags(flags)
      if (flags.archive || flags.takeOverArchive) return backUpToArchive(dir, dest, flags)
      if (dir === undefined && flags.keep === undefined)
        return withServerOrShards(
          flags,
          (wire) => backUpServer(wire, flags),
          (shards) => backUpShards(shards, flags)
        )
      if (dir !== undefined && dest !== undefined && !namesServer(flags)) return backUpDirectory(dir, dest, flags)
      throw exit(
        exitCodes.usage,
        'Name either two directories ("varve backup <dir> <dest> [--keep <n>]") or a server ("varve backup --host <host>"). A server uses backup.dir and backup.keep of its configuration.'
      )
    })

const summaryOf = ({ id, tables, tablesCopied, bytesCopied }: Backup, place: string): string =>
  `backup ${id} in ${place}: ${tablesCopied} of ${plural(tables, 'table')} copied, ${bytesCopied} bytes`

const namesServer = ({ host, port, socket }: ClientFlags): boolean => (host ?? port ?? socket) !== undefined

async function backUpToArchive(dir: string | undefined, dest: string | undefined, flags: BackupFlags): Promise<void> {
  if (dest !== undefined || flags.keep !== undefined || (dir !== undefined && namesServer(flags))) {
    throw exit(
      exitCodes.usage,
      `${flags.archive ? '--archive' : '--take-over-archive'} takes either a data directory or a server. The writer of the archive has its URL, and prunes it.`
    )
  }
  const made = await makeBases(dir, flags, flags.takeOverArchive ? 'take-over' : flags.full ? 'full' : 'incremental')
  if (flags.json) printJson(made)
  else for (const one of 'shards' in made ? made.shards : [made]) print(`base ${summaryOf(one, one.url)}`)
}

async function backUpDirectory(dir: string, place: string, flags: BackupFlags): Promise<void> {
  let dest = place
  const { full, keep, json } = flags
  const bucket = await bucketOptionsOf(dest, flags)
  const made = await copyingFromServed('backup', dir, async (db, options, shardFolder) => {
    if (shardFolder !== undefined) dest = below(place, shardFolder)
    if (shardFolder !== undefined && (await keyFor(dir)).encryptionKey === undefined)
      await refusePlainFolder(dir, place, dest, { ...bucket, signal: options.signal })
    return db.backup(dest, { ...options, ...bucket, incremental: full !== true })
  })
  if (made === undefined) return
  warnOfImport([await importPhaseAt(dir)], 'copy')
  const own = { ...bucket, databaseOf: made.id }
  const pruned =
    keep === undefined ? undefined : await copying('prune', (lib) => lib.pruneBackups(dest, { ...own, keep }))
  if (json) return printJson({ ...made, ...(pruned === undefined ? {} : { removed: pruned.removed }) })
  print(summaryOf(made, dest))
  if (pruned !== undefined && pruned.removed.length > 0) {
    print(`removed ${plural(pruned.removed.length, 'older backup')}, ${pruned.bytes} bytes`)
  }
}

async function backUpServer(wire: Wire, { full, json }: BackupFlags): Promise<void> {
  warnOfImport(await importPhasesOf([{ wire }]), 'copy')
  for (const made of await backUpAll([{ wire, where: 'on the server' }], full === true)) {
    if (json) printJson(made)
    else print(summaryOf(made, `${made.dir} on the server`))
  }
}

/** Each attempt counts towards backup.keep. */
const attemptsMax = 3

async function backUpShards(shards: readonly ShardWire[], { full, json }: BackupFlags): Promise<void> {
  const servers = shards.map(({ shard, target, wire }) => ({
    wire,
    where: `on ${endpointText(target)} (shard ${shard.name})`
  }))
  warnOfImport(await importPhasesOf(shards), 'copy')
  let attempts = 0
  const { taken, slots } = await betweenHandovers(shards, { attempts: attemptsMax }, () => {
    if (++attempts > 1) say('Slots have moved meanwhile, so each shard makes another backup.')
    return backUpAll(servers, full === true && attempts === 1)
  })
  const described = ({ shard, target }: ShardWire, at: number) => ({
    name: shard.name,
    server: endpointText(target),
    slots: slotsText(slots[at] ?? []),
    ...taken[at]
  })
  if (json) printJson({ shards: shards.map(described) })
  else for (const [at, made] of taken.entries()) print(summaryOf(made, `${made.dir} ${servers[at]?.where}`))
}

interface Server {
  readonly wire: Wire
  readonly where: string
}

/** Shows the progress until the runs of all servers have ended. */
async function backUpAll(servers: readonly Server[], isFull: boolean): Promise<(Backup & { readonly dir: string })[]> {
  const progress = new Progress('backup')
  const steps: Step[] = []
  const sum = (field: keyof Step): number => steps.reduce((bytes, step) => bytes + step[field], 0)
  const runs = servers.map(async ({ wire, where }, at) => {
    const { dir, last } = await statusAfterRun(wire, isFull, (step) => {
      steps[at] = step
      progress.update({ done: sum('done'), total: sum('total'), isBytes: true })
    })
    if (last?.backup === undefined) throw exit(exitCodes.failed, `The backup to ${dir} ${where} failed: ${last?.error}`)
    return { ...last.backup, dir }
  })
  await Promise.allSettled(runs)
  progress.end()
  return Promise.all(runs)
}

type Step = NonNullable<BackupStatus['running']>

const pollMs = 100

async function statusAfterRun(wire: Wire, isFull: boolean, onStep: (step: Step) => void): Promise<BackupStatus> {
  const run = Number(await wire.call('VARVE.BACKUP', 'START', ...(isFull ? ['FULL'] : [])))
  for (; ; await sleep(pollMs)) {
    const status = JSON.parse(textIn(await wire.call('VARVE.BACKUP', 'STATUS')) ?? '') as BackupStatus
    const { last, running } = status
    if (last !== undefined && last.run >= run) {
      if (last.backup !== undefined) onStep({ done: last.backup.bytes, total: last.backup.bytes })
      return status
    }
    if (running !== undefined) onStep(running)
  }
}

export const backupsCommand = (): Command =>
  addBucketFlags(new Command('backups'))
    .description('list backups, and the moments that an archive can restore; "varve verify" checks them')
    .argument('<dest|bucket>', 'backup directory, s3://bucket/prefix or file:///directory')
    .option(
      '--remove <numbers>',
      'remove these backups instead, such as 1-7,9 of a database that is gone',
      parseNumbers
    )
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve backups /mnt/backups',
        'varve backups s3://bucket/orders',
        'varve backups /mnt/backups --remove 1-2',
        'varve verify /mnt/backups'
      )
    )
    .action((dest: string, flags: JsonFlag & BucketFlags & { readonly remove?: readonly number[] }) =>
      flags.remove === undefined ? listBackups(dest, flags) : removeBackups(dest, flags.remove, flags)
    )

const rangeMax = 1_000_000

function parseNumbers(text: string, earlier: readonly number[] = []): number[] {
  const numbers = text.split(',').flatMap((part) => {
    const [, first, last = first] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(part.trim()) ?? []
    const length = Number(last) - Number(first) + 1
    if (length >= 1 && length <= rangeMax) return Array.from({ length }, (_, at) => Number(first) + at)
    throw new InvalidArgumentError('It must be numbers of backups or ranges of them, as in 1-7,9.')
  })
  return [...earlier, ...numbers]
}

async function removeBackups(dest: string, remove: readonly number[], flags: JsonFlag & BucketFlags): Promise<void> {
  const bucket = await bucketOptionsOf(dest, flags)
  const pruned = await copying('prune', (lib, { signal }) => lib.pruneBackups(dest, { ...bucket, signal, remove }))
  if (pruned === undefined) return
  if (flags.json) printJson(pruned)
  else print(`removed ${plural(pruned.removed.length, 'backup')}, ${pruned.bytes} bytes`)
}

async function listBackups(dest: string, flags: JsonFlag & BucketFlags): Promise<void> {
  const bucket = await bucketOptionsOf(dest, flags)
  const found = await copying('backups', async (lib, { signal }) => {
    const access = { ...bucket, signal }
    const listingOf = async (place: string): Promise<Listing> => ({
      backups: await lib.backups(place, access),
      spans: await lib.archiveSpans(place, access)
    })
    const places = []
    for (const place of (await placesIn(dest, access)) ?? [])
      places.push({ place, backups: [], spans: [], ...(await listingOf(place).catch(unlessMissing)) })
    return places.length > 0 ? { places } : listingOf(dest)
  })
  if (found === undefined) return
  if (flags.json) return printJson('places' in found || isBucketUrl(dest) ? found : found.backups)
  if (!('places' in found)) return printListing(dest, found)
  for (const listing of found.places) {
    print(`${listing.place}:`)
    printListing(listing.place, listing)
  }
}

interface Listing {
  readonly backups: readonly BackupInfo[]
  readonly spans: readonly ArchiveSpan[]
}

function printListing(dest: string, found: Listing): void {
  const hasEncrypted = found.backups.some(({ isEncrypted }) => isEncrypted)
  const hasSeveral = new Set(found.backups.flatMap(({ database }) => database || [])).size > 1
  for (const { id, createdMs, database, tables, bytes, sequence, isEncrypted, error } of found.backups) {
    const form = hasEncrypted ? `  ${isEncrypted ? 'encrypted' : 'plain'}` : ''
    const made = new Date(createdMs).toISOString()
    const source = hasSeveral ? `  database ${database}` : ''
    print(error ?? `${id}  ${made}  ${plural(tables, 'table')}  ${bytes} bytes  sequence ${sequence}${source}${form}`)
  }
  for (const span of found.spans) print(`restorable  ${spanText(span)}  series ${span.series}`)
  if (found.backups.length + found.spans.length === 0) say(`${dest} has nothing that can be restored.`)
}
