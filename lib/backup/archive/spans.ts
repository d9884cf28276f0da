// Finds the spans of an archive that can be restored, and the base and log objects that lead to a moment in them. It
// reads the catalogues and one log object of each stretch, so it does not notice damage of the other objects.

import { VarveError } from '../../base/errors.ts'
import { emptyVersion } from '../../engine/tree/version.ts'
import type { Catalogue } from '../copies/catalogue.ts'
import type { Archive } from './archive.ts'
import type { Link } from './log-object.ts'
import type { ArchiveMoment, ArchiveSpan } from './types.ts'

export interface Span extends ArchiveSpan {
  /** The bases from which the log leads into the span, the oldest first. There is at least one. */
  readonly bases: readonly Catalogue[]
  readonly firstNumber: number
  readonly lastNumber: number
  /** The archive knows of no other state than `last` until this time. */
  readonly untilMs: number
}

/** Without either field, the newest moment. */
export type Moment = Partial<ArchiveMoment>

export interface Route {
  readonly span: Span
  readonly base: Catalogue
  /** The moment is reached in this log object or before it. */
  readonly lastNumber: number
}

const emptyBase: Catalogue = { id: 0, createdMs: 0, database: '', flushed: emptyVersion.flushed, tables: [] }

/** The newest span comes first. A base with a damaged catalogue is passed over if an earlier one serves too. */
export async function* spansOf({ chain, repository }: Archive): AsyncGenerator<Span> {
  const catalogues = (await repository.list()).flatMap(({ catalogue }) => catalogue ?? [])
  const all = (await chain.has(1)) ? [emptyBase, ...catalogues] : catalogues
  let next: Link | undefined
  for await (const { link, lastNumber } of chain.stretches((await chain.findEnd()).number)) {
    const { series, stretch } = link
    const momentOf = ({ timeMs, sequence }: ArchiveMoment) => ({ timeMs: Math.max(timeMs, stretch.timeMs), sequence })
    const place = { series, firstNumber: stretch.number, lastNumber }
    const bases = all.filter(({ id }) => id >= link.basesFrom && id <= lastNumber)
    // If a gap has followed while a base was uploaded, that base is a span of one moment.
    const newest = bases.at(-1)
    if (newest !== undefined && newest.id > stretch.number && newest.flushed.index > link.last.index) {
      const only = momentOf(newest.flushed)
      yield { ...place, first: only, last: only, bases: bases.splice(-1), untilMs: only.timeMs }
    }
    const [oldest] = bases
    if (oldest !== undefined) {
      const [first, last] = [momentOf(oldest.id < stretch.number ? stretch : oldest.flushed), momentOf(link.last)]
      const endMs = next?.series === series ? 0 : (next?.stretch.timeMs ?? Number.POSITIVE_INFINITY)
      yield { ...place, first, last, bases, untilMs: Math.max(endMs, last.timeMs) }
    }
    next = link
  }
}

const isNewest = ({ timeMs, sequence }: Moment): boolean => timeMs === undefined && sequence === undefined

function contains({ first, last, untilMs }: Span, { timeMs = Number.POSITIVE_INFINITY, sequence }: Moment): boolean {
  if (sequence !== undefined) return sequence >= first.sequence && sequence <= last.sequence
  return timeMs >= first.timeMs && timeMs <= untilMs
}

/** Rejects if no span has the moment. An older span never stands in for the newest state. */
export async function routeTo(archive: Archive, moment: Moment): Promise<Route> {
  const { timeMs = Number.POSITIVE_INFINITY, sequence = Number.POSITIVE_INFINITY } = moment
  const others: Span[] = []
  for await (const span of spansOf(archive)) {
    others.unshift(span)
    if (!contains(span, moment)) continue
    const at = span.bases.findLastIndex(
      ({ id, flushed }) => id < span.firstNumber || (flushed.timeMs <= timeMs && flushed.sequence <= sequence)
    )
    // The next base is beyond the moment. The log had reached it when the base after it was announced.
    return { span, base: span.bases[at] as Catalogue, lastNumber: span.bases[at + 2]?.id ?? span.lastNumber }
  }
  throw (
    (isNewest(moment) && (await archive.repository.list()).at(-1)?.error) ||
    notRestorable(archive.repository.place, moment, others)
  )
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
