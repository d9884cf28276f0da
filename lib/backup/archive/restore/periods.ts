// Finds the state of a time in an archive whose writers' clocks have jumped. The jumps divide a stretch into *periods*.
// Within a period the dates of the records rise, but several periods may have the same time, or none.

import type native from '#native'
import { VarveError } from '../../../base/errors.ts'
import { systemClock } from '../../../options/options.ts'
import { isUnreadable } from '../../copies/repository/repository.ts'
import type { Chain } from '../log/chain.ts'
import { isReversed, isSetback, largeJumpMs, sizeOf, toleranceMs } from '../log/jumps.ts'
import { clockOf, type DateRange, datesOf, type Jump, type Link, type LogObject } from '../log/log-object.ts'
import { unpack } from '../log/unpack.ts'
import type { ArchiveMoment } from '../types.ts'

/** The first period of a stretch begins, and its last one ends, as if by a jump. */
export interface Period {
  readonly begin: Omit<Jump, 'fromMs'>
  readonly end: Omit<Jump, 'toMs'>
}

/** The state of a time has a sequence from `sequence` to `sequenceMax`. These are equal if the dates are known. */
export interface Found extends ArchiveMoment {
  readonly sequenceMax: number
}

/**
 * The header of a log object has room for the dates of only some of its records. So a restore may end this much before the
 * requested time: one to 12:00:00.100 may lack a write of 12:00:00.090.
 */
const precisionMs = 16
/** The time at which a store has received an object is not exact, and the upload may have been slow. */
const receiptMs = 5000

/**
 * Rejects if the writer's clock has jumped away from that of the store, has not come back, and has never shown this time.
 * `link` is the end of the archive.
 */
export async function checkShown(chain: Chain, link: Link, timeMs: number): Promise<void> {
  const { jumps } = clockOf(link)
  const open = jumps.filter((jump) => {
    if (Math.abs(sizeOf(jump)) < largeJumpMs || timeMs <= jump.fromMs) return false
    return isSetback(jump) ? timeMs > link.createdMs : timeMs < jump.toMs && timeMs <= systemClock()
  })
  if (open.length === 0) return
  const due = { fromMs: link.createdMs, toMs: await chain.receivedMs(link.number) }
  const wrong = open.findLast((jump) =>
    isSetback(jump) ? timeMs < due.toMs + toleranceMs && isReversed(due, [jump]) : isReversed(jump, [due])
  )
  if (wrong === undefined || wrong.sequence === link.last.sequence) return
  throw uncertainTime(chain, timeMs, [{ sequence: wrong.sequence, sequenceMax: link.last.sequence }])
}

/** Throws if a wrong clock has skipped this time. The writes between its two jumps may be before or after it. */
export function checkNotSkipped(chain: Chain, jumps: readonly Jump[], timeMs: number): void {
  for (const forward of jumps.filter(({ fromMs, toMs }) => fromMs < timeMs && timeMs < toMs)) {
    const sequences = jumps.flatMap((jump) => (jump === forward || isReversed(forward, [jump]) ? jump.sequence : []))
    if (sequences.length > 1)
      throw uncertainTime(chain, timeMs, [{ sequence: Math.min(...sequences), sequenceMax: Math.max(...sequences) }])
  }
}

/** The damage of a log object that is only looked at must not end a restore. */
export const linkIfReadable = (chain: Chain, number: number): Promise<Link | undefined> =>
  chain.read(number).then(
    ({ link }) => link,
    (error: unknown) => (isUnreadable(error) ? undefined : Promise.reject(error))
  )

async function firstReadable(chain: Chain, first: number, last: number): Promise<Link | undefined> {
  const link = await linkIfReadable(chain, first)
  if (link !== undefined) return link
  for await (const { number } of chain.list(first + 1, last)) {
    const later = await linkIfReadable(chain, number)
    if (later !== undefined) return later
  }
  return undefined
}

/** The first log object from `first` to `last` for which `holds` is true, or else the last one. */
async function bisect(chain: Chain, first: number, last: number, holds: (link: Link) => boolean): Promise<LogObject> {
  let low = first
  let high = last
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const link = await firstReadable(chain, middle, high)
    if (link === undefined || holds(link)) high = middle
    else low = Math.min(link.number + 1, high)
  }
  return chain.read(high)
}

/** The date of the write with this sequence, which is in these log objects. Undefined if that is its own time. */
export async function dateOf(chain: Chain, first: number, last: number, sequence: number): Promise<number | undefined> {
  const { link } = await bisect(chain, first, last, (one) => one.last.sequence >= sequence)
  if (link.kind !== 'records') return clockOf(link).lastMs
  return datesOf(link).findLast(({ after }) => after < sequence)?.dates?.[1]
}

export interface Search {
  readonly chain: Chain
  readonly executor: native.Executor
  readonly timeMs: number
  /** The oldest log object that a restore can use, and the last one of the stretch. */
  readonly oldest: number
  readonly lastNumber: number
}

/** Resolves to undefined if the period does not have the time, or if that part of it was pruned. */
export async function findIn({ begin, end }: Period, search: Search): Promise<Found | undefined> {
  const { chain, timeMs, oldest, lastNumber } = search
  if (timeMs < begin.toMs || timeMs > end.fromMs || end.number <= oldest) return undefined
  const isLater = (link: Link): boolean => clockOf(link).lastMs > timeMs
  const object = await bisect(chain, Math.max(oldest, begin.number), Math.min(end.number, lastNumber), isLater)
  const { link } = object
  if (link.number === oldest && isLater(link)) return undefined
  const isWhole = link.number < end.number && !isLater(link)
  const before = isWhole ? link : (await chain.read(link.number - 1)).link
  let reachedMs = before.number < begin.number ? 0 : clockOf(before).lastMs
  const found = (sequence: number, sequenceMax = sequence): Found => ({
    sequence,
    sequenceMax,
    timeMs: Math.max(reachedMs, begin.toMs)
  })
  const ranges: DateRange[] = [{ after: 0 }, ...datesOf(link)]
  for (const [at, { after, dates }] of ranges.entries()) {
    const from = Math.max(after, before.last.sequence, begin.sequence)
    const to = Math.min(ranges[at + 1]?.after ?? link.last.sequence, end.sequence)
    if (from >= to) continue
    if (dates === undefined) {
      const { last } = await unpack(chain, search.executor, object, before.last, { timeMs })
      if (last.sequence > from) reachedMs = last.timeMs
      if (last.sequence >= to) continue
      await checkUndated(chain, link, lastNumber, { timeMs, sequence: last.sequence })
      return found(Math.max(from, last.sequence))
    }
    const [firstMs, lastMs] = dates
    if (lastMs > timeMs) return found(from, firstMs > timeMs || lastMs - firstMs <= precisionMs ? from : to)
    reachedMs = lastMs
  }
  return found(Math.min(link.last.sequence, end.sequence))
}

/**
 * Version 0.3.0 notes no jumps. Rejects if a restore by time ends in one of its log objects, and there are signs of one:
 * the time stands still from one upload to the next, or it is ahead of the store's clock by a changing amount.
 */
export async function checkUndated(chain: Chain, link: Link, lastNumber: number, at: ArchiveMoment): Promise<void> {
  if (link.clock?.index === link.last.index) return
  const read = async (number: number): Promise<Link> =>
    (await linkIfReadable(chain, Math.min(number, lastNumber))) ?? link
  const leadOf = async ({ number, createdMs }: Link): Promise<number> => createdMs - (await chain.receivedMs(number))
  const [next, last, leadMs] = await Promise.all([read(link.number + 1), read(lastNumber), leadOf(link)])
  const standsStill = [next, last].some(
    (later) => later.last.sequence > link.last.sequence && later.createdMs === link.last.timeMs
  )
  const others = leadMs > receiptMs ? [await leadOf(await read(link.number - 1)), await leadOf(last)] : []
  if (!standsStill && others.every((otherMs) => leadMs - otherMs <= receiptMs)) return
  throw uncertainTime(chain, at.timeMs, [{ ...at, sequenceMax: last.last.sequence }])
}

/** `states` are those that the time may mean, the oldest first. */
export function uncertainTime({ bucket }: Chain, timeMs: number, states: readonly Omit<Found, 'timeMs'>[]): VarveError {
  const choices = states.map(({ sequence, sequenceMax }) =>
    sequence === sequenceMax ? `sequence ${sequence}` : `a sequence from ${sequence} to ${sequenceMax}`
  )
  const text =
    `The archive ${bucket.url} cannot tell the state of ${new Date(timeMs).toISOString()}, because the clock of its ` +
    `writer has jumped. Restore ${choices.join(' or ')} instead, or choose another time.`
  return new VarveError('VARVE_NOT_FOUND', text, { file: bucket.url })
}
