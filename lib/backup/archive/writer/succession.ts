// Decides whether a database may write to an archive that it has not written last, and where its timeline begins.
//
// Only a successor takes an archive over: the repaired or recovered form of a database that has written to it, or a
// copy that was made for that purpose.
// A replaced lineage never returns, so two databases do not take the archive from each other in turn. writers.ts decides
// between the copies of one lineage.

import { VarveError } from '../../../base/errors.ts'
import { ancestryOf, predecessorsOf } from '../../../engine/tree/lineage.ts'
import { emptyVersion } from '../../../engine/tree/version.ts'
import type { Chain } from '../log/chain.ts'
import type { Link, LogObjectHeader } from '../log/log-object.ts'
import type { LocalLog } from './local-log.ts'

const causes = {
  replaced: 'Another database has taken over the archive',
  diverged: 'A second writer or a newer copy of this directory has written to the archive',
  copied: 'This database is a copy that was made without takeOverArchive, and its original owns the archive',
  foreign: 'Another database owns the archive'
} as const

export function conflict({ bucket }: Chain, cause: keyof typeof causes): VarveError {
  return new VarveError(
    'VARVE_ARCHIVE_CONFLICT',
    `${causes[cause]} ${bucket.url}, so this database refuses writes. To keep the data of the archive, restore it. ` +
      'To keep this data, call takeOverArchive() or run "varve backup --take-over-archive", or give it another URL.'
  )
}

/** Rejects with VARVE_ARCHIVE_CONFLICT unless the database may begin a timeline after this log object. */
export async function checkSuccessor(chain: Chain, tail: Link, local: LocalLog, database: string): Promise<void> {
  const { lineage } = local
  const { seal = tail.number, origin } = lineage.fork ?? {}
  // `restoreIfMissing` must not discard what a faster container, or the former writer, has uploaded after its fence.
  const isAtOrigin = tail.lineage.line === origin?.line && tail.last.sequence === origin.sequence
  if (seal !== tail.number && !isAtOrigin) throw conflict(chain, 'replaced')
  const predecessors = predecessorsOf(local.version.lineage)
  const origins = ancestryOf(local.version.lineage)
  let isSuccessor = false
  let isCopy = false
  for await (const { link } of chain.stretches(tail.number)) {
    if (link.lineage.line === lineage.line) throw conflict(chain, 'replaced')
    isSuccessor ||= link.database === database || predecessors.includes(link.lineage.line)
    isCopy ||= origins.includes(link.lineage.line)
    // The lineage did not exist before the timeline from which it was copied.
    if (link.lineage.line === lineage.fork?.origin.line && link.takenOver !== link.series) break
  }
  if (!isSuccessor) throw conflict(chain, isCopy ? 'copied' : 'foreign')
}

/**
 * The first log object of a timeline. The timeline needs no base of its own if the local log begins with the state at
 * which the archive ends. Its moments then begin at `openedMs`, or at its first write if it has been restarted since.
 */
export async function startOf(
  tail: Link | undefined,
  local: LocalLog,
  { database, openedMs, nowMs }: { readonly database: string; readonly openedMs: number; readonly nowMs: number }
): Promise<LogObjectHeader> {
  const number = (tail?.number ?? 0) + 1
  const empty = local.isDropped(1) ? undefined : emptyVersion.flushed
  const joint = tail === undefined ? empty : await local.forkAt(tail)
  const last = joint ?? local.end
  const writtenMs = (tail && joint && (await local.timeOf(joint.index + 1))) ?? openedMs
  await local.sync(last.index)
  return {
    number,
    previous: tail?.checksum ?? 0,
    kind: 'start',
    createdMs: nowMs,
    series: (tail?.series ?? 0) + 1,
    database,
    stretch: { number, timeMs: joint === undefined ? nowMs : Math.min(openedMs, writtenMs), sequence: last.sequence },
    basesFrom: joint === undefined ? number : (tail?.basesFrom ?? 0),
    announced: tail?.announced ?? 0,
    announcedMs: tail?.announcedMs ?? 0,
    logBytes: tail?.logBytes ?? 0,
    ...local.describe(last.sequence, last)
  }
}
