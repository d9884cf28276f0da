// Lineage: tells whether a position of a change feed belongs to the history of this database. A sequence alone does not,
// because a copy of the database gives out the same sequences for other writes.
//
// 1. A *lineage* is one history of writes. Its random id is stored as `line`. A checkpoint, a restored backup and a
//    repaired database begin a new lineage when they are first opened for writing. The lineage of a cluster is named
//    after the cluster's id, which a recovery changes.
// 2. A new lineage skips a wide, random range of sequences. So a bare sequence of another lineage is almost certainly
//    before the start of the log or after its end.
// 3. Each open for writing begins a *session* with a random id. A position names the session that has written its
//    sequence. That reveals a directory that was copied or rolled back without varve, and writes that a crash has lost.
//    A cluster has no sessions, because it never takes back a committed write.
// 4. `restoreIfMissing` also restores the end of the log. The lineages that have written it are the *ancestors*, and
//    their positions stay valid.
// 5. A database may take over the archive of its *predecessors*. A copy has none, unless it was made with
//    `takeOverArchive`. A cluster has those of the directory that it began with, and that directory's own lineage.

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import { encodeToken, type ResumePoint, unnamed } from '../../base/resume-token.ts'
import { type Ancestor, type FlushedState, type Lineage, plusSession, type Version } from './version.ts'

export type { Lineage }

type Random = (bytes: number) => Uint8Array

const originsMax = 64
/** Above this sequence no more are skipped, so that they stay safe integers. That takes over 4 000 copies of copies. */
const skippingSequenceMax = 2 ** 52

/** The fewest sequences that a new lineage skips. */
export const gapMin: number = 2 ** 32

const idOf = (random: Random, bytes: number): string => Buffer.from(random(bytes)).toString('hex')

export const newLineage = (random: Random): Lineage => ({ line: idOf(random, 8), sessions: [] })

const ofEarlierVersions: Lineage = { line: unnamed, sessions: [] }

export function lineageOf({ member, lineage = ofEarlierVersions }: Version): Lineage {
  if (member === undefined) return lineage
  return {
    line: `c${(native.crc32c(Buffer.from(member.clusterId)) >>> 0).toString(16)}`,
    sessions: [],
    ancestors: lineage.ancestors
  }
}

/** The lineage itself, and the known lineages that its data has come from. */
export function ancestryOf({ line, fork, origins = [] }: Lineage = ofEarlierVersions): string[] {
  return [line, fork?.origin.line ?? unnamed, ...origins].filter((one) => one !== unnamed)
}

/** The lineage itself, and those whose archive it may take over. */
export function predecessorsOf({ line, fork, predecessors = [] }: Lineage = ofEarlierVersions): string[] {
  const fenced = fork?.seal === undefined ? unnamed : fork.origin.line
  return [line, fenced, ...predecessors].filter((one) => one !== unnamed)
}

const joined = (newer: readonly string[], older: readonly string[] = []): string[] =>
  [...new Set([...newer, ...older])].slice(0, originsMax)

export const withOrigins = (lineage: Lineage, lines: readonly string[]): Lineage =>
  lines.length === 0 ? lineage : { ...lineage, origins: joined(lines, lineage.origins) }

/** For a member that continues the data of `former`, which is that of another member or of a former cluster. */
export function continuing(lineage: Lineage = ofEarlierVersions, former: Lineage): Lineage {
  const predecessors = joined(predecessorsOf(former), lineage.predecessors)
  return { ...withOrigins(lineage, ancestryOf(former)), predecessors }
}

/** A copy of a member does not share the cluster's lineage, because it may have entries that were never committed. */
export function lineageOfCopy(version: Version, takesOver: boolean): Lineage {
  const { member, lineage = ofEarlierVersions } = version
  const kept =
    member === undefined
      ? lineage
      : { ...ofEarlierVersions, origins: joined([lineageOf(version).line], ancestryOf(lineage)) }
  return { ...kept, predecessors: takesOver ? ancestryOf(kept) : undefined, ended: lineage.ended ?? 'copied' }
}

/**
 * The position at which a new lineage begins. It has the next index, so recovery discards a log that ends before it.
 */
export function skipped(flushed: FlushedState, random: Random): FlushedState {
  const gap = flushed.sequence > skippingSequenceMax ? 0 : gapMin + Buffer.from(random(5)).readUIntLE(0, 5)
  return { ...flushed, index: flushed.index + 1, term: Math.max(1, flushed.term), sequence: flushed.sequence + gap }
}

/** REQUIRES: the lineage of the version has ended, so all of its entries are in tables. */
export function withNewLineage(version: Version, random: Random): Version {
  const ended = lineageOf(version)
  // `fork` names only the parent of a copy, and the backups of earlier generations have to be recognised too.
  const before = withOrigins(ended, ancestryOf({ ...ended, line: unnamed }))
  const flushed = skipped(version.flushed, random)
  const origin = pointAt(before, version.flushed.sequence)
  const fork = { origin, sequence: flushed.sequence, ...(before.seal !== undefined && { seal: before.seal }) }
  return { ...version, flushed, lineage: { ...renamed(before, random), ...(before.ended === 'copied' && { fork }) } }
}

/** A new lineage that keeps only where the data has come from. */
export function renamed({ origins, predecessors }: Lineage, random: Random): Lineage {
  return { ...newLineage(random), ...(origins && { origins }), ...(predecessors && { predecessors }) }
}

/** Begins a session after this sequence. */
export function withSession(lineage: Lineage | undefined, sequence: number, random: Random): Lineage {
  const { ended: _, ...rest } = lineage ?? newLineage(random)
  return plusSession(rest, [idOf(random, 4), sequence])
}

export function pointAt({ line, sessions }: Lineage, sequence: number): ResumePoint {
  return { line, session: sessions.findLast(([, after]) => after < sequence)?.[0] ?? unnamed, sequence }
}

const ancestorAt = ({ ancestors }: Lineage, sequence: number): Ancestor | undefined =>
  ancestors?.find(({ next }) => sequence < next)

/** Like `pointAt`, but it names an ancestor if that has written the sequence. */
const writtenAt = (lineage: Lineage, sequence: number): ResumePoint =>
  pointAt(ancestorAt(lineage, sequence) ?? lineage, sequence)

export const tokenAt = (lineage: Lineage, sequence: number): string => encodeToken(writtenAt(lineage, sequence))

function names(point: ResumePoint, { line, session, sequence }: ResumePoint): boolean {
  if (point.sequence !== sequence) return false
  return point.line === unnamed || (point.line === line && (point.session === session || session === unnamed))
}

/** Whether the position is a state of this lineage, which ends at `lastSequence`. */
export function isInHistory(point: ResumePoint, lineage: Lineage, lastSequence: number): boolean {
  return point.sequence <= lastSequence && names(point, pointAt(lineage, point.sequence))
}

/** The sequence after which a feed continues. Throws VARVE_HISTORY_GONE for a position of another history. */
export function sequenceOf(point: ResumePoint, lineage: Lineage, lastSequence: number): number {
  const { fork } = lineage
  if (fork !== undefined && names(point, fork.origin)) return fork.sequence
  const ancestor = ancestorAt(lineage, point.sequence)
  if (isInHistory(point, ancestor ?? lineage, ancestor?.last ?? lastSequence)) {
    // If a lineage has written nothing, its first state is its last one, too.
    return (lineage.ancestors ?? []).reduce((at, { last, next }) => (at === last ? next : at), point.sequence)
  }
  const position = point.line === unnamed ? `Sequence ${point.sequence}` : `The token ${encodeToken(point)}`
  throw notInHistory(position, lastSequence)
}

/** `position` begins the message. */
export function notInHistory(position: string, lastSequence: number): VarveError {
  return new VarveError(
    'VARVE_HISTORY_GONE',
    `${position} is not part of the history of this database, which ends at sequence ${lastSequence}. It belongs to ` +
      'other data, or the database was restored, repaired or has lost writes since. Copy the entries again, and begin a new feed.'
  )
}

/** `sequenceOf` for a position that was reached under an earlier lineage of the same directory. */
export function carriedOver(sequence: number, before: Lineage, lineage: Lineage, lastSequence: number): number {
  return before === lineage ? sequence : sequenceOf(writtenAt(before, sequence), lineage, lastSequence)
}
