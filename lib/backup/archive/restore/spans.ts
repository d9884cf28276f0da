// Finds the spans of an archive that can be restored, and the base and log objects that lead to a moment in them. It
// reads a few catalogues and one log object of each stretch, so it does not notice damage of the other objects.

import { isCorruption, VarveError } from '../../../base/errors.ts'
import type { Catalogue } from '../../copies/catalogue.ts'
import type { CatalogueFile } from '../../copies/repository/repository.ts'
import type { Archive } from '../archive.ts'
import { isDamagedOrCold } from '../log/chain.ts'
import { isReversed, isSetback, jumpsUpTo } from '../log/jumps.ts'
import { clockOf, type Jump, type Link } from '../log/log-object.ts'
import type { ArchiveMoment, ArchiveSpan } from '../types.ts'
import { BaseReader, emptyBaseFile } from './base-reader.ts'
import { checkNotSkipped, checkShown, dateOf, type Found, findIn, linkIfReadable, uncertainTime } from './periods.ts'

export interface Span extends ArchiveSpan {
  /** The bases from which the log leads into the span, the oldest first. That one was readable. */
  readonly bases: readonly CatalogueFile[]
  readonly firstNumber: number
  readonly lastNumber: number
  /** The archive knows of no other state than `last` until this time. */
  readonly untilMs: number
  /** The last readable log object of its stretch. */
  readonly link: Link
}

/** Without either field, the newest moment. */
export type Moment = Partial<ArchiveMoment>

export interface Route {
  readonly span: Span
  readonly base: Catalogue
  /** The moment is reached in this log object or before it. */
  readonly lastNumber: number
  /** If the times of the records are not their dates: the moment as a sequence, and its date. */
  readonly moment?: Moment
  readonly timeMs?: number | undefined
}

/** Whether the times of the records and bases may differ from their dates, or from their order. */
const isIrregular = ({ link }: Pick<Span, 'link'>): boolean => clockOf(link).irregular >= link.stretch.number

const oldestOf = ({ bases, firstNumber }: Span): number => Math.max(firstNumber, bases[0]?.id ?? 0)

/** The newest span comes first. A base with a damaged catalogue is passed over if an earlier one serves too. */
async function* spansOf({ chain, repository }: Archive, reader: BaseReader): AsyncGenerator<Span> {
  const files = await repository.catalogueFiles()
  const all = (await chain.has(1)) ? [emptyBaseFile, ...files] : files
  let next: Link | undefined
  for await (const { link, lastNumber } of chain.stretches((await chain.findEnd()).number)) {
    const { series, stretch } = link
    const momentOf = ({ timeMs, sequence }: ArchiveMoment) => ({ timeMs: Math.max(timeMs, stretch.timeMs), sequence })
    const place = { series, firstNumber: stretch.number, lastNumber, link }
    let bases = all.filter(({ id }) => id >= link.basesFrom && id <= lastNumber)
    // If a gap has followed while a base was uploaded, that base is a span of one moment.
    const newest = await reader.first(bases.filter(({ id }) => id > stretch.number).reverse())
    if (newest !== undefined && newest.flushed.index > link.last.index) {
      const only = momentOf(newest.flushed)
      yield {
        ...place,
        first: only,
        last: only,
        bases: bases.filter(({ id }) => id === newest.id),
        untilMs: only.timeMs
      }
      bases = bases.filter(({ id }) => id < newest.id)
    }
    const oldest = await reader.first(bases)
    if (oldest !== undefined) {
      const first = momentOf(oldest.id < stretch.number ? stretch : oldest.flushed)
      const last = momentOf(link.last)
      if (isIrregular(place)) {
        const { lastMs, readMs } = clockOf(link)
        last.timeMs = Math.max(lastMs, Math.min(stretch.timeMs, readMs))
        first.timeMs = Math.min(first.timeMs, last.timeMs, Math.max(oldest.createdMs, stretch.timeMs))
      }
      const endMs = next?.series === series ? 0 : (next?.stretch.timeMs ?? Number.POSITIVE_INFINITY)
      yield {
        ...place,
        first,
        last,
        bases: bases.filter(({ id }) => id >= oldest.id),
        untilMs: Math.max(endMs, last.timeMs)
      }
    }
    next = link
  }
}

/** The oldest span comes first. A restore does not get past an unreadable stretch, so the list begins after it. */
export const listSpans = (archive: Archive): Promise<ArchiveSpan[]> =>
  BaseReader.search(archive.repository, (reader) => readableSpans(archive, reader))

async function readableSpans(archive: Archive, reader: BaseReader): Promise<ArchiveSpan[]> {
  const spans: ArchiveSpan[] = []
  try {
    for await (const { series, first, last } of spansOf(archive, reader)) spans.unshift({ series, first, last })
  } catch (error) {
    if (spans.length === 0 || !isDamagedOrCold(error)) throw error
  }
  return spans
}

const isNewest = ({ timeMs, sequence }: Moment): boolean => timeMs === undefined && sequence === undefined

function contains({ first, last, untilMs }: Span, { timeMs = Number.POSITIVE_INFINITY, sequence }: Moment): boolean {
  if (sequence !== undefined) return sequence >= first.sequence && sequence <= last.sequence
  return timeMs >= first.timeMs && timeMs <= untilMs
}

async function routeIn(reader: BaseReader, span: Span, moment: Moment): Promise<Route> {
  const { timeMs = Number.POSITIVE_INFINITY, sequence = Number.POSITIVE_INFINITY } = moment
  const { base, nextId } = await reader.bisect(
    span.bases,
    ({ id, flushed }) => id < span.firstNumber || (flushed.timeMs <= timeMs && flushed.sequence <= sequence)
  )
  // The next base is beyond the moment. The log had reached it when the base after it was announced.
  const after = await reader.first(span.bases.filter(({ id }) => id > nextId))
  return { span, base, lastNumber: after?.id ?? span.lastNumber }
}

/** Rejects if no span has the moment. An older span never stands in for the newest state. */
export const routeTo = (archive: Archive, moment: Moment): Promise<Route> =>
  BaseReader.search(archive.repository, (reader) =>
    moment.timeMs === undefined ? routeToSequence(archive, reader, moment) : routeToTime(archive, reader, moment.timeMs)
  )

async function routeToSequence(archive: Archive, reader: BaseReader, moment: Moment): Promise<Route> {
  const { repository } = archive
  const others: Span[] = []
  for await (const span of spansOf(archive, reader)) {
    others.unshift(span)
    if (!contains(span, moment)) continue
    const route = await routeIn(reader, span, moment)
    if (!isIrregular(span)) return route
    if (moment.sequence === undefined) return { ...route, timeMs: span.last.timeMs }
    // A base may have the moment although its log object is lost.
    const timeMs = await dateOf(archive.chain, oldestOf(span), span.link.number, moment.sequence).catch((error) =>
      isCorruption(error) ? undefined : Promise.reject(error)
    )
    return { ...route, timeMs }
  }
  const newest = isNewest(moment) ? (await repository.catalogueFiles()).at(-1) : undefined
  throw (newest && (await repository.read(newest))?.error) ?? notRestorable(repository.place, moment, others)
}

/** Also rejects if the time may mean several states. */
async function routeToTime(archive: Archive, reader: BaseReader, timeMs: number): Promise<Route> {
  const { chain, repository } = archive
  const spans: Span[] = []
  const states: (Found & { readonly span: Span })[] = []
  const jumps: Jump[] = []
  for await (const span of spansOf(archive, reader)) {
    if (spans.unshift(span) === 1) await checkShown(chain, span.link, timeMs)
    // A timeline of version 0.3.0 does not pass the list on.
    if (!jumps.some(({ number }) => number <= span.lastNumber)) jumps.unshift(...(await jumpsUpTo(chain, span.link)))
    const bounds = jumps.filter((jump) => isSetback(jump) || isReversed(jump, jumps))
    const near = bounds.filter(({ number }) => number <= span.lastNumber + 1)
    const mayRepeat = near.some((jump) => isSetback(jump) && timeMs <= jump.fromMs)
    const isSteady = !mayRepeat && !isIrregular(span) && near.every(({ number }) => number <= span.firstNumber)
    if (!isSteady || states.length > 0) {
      states.unshift(...(await statesIn(archive, span, near, timeMs)).map((state) => ({ ...state, span })))
    } else if (contains(span, { timeMs })) return routeIn(reader, span, { timeMs })
    if (states.length > 0 && !mayRepeat) break
  }
  const state = states.at(-1)
  if (state === undefined) {
    checkNotSkipped(chain, jumps, timeMs)
    throw notRestorable(repository.place, { timeMs }, spans)
  }
  const { span, sequence } = state
  if (states.some((other) => other.sequence !== sequence || other.sequenceMax !== sequence))
    throw uncertainTime(chain, timeMs, states)
  return { ...(await routeIn(reader, span, { sequence })), moment: { sequence }, timeMs: state.timeMs }
}

/** The state of a time in each period of a span. `bounds` are the jumps that end periods, up to the next stretch. */
async function statesIn(archive: Archive, span: Span, bounds: readonly Jump[], timeMs: number): Promise<Found[]> {
  const { first, last, link, lastNumber, untilMs } = span
  if (first.sequence > link.last.sequence) return timeMs === untilMs ? [{ ...last, sequenceMax: last.sequence }] : []
  const next = bounds.find(({ number }) => number > lastNumber)
  const isGap = next !== undefined && (await linkIfReadable(archive.chain, next.number))?.kind !== 'start'
  const close = { number: lastNumber + 1, sequence: last.sequence, fromMs: next && !isGap ? next.fromMs : untilMs }
  const inner = bounds.filter(({ number }) => number > span.firstNumber && number <= lastNumber)
  const search = { ...archive, timeMs, oldest: oldestOf(span), lastNumber }
  const states: Found[] = []
  for (const [at, begin] of [{ ...link.stretch, toMs: link.stretch.timeMs }, ...inner].entries()) {
    const found = await findIn({ begin, end: inner[at] ?? close }, search)
    if (found !== undefined && found.sequenceMax >= first.sequence) states.push(found)
  }
  return states
}

const namedSpansMax = 5

function notRestorable(file: string, moment: Moment, spans: readonly Span[]): VarveError {
  const text = ({ timeMs = 0, sequence }: Moment): string =>
    moment.timeMs === undefined ? `sequence ${sequence}` : new Date(timeMs).toISOString()
  const named = spans.slice(-namedSpansMax).map(({ first, last }) => `${text(first)} to ${text(last)}`)
  const more = spans.length > named.length ? ', and earlier spans that varve backups lists' : ''
  const has = `It has ${named.join(', ') || 'no moment yet'}${more}.`
  if (!isNewest(moment))
    return new VarveError('VARVE_NOT_FOUND', `The archive ${file} cannot restore ${text(moment)}. ${has}`, { file })
  const message = `The newest state of the archive ${file} lacks a base backup. Let its writer complete that, or restore an earlier moment. ${has}`
  return new VarveError('VARVE_HISTORY_GONE', message, { file })
}
