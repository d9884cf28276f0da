// Removes old bases of an archive, then the log objects before the oldest remaining base, then the unused tables. So an
// interruption leaves no base without its log, and the next call removes the rest.

import { invalid } from '../../base/errors.ts'
import { type Pruned, type PruneOptions, toPrune } from '../copies/backups.ts'
import type { Listed } from '../copies/repository/repository.ts'
import type { Archive } from './archive.ts'
import { type Chain, logObjectName, requestsMax } from './chain.ts'
import type { Link } from './log-object.ts'

/**
 * A replaced writer notices that by the name of its next log object. After this time it has read the chain's end
 * instead.
 */
const fenceMs = 1_800_000

/** Keeps every moment from this time on. */
export async function pruneBefore(archive: Archive, timeMs: number, nowMs: number): Promise<void> {
  const listed = await archive.repository.list()
  // If a clock went back, an old date may follow a kept one.
  const kept = listed.find(({ catalogue }) => catalogue !== undefined && catalogue.createdMs > timeMs)
  const needed = listed.findLast(({ id, catalogue }) => catalogue !== undefined && (kept === undefined || id < kept.id))
  if (needed !== undefined) await remove(archive, listed.slice(0, listed.indexOf(needed)), needed.id, nowMs)
}

/** `pruneBackups` for an archive. */
export async function pruneArchive(archive: Archive, options: PruneOptions, nowMs: number): Promise<Pruned> {
  const { repository } = archive
  const listed = await repository.list()
  const gone = toPrune(repository.place, listed, options)
  if (gone.includes(listed.findLast(({ error }) => error === undefined) as Listed)) {
    throw invalid(
      `The archive ${repository.place} needs its newest base backup. To remove everything, delete its objects.`
    )
  }
  const oldest = listed.find((one) => !gone.includes(one))
  return remove(archive, gone, oldest === listed[0] ? 0 : (oldest?.id ?? 0), nowMs)
}

async function remove(
  { chain, repository }: Archive,
  gone: readonly Listed[],
  firstKept: number,
  nowMs: number
): Promise<Pruned> {
  const { value: newest } = await chain.stretches(firstKept).next()
  const kept: Link | undefined = newest?.link
  const isFenced = kept !== undefined && kept.series > 1 && nowMs - kept.stretch.timeMs < fenceMs
  // The oldest base shows where the log begins.
  const first = (await chain.firstNumber()) ?? firstKept
  for (const one of gone) await repository.remove(one)
  const log = await removeLogObjects(chain, first, isFenced ? 0 : firstKept - 1)
  const { tables, bytes } = await repository.collect()
  return { removed: gone.map(({ id }) => id), tables, chunks: log.chunks, bytes: bytes + log.bytes }
}

async function removeLogObjects(chain: Chain, first: number, last: number): Promise<{ chunks: number; bytes: number }> {
  const removed = { chunks: 0, bytes: 0 }
  const numbers: number[] = []
  const removeListed = () =>
    Promise.all(numbers.splice(0).map((number) => chain.bucket.delete(logObjectName(number), { signal: chain.signal })))
  for await (const { number, bytes } of chain.list(first, last)) {
    // The last one goes after the others, because it shows `firstNumber` that some are left.
    if (number === last) await removeListed()
    removed.chunks++
    removed.bytes += bytes
    // The first log object may stand for an empty base, so it goes before the others.
    if (numbers.push(number) === requestsMax || number === 1) await removeListed()
  }
  await removeListed()
  return removed
}
