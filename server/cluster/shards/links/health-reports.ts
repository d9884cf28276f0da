// HealthReports: what the leaders have said about their shards in their answers to the announcer. A leader tells other
// shards of its own health, and its followers of all that it knows.
import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import {
  clusterHealthOf,
  healthOfRecord,
  type KnownHealth,
  problemOf,
  type ShardHealth
} from '../../../base/topology/shards/health.ts'
import { allSlots, intersectionOf, parseSlots, slotsText, unionOf } from '../../../base/topology/shards/slot-set.ts'
import { leads } from '../../../base/topology/view.ts'
import type { LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'

const encode = (health: ShardHealth): Fields => ({
  ...health,
  missing: slotsText(health.missing),
  contested: slotsText(health.contested)
})

const decode = ({ missing, contested, reason, unreachable }: Fields): ShardHealth => ({
  missing: intersectionOf(allSlots, unionOf(parseSlots(String(missing)))),
  contested: intersectionOf(allSlots, unionOf(parseSlots(String(contested)))),
  reason: typeof reason === 'string' ? reason : undefined,
  unreachable: Array.isArray(unreachable) ? unreachable.map(String) : []
})

/** A member that cannot read its record serves no slot. */
function unreadable(reason: string): KnownHealth {
  const own = { missing: allSlots, contested: [], reason }
  return { own, ownProblem: reason, unowned: allSlots, contested: [], unreachable: [], problems: [reason] }
}

export class HealthReports {
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #isReachable: (shardId: string) => boolean
  readonly #told = new Map<string, ShardHealth>()

  constructor(context: LinksContext, live: LiveMap, isReachable: (shardId: string) => boolean) {
    this.#context = context
    this.#live = live
    this.#isReachable = isReachable
  }

  /** Undefined if the group is no shard. */
  get known(): KnownHealth | undefined {
    const fault = this.#context.state.ownership?.fault
    if (fault !== undefined) return unreadable(fault)
    const { map, ownId } = this.#live
    const own = this.#own()
    if (map === undefined || ownId === undefined || own === undefined) return undefined
    const ownProblem = problemOf(this.#live.own?.name ?? 'This removed shard', own)
    return { ...clusterHealthOf(map, new Map([[ownId, own], ...this.#others()])), own, ownProblem }
  }

  answerTo(callerId: string): Fields {
    const { ownId } = this.#live
    const own = this.#own()
    if (ownId === undefined || own === undefined) return {}
    const others = callerId === ownId ? this.#others() : []
    return { ...Object.fromEntries(others.map(([id, health]) => [id, encode(health)])), [ownId]: encode(own) }
  }

  learn(shardId: string, answer: unknown): void {
    if (shardId === this.#live.ownId) this.#told.clear()
    for (const id of this.#told.keys()) if (id === shardId || !this.#live.shard(id)) this.#told.delete(id)
    for (const [id, fields] of Object.entries(fieldsOf(answer))) this.#told.set(id, decode(fieldsOf(fields)))
  }

  #own(): ShardHealth | undefined {
    const { state, view } = this.#context
    const { map, own, others } = this.#live
    if (state.record === undefined || map === undefined) return undefined
    const recorded = healthOfRecord(state.record, map)
    // The map of a follower can be ahead of its record, so its leader judges the slots.
    const isJudge = leads(view) || own === undefined || recorded.reason !== undefined
    const unreachable = others.map(({ id }) => id).filter((id) => !this.#isReachable(id))
    return { ...(isJudge ? recorded : (this.#told.get(own.id) ?? healthOfRecord(state.record))), unreachable }
  }

  /** A removed shard gets no answers, so what it was told is out of date. So is the list of a shard that is unreachable. */
  #others(): [string, ShardHealth][] {
    const { own, others } = this.#live
    return (own === undefined ? [] : others).flatMap(({ id }): [string, ShardHealth][] => {
      const health = this.#told.get(id)
      return health === undefined ? [] : [[id, this.#isReachable(id) ? health : { ...health, unreachable: [] }]]
    })
  }
}
