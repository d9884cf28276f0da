// Owners: the newest record that a member of each shard has applied. After each change, no slot may be served by two
// shards or owned by none, and a slot may change its owner only with a higher epoch.
import { isDeepStrictEqual } from 'node:util'
import { mergeRanges, type OwnedRange, rangeOf, slotsIn } from '../../base/topology/shards/map.ts'
import type { EndedMove, Move } from '../../base/topology/shards/moves.ts'
import type { ShardRecord } from '../../base/topology/shards/record.ts'
import { allSlots, intersectionOf, type Slots, slotsText, without } from '../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { Violation } from '../violation.ts'

/** The last step that a move has reached. `Release` lasts until the source has cleaned up, `Abort` until both have. */
export const moveSteps = ['Begin', 'Copy', 'Fence', 'TakeOver', 'Release', 'Abort'] as const
export type MoveStep = (typeof moveSteps)[number]

export interface RunningMove {
  readonly move: Move
  readonly step: MoveStep
}

const servedBy = ({ owned, move }: ShardRecord): Slots =>
  without(slotsIn(owned), move?.step === 'fenced' ? move.slots : [])

/** A repeated order may begin another move with the same id, once the source has forgotten the first. */
const moveKey = ({ id, startedAt }: Move | EndedMove): string => `${id} ${startedAt}`
const broken = (sentence: string): Violation => new Violation('one owner a slot', sentence)

export class Owners {
  /** The owner of each slot. */
  ranges: readonly OwnedRange[] = []
  /** Has a move twice if both of its shards have recorded it. */
  running: readonly RunningMove[] = []
  readonly #records = new Map<string, { readonly record: ShardRecord; readonly index: number }>()
  readonly #outcomes = new Map<string, EndedMove['outcome']>()

  rangeOf(key: string | Buffer): OwnedRange {
    return rangeOf(this.ranges, slotOf(Buffer.from(key))) as OwnedRange
  }

  count(outcome: EndedMove['outcome']): number {
    return [...this.#outcomes.values()].filter((one) => one === outcome).length
  }

  /** A member has this record after the entry `index`. Returns whether that is news. Throws a Violation. */
  note(record: ShardRecord, index: number): boolean {
    const before = this.#records.get(record.shardId)
    if (index <= (before?.index ?? 0)) return false
    this.#records.set(record.shardId, { record, index })
    const records = [...this.#records.values()].map((known) => known.record)
    if (records.length < record.map.shards.length) return false
    if (!isDeepStrictEqual(record.owned, before?.record.owned))
      this.ranges = mergeRanges(...records.map(({ owned }) => owned), this.ranges)
    this.#check(record, records)
    for (const ended of record.ended) {
      if ((this.#outcomes.get(moveKey(ended)) ?? ended.outcome) !== ended.outcome)
        throw broken(`The move ${ended.id} is both done and aborted.`)
      this.#outcomes.set(moveKey(ended), ended.outcome)
    }
    this.running = records.flatMap(({ move }) => (move === undefined ? [] : { move, step: this.#stepOf(move) }))
    return true
  }

  #check(changed: ShardRecord, records: readonly ShardRecord[]): void {
    const { shardId } = changed
    if (changed.suspension !== undefined || changed.outdated !== undefined)
      throw new Violation('a copy changes nothing', `The original of shard ${shardId} has stopped serving slots.`)
    const served = servedBy(changed)
    for (const other of records) {
      const shared = other === changed ? [] : intersectionOf(served, servedBy(other))
      if (shared.length > 0) throw broken(`The shards ${shardId} and ${other.shardId} both serve ${slotsText(shared)}.`)
    }
    const unowned = without(allSlots, slotsIn(records.flatMap(({ owned }) => owned)))
    if (unowned.length > 0) throw broken(`No shard owns ${slotsText(unowned)}.`)
    const outdated = without(served, slotsIn(this.ranges.filter((range) => range.shardId === shardId)))
    if (outdated.length > 0)
      throw broken(`The shard ${shardId} serves ${slotsText(outdated)} without the highest epoch.`)
  }

  #stepOf(move: Move): MoveStep {
    const stepIn = (shardId: string): Move['step'] | undefined => {
      const recorded = this.#records.get(shardId)?.record.move
      return recorded?.id === move.id ? recorded.step : undefined
    }
    const outcome = this.#outcomes.get(moveKey(move))
    if (outcome === 'aborted') return 'Abort'
    if (stepIn(move.sourceId) === 'fenced') return outcome === 'done' ? 'TakeOver' : 'Fence'
    if (outcome === 'done') return 'Release'
    return stepIn(move.targetId) === 'receiving' ? 'Copy' : 'Begin'
  }
}
