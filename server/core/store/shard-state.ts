// ShardState: the record `shard` of a member, in memory.
//
// 1. Each source of the store carries the ownership of the state that it shows. That of a decision includes the entries
//    that are only proposed, and the earlier decisions of its batch.
// 2. The commands of clients (execute/slots.ts), `putZeroCopy` and `getRespEncoded` are checked against it.
//    All other calls of the store reach every key, which is how a move copies and deletes them.

import { assert, putFlags, type Source, type Spans } from '../../../lib/internal/base.ts'
import { Workspace, type Write } from '../../../lib/internal/workspace.ts'
import { type MoveMarker, moveMarkerKey } from '../../base/topology/shards/moves.ts'
import { Ownership } from '../../base/topology/shards/ownership.ts'
import { parseRecord, type ShardRecord, shardRecordKey } from '../../base/topology/shards/record.ts'
import { withoutSuperseded } from '../../base/topology/shards/suspension.ts'
import { slotAt } from '../../base/topology/slots.ts'
import { needsRequests } from './signals.ts'
import { type BasicStore, type DecisionView, type ShardState, systemDatabase } from './store.ts'

export type { ShardState }

/** A source of a member. */
export interface OwnedSource extends Source {
  readonly ownership?: Ownership | undefined
}

const recordKey = Buffer.from(shardRecordKey)
/** The workspaces that may have a write of the record. */
const changed = new WeakSet<Workspace>()
const parsed = new WeakMap<Write, Ownership>()

export const isRecordWrite = (write: Write): boolean =>
  write.space === systemDatabase && 'key' in write && write.key === recordKey

export function ownershipAfter(write: Write): Ownership | undefined {
  assert(isRecordWrite(write), 'the write is not of the record of a shard')
  if (write.type !== 'put') return undefined
  if (!parsed.has(write)) parsed.set(write, new Ownership(write.value.toString()))
  return parsed.get(write)
}

/** Undefined if the store is not a shard in that state. */
export function ownershipIn(source: OwnedSource): Ownership | undefined {
  if (source.original !== undefined) return ownershipIn(source.original)
  if (!(source instanceof Workspace)) return source.ownership
  const write = changed.has(source) ? source.writes.findLast(isRecordWrite) : undefined
  return write === undefined ? ownershipIn(source.beneath(systemDatabase).source) : ownershipAfter(write)
}

/**
 * The only way to write the record, so no record serves a slot against its own map. A full disk accepts it, because a
 * move can make room.
 */
export function writeRecord(workspace: Workspace, record: ShardRecord | undefined): void {
  changed.add(workspace)
  if (record === undefined) workspace.del(systemDatabase, recordKey)
  else {
    const value = Buffer.from(JSON.stringify(withoutSuperseded(parseRecord(record), workspace.nowMs)))
    workspace.put(systemDatabase, recordKey, value, undefined, putFlags.shrinking)
  }
}

/** A full disk accepts it, so that slots can leave a full shard. */
export function putMarker(workspace: Workspace, marker: MoveMarker): void {
  const value = Buffer.from(JSON.stringify(marker))
  workspace.put(systemDatabase, Buffer.from(moveMarkerKey), value, undefined, putFlags.shrinking)
}

/** The index of the first item whose key is not served, or `count`. Each item has `width` numbers in `spans`. */
export function servedEnd({ source, spans, from, count }: Spans, width: 2 | 4, ownership: Ownership): number {
  for (let i = from; i < count; i++) {
    const start = spans[width * i] as number
    if (!ownership.serves(slotAt(source, start, start + (spans[width * i + 1] as number)))) return i
  }
  return count
}

export function checkServed(puts: Spans, ownership: Ownership | undefined): void {
  if (ownership !== undefined && servedEnd(puts, 4, ownership) < puts.count) throw needsRequests
}

export class MemberShard implements ShardState {
  ownership: Ownership | undefined
  throttle: ShardState['throttle']
  readonly #store: Pick<BasicStore, 'decide'>
  readonly #visible: () => Ownership | undefined
  readonly #listeners = new Set<() => void>()

  constructor(store: Pick<BasicStore, 'decide'>, visible: () => Ownership | undefined) {
    this.#store = store
    this.#visible = visible
    this.update()
  }

  get record(): ShardRecord | undefined {
    return this.ownership?.fault === undefined ? this.ownership?.record : undefined
  }

  recordIn(source: Source): ShardRecord | undefined {
    return ownershipIn(source)?.record
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  change(...[change, cost]: Parameters<ShardState['change']>): Promise<void> {
    const decide = (view: DecisionView): void => {
      const record = this.recordIn(view.workspace)
      const next = change(record, view)
      if (next !== record) writeRecord(view.workspace, next)
    }
    return this.#store.decide({ ...cost, keys: [], decide })
  }

  /** Has to be called when the stored record may have changed. */
  update(): void {
    const before = this.ownership
    try {
      this.ownership = this.#visible()
    } catch {
      // Reads and writes fail in the same way. The member calls this again after a pause, or after the repair of its tables.
    }
    if (this.ownership !== before) for (const listener of [...this.#listeners]) listener()
  }
}
