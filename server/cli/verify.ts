// `varve verify <dir>`: reads and checks every byte of a data directory, of backups or of an archive. It changes
// none of them, and needs no server.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'
import type { VerifiedBackup, VerifiedEncryption, VerifyBackupOptions } from '../../lib/index.ts'
import { durationMs } from '../base/config/readers.ts'
import { type Access, accessTo, addBucketFlags, type BucketFlags, bucketOptionsOf } from '../tooling/local/bucket.ts'
import { databaseExit } from '../tooling/local/database-errors.ts'
import { keyFor, keysOfVerification } from '../tooling/local/storage-key.ts'
import {
  CollectionProgress,
  collectionJson,
  collectionText,
  indexText
} from '../tooling/terminal/damaged-collections.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, plural, print, printJson, say } from '../tooling/terminal/output.ts'
import { isBucketUrl } from '../tooling/terminal/paths.ts'
import { Progress } from '../tooling/terminal/progress.ts'
import { type DrillFlags, drill } from './copies/drill.ts'
import { placesIn } from './copies/places.ts'

type Verification = Awaited<ReturnType<typeof import('../../lib/index.ts').verify>> & Pick<VerifiedBackup, 'encryption'>

export const verifyCommand = (): Command =>
  addBucketFlags(new Command('verify'))
    .description(
      'check the files, collections and indexes of a data directory, of backups or of an archive; exit code 1 if one is damaged'
    )
    .argument('<dir|bucket>', 'backup directory, s3://bucket/prefix, or data directory that is closed or shared')
    .option('--restore', 'restore the newest state to a temporary directory, check and open it, and print its age')
    .option('--max-age <duration>', 'with --restore: exit code 1 if the state is older, such as 10m or 26h', parseAge)
    .option('--temp-dir <dir>', 'with --restore: where the temporary directory is made (default: that of the system)')
    .option('--unsharded', 'with --restore: take the copies from before or after the time with shards')
    .option('--allow-plain', 'with a key of the database: also accept data that is not encrypted')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve verify ./data',
        'varve verify ./data --json',
        'varve verify /mnt/backups',
        'varve verify s3://bucket/orders',
        'varve verify s3://bucket/orders --restore --max-age 2h'
      )
    )
    .action(async (dir: string, flags: BucketFlags & DrillFlags & { restore?: boolean }) => {
      if (flags.restore) return drill(dir, await bucketOptionsOf(dir, flags), flags, (copy) => verifyWithProgress(copy))
      if ((flags.maxAge ?? flags.tempDir ?? flags.unsharded) !== undefined)
        throw exit(exitCodes.usage, '--max-age, --temp-dir and --unsharded need --restore.')
      const result = await verifyAll(dir, await accessTo(dir, flags))
      if (result.files.length === 0) throw exit(exitCodes.failed, `There are no backups in ${dir}.`)
      if (flags.json) printJson(jsonOf(result))
      else for (const line of linesOf(result, isBucketUrl(dir))) print(line)
      if (result.ok) return
      const isMember = existsSync(join(dir, 'cluster.json'))
      if (isBucketUrl(dir)) say(bucketAdvice)
      else say(!isMember ? advice : result.files.every(({ ok }) => ok) ? memberCollectionAdvice : memberAdvice)
      process.exitCode = exitCodes.failed
    })

function parseAge(text: string): number {
  if (durationMs(text) > 0) return durationMs(text)
  throw new InvalidArgumentError('It must be a duration such as 90s, 10m, 26h or 7d.')
}

const advice =
  'Copy the directory first. Then restore a backup with "varve restore", or save what is readable with "varve repair".'
const bucketAdvice =
  'A restore that needs a damaged object fails. Bring back an earlier version of it, or make a new backup.'
const memberAdvice =
  'This directory belongs to a member of a cluster. Start it with "varve serve": it replaces damaged tables by those of the leader.'

const memberCollectionAdvice =
  'This directory belongs to a member of a cluster. Run "varve cluster verify". Replace this member if it differs from the others; otherwise delete the damaged keys.'

const whyUnchecked = {
  function: 'it has a function. Call verify() of the index in the program that declares it',
  unbuilt: 'it is not built',
  member: 'it belongs to a cluster. Run "varve index verify" while this member is running'
} as const

const jsonOf = ({ collections, ...rest }: Verification): object => ({
  ...rest,
  ...(collections && { collections: { ...collections, damaged: collections.damaged.map(collectionJson) } })
})

function collectionLinesOf({ count, damaged, orphans, error }: NonNullable<Verification['collections']>): string[] {
  const lines = damaged.map((one) => `DAMAGED  ${collectionText(one)}: ${one.error}`)
  if (orphans > 0)
    lines.push(
      `${plural(orphans, 'deleted collection')} still ${orphans === 1 ? 'takes' : 'take'} space, which is no damage`
    )
  if (error !== undefined) lines.push(`not all collections could be checked: ${error}`)
  if (damaged.length > 0)
    lines.push(`${damaged.length} of ${plural(count, 'collection')} ${damaged.length === 1 ? 'is' : 'are'} damaged`)
  else if (error === undefined)
    lines.push(count === 1 ? 'the only collection is well' : `all ${count} collections are well`)
  return lines
}

function encryptionLine({ encrypted, plain, isKeyChecked }: VerifiedEncryption): string {
  const share = `encrypted backups and log objects: ${encrypted}${isKeyChecked && plain > 0 ? `, plain ones: ${plain}` : ''}`
  if (encrypted === 0) return 'nothing is encrypted, so the key was not checked'
  if (isKeyChecked) return `${share}; each encrypted one opens with a given key`
  return `${share}; only their checksums were checked, because --storage-key-file was not given`
}

/** An archive has an object for each second, so only the damaged objects of a bucket are listed. */
function linesOf(
  { files, collections, indexes = [], uncheckedIndexes = [], encryption }: Verification,
  isBucket: boolean
): string[] {
  const lines = files
    .filter(({ ok }) => !ok || !isBucket)
    .map(({ name, bytes, ok, error }) =>
      ok ? `ok       ${name} (${bytes} bytes)` : `DAMAGED  ${name} (${bytes} bytes): ${error ?? 'unknown'}`
    )
  const damaged = files.filter((file) => !file.ok).length
  const verdict = `${damaged} ${damaged === 1 ? 'file is' : 'files are'} damaged`
  lines.push(damaged === 0 ? `all ${files.length} files are well` : verdict)
  if (encryption !== undefined) lines.push(encryptionLine(encryption))
  if (collections !== undefined) lines.push(...collectionLinesOf(collections))
  for (const one of indexes)
    lines.push(
      one.ok
        ? `ok       ${indexText(one)}${one.leftOut === undefined ? '' : `; entries left out, because their field does not fit it: ${one.leftOut}`}`
        : `DAMAGED  ${indexText(one)}: ${one.missing} missing and ${one.extra} extra entries`
    )
  for (const one of uncheckedIndexes) lines.push(`skipped  ${indexText(one)}: ${whyUnchecked[one.reason]}`)
  return lines
}

/** The files of shards are named with their places. */
async function verifyAll(dir: string, { bucket, isKeyConfigured }: Access): Promise<Verification> {
  const places = await placesIn(dir, bucket).catch((error: unknown) => Promise.reject(databaseExit(error)))
  if (places === undefined && !keepsBackups(dir)) return verifyWithProgress(dir)
  const options = { ...bucket, ...(await keysOfVerification(isKeyConfigured)) }
  if (places === undefined) return verifyWithProgress(dir, options)
  const files: Verification['files'][number][] = []
  const counts = { encrypted: 0, plain: 0 }
  for (const place of places) {
    const { files: found, encryption } = await verifyWithProgress(place, options)
    counts.encrypted += encryption?.encrypted ?? 0
    counts.plain += encryption?.plain ?? 0
    if (found.length === 0) say(`There are no backups in ${place}.`)
    for (const file of found) files.push({ ...file, name: `${place}/${file.name}` })
  }
  const ok = files.every((file) => file.ok)
  const isKeyChecked = options.storageKey !== undefined
  const isOfInterest = ok && (isKeyChecked || counts.encrypted > 0)
  return { ok, files, ...(isOfInterest && { encryption: { ...counts, isKeyChecked } }) }
}

const keepsBackups = (dir: string): boolean =>
  isBucketUrl(dir) || (existsSync(join(dir, 'backups')) && !existsSync(join(dir, 'CURRENT')))

async function verifyWithProgress(dir: string, ofCopies: VerifyBackupOptions = {}): Promise<Verification> {
  const progress = new Progress('verify')
  const collections = new CollectionProgress(() => progress.end())
  const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
  try {
    const { verify, verifyBackup } = await import('../../lib/index.ts')
    if (keepsBackups(dir)) return await verifyBackup(dir, { ...ofCopies, onProgress })
    return await verify(dir, { ...(await keyFor(dir)), onProgress, onCollectionProgress: collections.update })
  } catch (error) {
    throw databaseExit(error)
  } finally {
    progress.end()
    collections.end()
  }
}
