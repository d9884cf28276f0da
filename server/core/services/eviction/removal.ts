// Deletes the keys that the evictor has chosen. The deletes are decisions in the store's queue, so they never fall into
// a script or transaction, and watches, tracking, feeds and followers see them like those of DEL.
import { deleteSubkeysAt, RemovalStore } from '../../../../lib/internal/collections.ts'
import type { Evictor, Victim } from '../../../../lib/internal/eviction.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import { orIfLong, writeInSlices } from '../../store/long-decisions.ts'
import { ownershipIn } from '../../store/shard-state.ts'
import { databaseIndexes, type Key, type Store, systemDatabase } from '../../store/store.ts'
import type { Notifications } from '../notifications/notifications.ts'

export interface RemovalContext {
  readonly store: Store
  readonly notifications: Notifications
  readonly statistics: { readonly counts: { keysEvicted: number } }
}

interface Removal extends RemovalContext {
  readonly evictor: Evictor
  /** It is asked at the place of each decision in the log. */
  readonly mayEvict: (workspace: Workspace) => boolean
}

/** The work of a delete and the limit for a decision, in units of about a microsecond. */
const units = { key: 4, collection: 100, decision: 500 } as const
/** A decision also deletes the index entries of its victims, and that work grows with their size. */
const indexedBytesMax = 8 * 2 ** 10

/** The victims that one decision deletes. They are all in one space. */
interface VictimBatch {
  readonly space: string
  readonly victims: Victim[]
  units: number
  bytesLeft: number
}

/** Resolves to the number of deleted keys. */
export async function removeVictims(context: Removal, victims: readonly Victim[]): Promise<number> {
  const { store, statistics, mayEvict } = context
  const decisions = batchesOf(victims, store).map(async (batch) => {
    const writesOf = (isBrief: boolean) => (workspace: Workspace) => ({
      result: mayEvict(workspace) ? remove(context, batch, workspace, isBrief) : 0
    })
    const brief = store.decide({
      database: databaseOf(store, batch.space),
      keys: batch.victims.map(({ key }) => key),
      count: batch.victims.length,
      units: batch.units,
      decide: ({ workspace }) => store.indexes.runBriefly(workspace, writesOf(true))
    })
    const count = await orIfLong(brief, () => writeInSlices(store, writesOf(false)))
    statistics.counts.keysEvicted += count
    return count
  })
  return (await Promise.all(decisions)).reduce((sum, count) => sum + count, 0)
}

function batchesOf(victims: readonly Victim[], store: Store): VictimBatch[] {
  const batches: VictimBatch[] = []
  for (const victim of victims) {
    let batch = batches.findLast(({ space }) => space === victim.space)
    if (batch === undefined || batch.units >= units.decision || batch.bytesLeft <= 0) {
      const isIndexed = store.indexes.mayExistIn(databaseOf(store, victim.space))
      batch = {
        space: victim.space,
        victims: [],
        units: 0,
        bytesLeft: isIndexed ? indexedBytesMax : Number.POSITIVE_INFINITY
      }
      batches.push(batch)
    }
    batch.victims.push(victim)
    batch.bytesLeft -= victim.bytes
    batch.units += victim.hasSubkeys ? units.collection : units.key
  }
  return batches
}

/** SWAPDB changes the result. It ends its batch, so no decision sees a swap that is not stored. */
const databaseOf = ({ library, databases }: Store, space: string): number =>
  databaseIndexes.findIndex((database) => (library?.spaceOf(database) ?? databases.nameOf(database)) === space)

function remove(
  { store, notifications, evictor }: Removal,
  { space, victims }: VictimBatch,
  workspace: Workspace,
  isBrief: boolean
): number {
  const database = databaseOf(store, space)
  const ownership = ownershipIn(workspace)
  const isServed = (key: Key): boolean => ownership?.serves(slotOf(key)) ?? true
  const effects = { database, afterWrite: (call: () => void) => workspace.afterWrite(call) }
  const leadMs = store.cluster?.time?.leadMs ?? 0
  const collections = new RemovalStore({ workspace, systemSpace: systemDatabase, leadMs }, units.decision)
  collections.space = database
  collections.spaceName = space
  if (store.indexes.mayExistIn(database)) evictor.noteRemoval(victims)
  let count = 0
  // The evictor knows only applied writes, and a leader decides on top of those that it has proposed. Work in slices
  // has to read each victim, or it would not notice that a program which shares the database writes it meanwhile.
  const isUnchanged = isBrief && store.cluster === undefined ? evictor.unchangedTest() : () => false
  for (const victim of victims) {
    const { key, sequence, hasSubkeys } = victim
    if (!isServed(key) || workspace.hasWriteOf(database, key)) continue
    if (hasSubkeys || !isUnchanged(victim)) {
      const entry = workspace.get(database, key, false)
      // A key that was written after its choice is in use, and may have lost its expiry time.
      if (entry?.sequence !== sequence) continue
      if (entry.isTyped) deleteSubkeysAt(collections, key)
    }
    workspace.del(database, key)
    notifications.notified('evicted', key, effects)
    count++
  }
  return count
}
