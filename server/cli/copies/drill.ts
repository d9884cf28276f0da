// `varve verify --restore`: restores the newest state to a temporary directory, and checks and opens the result. It
// only reads the copies, so it can run beside their writer.

import { mkdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { type BucketOptions, backups, open, type Restored, restore, type Verification } from '../../../lib/index.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { keyFor, keysOfRestore } from '../../tooling/local/storage-key.ts'
import { type CommandDirectory, commandDirectory } from '../../tooling/local/temporary-directory.ts'
import { collectionText } from '../../tooling/terminal/damaged-collections.ts'
import { codeOf, type Exit, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { plural, print, printJson, sizeText } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { setAt } from './places.ts'
import { restoreSet } from './restore-set.ts'

export interface DrillFlags {
  /** In milliseconds. */
  readonly maxAge?: number
  readonly tempDir?: string
  readonly unsharded?: boolean
  readonly json?: boolean
}

interface Copy extends Restored {
  readonly dir: string
  readonly timeMs: number
  /** The name of a shard. */
  readonly name?: string
}

interface Checked extends Omit<Copy, 'dir'> {
  readonly ageMs: number
}

type Verify = (dir: string) => Promise<Verification>

/** The clocks of two machines may differ by this much. */
const skewMs = 60_000

/** Prints the result. Rejects with an exit code unless the state is intact and recent enough. */
export async function drill(place: string, bucket: BucketOptions, flags: DrillFlags, verify: Verify): Promise<void> {
  const beganMs = performance.now()
  const copies = await checkedCopies(place, bucket, flags, verify).catch((cause: unknown) => {
    const error = exitOf(cause)
    if (flags.json) printJson({ ok: false, error: error.message })
    throw error
  })
  const durationMs = Math.round(performance.now() - beganMs)
  const error = copies.map((copy) => ageFault(copy, flags.maxAge)).find((fault) => fault !== undefined)
  const oldest = copies.reduce((a, b) => (b.timeMs < a.timeMs ? b : a))
  const result = oldest.name === undefined ? oldest : { timeMs: oldest.timeMs, ageMs: oldest.ageMs, shards: copies }
  if (flags.json) printJson({ ok: error === undefined, ...result, durationMs, error })
  else print([...copies.map(lineOf), `restored, checked and opened in ${durationText(durationMs)}`].join('\n'))
  if (error !== undefined) throw exit(exitCodes.failed, error)
}

async function checkedCopies(
  place: string,
  bucket: BucketOptions,
  flags: DrillFlags,
  verify: Verify
): Promise<Checked[]> {
  // The duration of the restore does not make the state older.
  const nowMs = Date.now()
  const set = flags.unsharded ? undefined : await setAt(place, bucket)
  const { path, remove } = await temporaryIn(flags.tempDir ?? tmpdir())
  try {
    const copies = set === undefined ? [await restoreOne(place, path, bucket)] : await restoreSet(set, path, {}, bucket)
    for (const copy of copies) await check(copy, verify)
    return copies.map(({ dir: _, ...copy }) => ({ ...copy, ageMs: Math.max(0, nowMs - copy.timeMs) }))
  } finally {
    remove()
  }
}

async function temporaryIn(parent: string): Promise<CommandDirectory> {
  try {
    mkdirSync(parent, { recursive: true })
    return await commandDirectory(parent)
  } catch (error) {
    throw exit(exitCodes.usage, `${parent} cannot be written (${codeOf(error)}). Name a directory with --temp-dir.`)
  }
}

async function restoreOne(place: string, dir: string, bucket: BucketOptions): Promise<Copy> {
  const progress = new Progress('restore')
  const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
  // Afterwards, the backup may have been pruned.
  const listed = await backups(place, bucket)
  const keys = await keysOfRestore()
  const restored = await restore(place, dir, { ...bucket, ...keys, onProgress }).finally(() => progress.end())
  return { ...restored, dir, timeMs: restored.timeMs ?? listed.findLast(({ id }) => id <= restored.id)?.createdMs ?? 0 }
}

async function check({ dir, name }: Copy, verify: Verify): Promise<void> {
  const { files, collections } = await verify(dir)
  const faults = [
    ...files.filter(({ ok }) => !ok).map((file) => `${file.name}: ${file.error}`),
    ...(collections?.damaged ?? []).map((one) => `${collectionText(one)}: ${one.error}`),
    ...(collections?.error === undefined ? [] : [collections.error])
  ]
  if (faults.length > 0) {
    const text = `${subjectOf(name)} is damaged. Check its original with "varve verify".`
    throw exit(exitCodes.failed, [text, ...faults].join('\n'))
  }
  await (await open(dir, { ...(await keyFor(dir)), createIfMissing: false })).close()
}

// As without --restore, copies that cannot be restored give the exit code 1.
function exitOf(cause: unknown): Exit {
  if (['VARVE_DISK_FULL', 'ENOSPC'].includes(codeOf(cause)))
    return exit(exitCodes.connection, `${messageOf(cause)} Name a larger disk with --temp-dir.`)
  const error = databaseExit(cause)
  const isOfCopies = error.exitCode === exitCodes.damaged || codeOf(cause) === 'VARVE_HISTORY_GONE'
  return isOfCopies ? exit(exitCodes.failed, error.message) : error
}

const subjectOf = (shard: string | undefined): string =>
  shard === undefined ? 'The restored state' : `The restored state of the shard "${shard}"`

function ageFault({ name, timeMs, ageMs, series }: Checked, ageMsMax: number | undefined): string | undefined {
  if (ageMsMax === undefined) return undefined
  if (timeMs > Date.now() + skewMs)
    return `${subjectOf(name)} is dated in the future, so its age is unknown. Check the clocks of its writer and of this machine.`
  if (ageMs <= ageMsMax) return undefined
  const advice = series === undefined ? 'backups are made' : 'the database is written to, and that it uploads'
  return `${subjectOf(name)} is ${durationText(ageMs)} old, which exceeds --max-age. Check that ${advice}.`
}

function lineOf({ name, id, series, timeMs, ageMs, tables, bytes, sequence }: Checked): string {
  const source = `${name === undefined ? '' : `shard ${name}: `}${series === undefined ? `backup ${id}` : 'the state'}`
  const size = `${plural(tables, 'table')}, ${sizeText(bytes)}`
  return `${source} of ${new Date(timeMs).toISOString()}, age ${durationText(ageMs)}, ${size}, up to sequence ${sequence}`
}

function durationText(ms: number): string {
  const units = Object.entries({ days: 86_400_000, h: 3_600_000, min: 60_000 })
  const [unit, unitMs] = units.find(([, one]) => ms >= 2 * one) ?? ['s', 1_000]
  return `${(ms / unitMs).toFixed(1)} ${unit}`
}
