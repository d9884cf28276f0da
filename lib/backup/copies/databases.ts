// Tells apart the databases whose backups are in one place, so that none prunes the backups of another, and a restore
// never guesses between them.
//
// 1. Backups are of one *database* if they share the IDENTITY or the lineage. So a repair changes nothing, and the members
//    of a cluster are one database. Copies of one lineage that nobody has written to, such as nightly checkpoints, are one
//    too.
// 2. A restored database is a new one. It *follows* its original if that has made no backup since the first of the copy.
// 3. A copy for tests also follows its original until that makes its next backup. So a database *replaces* the one that it
//    follows, and prunes its backups, only if it runs at the same location.
// 4. A program may restore its database at each start on a new host. To bound its backups, a database also replaces the
//    earlier generations that have made no backup for a week, but never the last generation before itself.
// 5. Clones of a disk are one database, but each writes in its own sessions. A restore asks if a backup has writes that
//    the newest one lacks, unless the directory was rolled back: it has the same location, and the two have not taken turns.

import { invalid, type VarveError } from '../../base/errors.ts'
import { type ResumePoint, unnamed } from '../../base/resume-token.ts'
import { ancestryOf, isInHistory, pointAt } from '../../engine/tree/lineage.ts'
import type { Catalogue } from './catalogue.ts'

/** Where the data of a backup has come from. */
export interface Descent {
  readonly database: string
  /** Its lineage or that of its cluster, and then the earlier ones. It is empty for a backup of version 0.2.0. */
  readonly lines: readonly string[]
  /** Whether it is a copy without writes of its own. */
  readonly isUnwritten: boolean
  /** Its last write. The copy of a member has none, because a cluster has only one history. */
  readonly point?: ResumePoint | undefined
}

export function descentOf({
  database,
  lineage,
  flushed
}: Pick<Catalogue, 'database' | 'lineage' | 'flushed'>): Descent {
  const isUnwritten = lineage?.line !== unnamed && lineage?.fork?.sequence === flushed.sequence
  const point = lineage === undefined || lineage.line === unnamed ? undefined : pointAt(lineage, flushed.sequence)
  return { database, lines: ancestryOf(lineage), isUnwritten, point }
}

export interface Described extends Descent, Pick<Catalogue, 'id' | 'createdMs' | 'location' | 'firstId'> {}

export interface BackedUp {
  /** The oldest comes first. */
  readonly backups: readonly Described[]
  readonly newest: Described
  /** The number of its first backup, which may be pruned. */
  readonly firstId: number
  readonly lines: ReadonlySet<string>
  /** The lineages that it has come from. */
  readonly origins: ReadonlySet<string>
}

const silenceMs = 7 * 86_400_000

/** REQUIRES: the oldest backup comes first. In the result, the database with the newest backup comes first. */
export function databasesOf(backups: readonly Described[]): BackedUp[] {
  const written = new Set(backups.flatMap(({ database, isUnwritten }) => (isUnwritten ? [] : database)))
  const parents = new Map<string, string>()
  const rootOf = (name: string): string => {
    const parent = parents.get(name)
    return parent === undefined ? name : rootOf(parent)
  }
  for (const { database, lines, isUnwritten } of backups) {
    const line = isUnwritten && !written.has(database) ? lines[1] && `copy of ${lines[1]}` : lines[0]
    const own = rootOf(database)
    const shared = rootOf(line ?? database)
    if (own !== shared) parents.set(own, shared)
  }
  const byRoot = new Map<string, Described[]>()
  for (const one of backups) {
    const root = rootOf(one.database)
    if (byRoot.get(root)?.push(one) === undefined) byRoot.set(root, [one])
  }
  return [...byRoot.values()].map(backedUp).sort((a, b) => b.newest.id - a.newest.id)
}

/** The number of the first of these backups, or of an earlier one of their databases that is pruned. */
export const firstIdAmong = (backups: readonly Described[]): number =>
  backups.reduce((first, { id, firstId = id }) => Math.min(first, firstId), Number.POSITIVE_INFINITY)

const backedUp = (backups: readonly Described[]): BackedUp => ({
  backups,
  newest: backups.at(-1) as Described,
  firstId: firstIdAmong(backups),
  lines: new Set(backups.flatMap(({ lines }) => lines.slice(0, 1))),
  origins: new Set(backups.flatMap(({ lines }) => lines.slice(1)))
})

const descendsFrom = (copy: BackedUp, original: BackedUp): boolean => !original.lines.isDisjointFrom(copy.origins)

const hasLocationOf = ({ backups }: BackedUp, { newest }: BackedUp): boolean =>
  newest.location !== undefined && backups.some(({ location }) => location === newest.location)

/** REQUIRES: `others` are in the order of `databasesOf`. */
function followedBy(database: BackedUp, others: readonly BackedUp[]): BackedUp[] {
  const origins = new Set(database.origins)
  let ancestor: BackedUp | undefined
  return others.filter((other) => {
    if (other.newest.id >= database.firstId) return false
    // A lineage names a limited number of origins. Its ancestors name the earlier ones.
    if (ancestor !== undefined && other.lines.isDisjointFrom(origins)) {
      for (const line of ancestor.origins) origins.add(line)
      ancestor = undefined
    }
    if (!other.lines.isDisjointFrom(origins)) ancestor = other
    // A second restore of the same original at the same location also follows the first.
    return ancestor === other || (hasLocationOf(database, other) && !database.origins.isDisjointFrom(other.origins))
  })
}

/** The backups of each database together with those of the databases that it replaces, in the order of `databasesOf`. */
export function retainedTogether(backups: readonly Described[], nowMs: number): Described[][] {
  const left = new Set(databasesOf(backups))
  const groups: Described[][] = []
  for (const database of left) {
    const followed = followedBy(database, [...left])
    const last = followed.find((other) => !hasLocationOf(database, other))
    const replaced = followed.filter(
      (other) => hasLocationOf(database, other) || (other !== last && nowMs - other.newest.createdMs > silenceMs)
    )
    for (const one of [database, ...replaced]) left.delete(one)
    groups.push([database, ...replaced].flatMap((one) => one.backups).sort((a, b) => a.id - b.id))
  }
  return groups
}

/** The databases that have no relation to the one with the newest backup, or that make backups beside their original. */
export function rivalsOfNewest(databases: readonly BackedUp[]): BackedUp[] {
  const [newest, ...others] = databases
  if (newest === undefined) return []
  const followed = new Set(followedBy(newest, others))
  return others.filter((one) => !followed.has(one) && !descendsFrom(one, newest))
}

const divergesFrom = ({ point }: Described, { lineage, flushed }: Catalogue): boolean =>
  lineage !== undefined && point?.line === lineage.line && !isInHistory(point, lineage, flushed.sequence)

/** Splits a database into the history of its `newest` backup, and the backups of its clones if it has any. */
export async function clonesOf(
  database: BackedUp,
  newest: Catalogue,
  read: (id: number) => Promise<Catalogue | undefined>
): Promise<BackedUp[]> {
  const others = database.backups.filter((one) => one.id < newest.id && divergesFrom(one, newest))
  const last = others.at(-1)
  if (last === undefined) return [database]
  const own = database.backups.filter((one) => !others.includes(one))
  const clones = [backedUp(own), backedUp(others)]
  const locations = new Set(own.map(({ location }) => location))
  if (others.some(({ location }) => location === undefined || !locations.has(location))) return clones
  const other = await read(last.id)
  return other !== undefined && own.some((one) => one.id < last.id && divergesFrom(one, other)) ? clones : [database]
}

/** As in "1-3,7". REQUIRES: the oldest backup comes first. */
export function numbersText(backups: readonly { readonly id: number }[]): string {
  const runs: [first: number, last: number][] = []
  for (const { id } of backups) {
    const run = runs.at(-1)
    if (run?.[1] === id - 1) run[1] = id
    else runs.push([id, id])
  }
  return runs.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(',')
}

export function severalDatabases(place: string, databases: readonly BackedUp[]): VarveError {
  const lines = databases.map(({ backups, newest: { id, database, createdMs } }) => {
    const made = new Date(createdMs).toISOString()
    return `\n  database ${database}: backups ${numbersText(backups)}; the newest is ${id}, made ${made}`
  })
  return invalid(
    `${place} has backups of several databases, or of clones of one. Choose one by its number, with --backup or the option backup:${lines.join('')}\n` +
      'Remove those of a database that is gone with "npx --no-install varve backups <dest> --remove <numbers>" or pruneBackups.'
  )
}
