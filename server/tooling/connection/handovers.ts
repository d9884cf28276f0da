// Takes a snapshot or a backup of each shard, such that every slot is in exactly one of them.
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { type OwnedRange, slotsIn } from '../../base/topology/shards/map.ts'
import {
  allSlots,
  intersectionOf,
  type Slots,
  slotsText,
  unionOf,
  without
} from '../../base/topology/shards/slot-set.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { mapAt, type ShardWire } from './shards.ts'

const pollMs = 50

/** In the order of the shards. */
type Owned = readonly (readonly OwnedRange[])[]

const ownedBy = (shards: readonly ShardWire[]): Promise<Owned> =>
  Promise.all(
    shards.map(async ({ shard, wire }) => {
      const found = await mapAt(wire)
      return found?.ownId === shard.id ? found.owned : []
    })
  )

/** Waits for the end of a handover, in which both shards or neither may claim a slot. */
async function partitionOf(shards: readonly ShardWire[], handoverMs: number): Promise<Owned> {
  for (const endMs = performance.now() + handoverMs; ; await sleep(pollMs)) {
    const owned = await ownedBy(shards)
    let once: Slots = []
    let twice: Slots = []
    for (const slots of owned.map(slotsIn)) {
      twice = unionOf(twice, intersectionOf(once, slots))
      once = unionOf(once, slots)
    }
    const unclear = slotsText(unionOf(twice, without(allSlots, once)))
    if (unclear === '') return owned
    if (performance.now() > endMs)
      throw exit(
        exitCodes.failed,
        `The slots ${unclear} have two owners or none. Check "varve shards status", and try again.`
      )
  }
}

/**
 * Repeats `take` until no slot has changed its owner meanwhile, which the epochs show. Resolves to its result, and to
 * the slots of each shard.
 */
export async function betweenHandovers<T>(
  shards: readonly ShardWire[],
  { attempts, handoverMs = 10_000 }: { readonly attempts: number; readonly handoverMs?: number },
  take: () => Promise<T>
): Promise<{ readonly taken: T; readonly slots: readonly Slots[] }> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    const before = await partitionOf(shards, handoverMs)
    const taken = await take()
    if (isDeepStrictEqual(before, await ownedBy(shards))) return { taken, slots: before.map(slotsIn) }
  }
  throw exit(
    exitCodes.failed,
    `Slots changed their owner during each of ${attempts} attempts. Try again when "varve shards status" shows no move.`
  )
}
