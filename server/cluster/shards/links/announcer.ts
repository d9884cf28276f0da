// Announcer: keeps the maps of all members equal. A leader tells the other leaders of each change of its own shard at
// once. Once a second it sends them the digest of its map, and whole maps travel only if the digests differ. A follower
// compares with its own leader, and with all leaders while it has none.
//
//   request  { digest, map }, where the map is missing, has only the part of the caller, or is whole
//   answer   { digest, map, unreachable, failing, health }

import { isDeepStrictEqual } from 'node:util'
import { type Fields, noop } from '../../../../lib/internal/base.ts'
import type { ShardCalls } from '../../../base/topology/shards/calls.ts'
import type { Shard, ShardMap } from '../../../base/topology/shards/map.ts'
import { parseMap } from '../../../base/topology/shards/map-parser.ts'
import { leaderOf, leads } from '../../../base/topology/view.ts'
import type { LinksContext } from './context.ts'
import { HealthReports } from './health-reports.ts'
import type { LiveMap } from './live-map.ts'

interface Contact {
  /** What the next request has to carry. */
  owed?: 'part' | 'whole' | undefined
  running?: Promise<void> | undefined
  failingSinceMs?: number | undefined
}

/** Longer than an election takes. */
const unreachableMs = 3_000

export class Announcer {
  readonly health: HealthReports
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #calls: ShardCalls
  readonly #contacts = new Map<string, Contact>()
  #unreachable = new Set<unknown>()
  /** The shards whose last comparison has failed. A follower has both sets from its leader. */
  #failing = new Set<unknown>()
  #announced: ShardMap | undefined
  #hasWarned = false
  #isClosed = false

  constructor(context: LinksContext, live: LiveMap, calls: ShardCalls) {
    this.#context = context
    this.#live = live
    this.#calls = calls
    this.health = new HealthReports(context, live, (id) => this.isReachable(id))
    calls.handle('map', async ({ fields }, from) => ({ fields: this.#answer(fields, from) }))
  }

  isReachable(shardId: string): boolean {
    return !this.#unreachable.has(shardId)
  }

  /** Unlike `isReachable`, this is false after a single failure. */
  isAnswering(shardId: string): boolean {
    return !this.#failing.has(shardId) && this.isReachable(shardId)
  }

  /** On a leader, announces the changes of its members and slots. */
  update(): void {
    if (this.#isClosed || this.#live.own === undefined || !leads(this.#context.view)) return
    if (this.#live.muted !== undefined) return
    this.#describe()
    const part = this.#ownPart()
    if (isDeepStrictEqual(part, this.#announced)) return
    this.#announced = part
    void this.tell('part')
  }

  /** Resolves when each of the other shards has answered or failed. */
  async tell(what: 'part' | 'whole'): Promise<void> {
    await Promise.all(this.#live.others.map((shard) => this.#compare(shard, what)))
  }

  /** Has to be called about once a second. */
  tick(): void {
    const { view } = this.#context
    const { own, others } = this.#live
    for (const id of this.#contacts.keys()) {
      if (own !== undefined && this.#live.shard(id) !== undefined) continue
      this.#contacts.delete(id)
      this.#unreachable.delete(id)
      this.#failing.delete(id)
    }
    if (own === undefined || this.#live.muted !== undefined) return
    this.update()
    if (leads(view) && view.term < own.stamp[1]) this.#describeAfterRollback(own).catch(noop)
    for (const shard of leaderOf(view) === undefined || leads(view) ? others : [own]) void this.#compare(shard)
  }

  close(): void {
    this.#isClosed = true
  }

  /** Only one process leads in a term, so two descriptions never have the same stamp. */
  #describe(term = this.#context.view.term): void {
    const { own, map } = this.#live
    if (own === undefined || map === undefined) return
    const { ownId: leaderId } = this.#context.view
    const members = this.#context.members()
    const [generation, lastTerm, serial] = own.stamp
    if (term < lastTerm || (term === lastTerm && leaderId === own.leaderId && isDeepStrictEqual(members, own.members)))
      return
    const stamp = [generation, term, term === lastTerm ? serial + 1 : 0] as const
    this.#live.learn({ ...map, shards: [{ ...own, members, leaderId, stamp }] })
  }

  /**
   * The map has a later term than this leader. Either it is deposed, and its decision fails, or all disks of its group
   * are from before that election. It then continues the stamps of that term, so that the others find it.
   */
  async #describeAfterRollback({ stamp }: Shard): Promise<void> {
    const { state, view, log } = this.#context
    const { term } = view
    await state.change((record) => record)
    if (this.#isClosed || this.#live.muted !== undefined || !leads(view) || view.term !== term) return
    if (!this.#hasWarned)
      log.warn({ term, lastTerm: stamp[1] }, 'this shard runs on old disks, and lacks its later writes')
    this.#hasWarned = true
    this.#describe(stamp[1])
  }

  #ownPart(): ShardMap | undefined {
    const { own, map } = this.#live
    if (own === undefined || map === undefined) return map
    return { id: map.id, shards: [own], removedIds: [], ranges: map.ranges.filter(({ shardId }) => shardId === own.id) }
  }

  #compare(shard: Shard, owed?: Contact['owed']): Promise<void> {
    const contact = this.#contacts.get(shard.id) ?? {}
    this.#contacts.set(shard.id, contact)
    if (contact.owed !== 'whole') contact.owed = owed ?? contact.owed
    contact.running ??= this.#exchange(shard, contact)
    return contact.running
  }

  /** The next comparison makes up for a failed request. */
  async #exchange(shard: Shard, contact: Contact): Promise<void> {
    const live = this.#live
    do {
      const { owed } = contact
      const startMs = this.#context.clock.monotonicMs()
      contact.owed = undefined
      try {
        const fields = { digest: live.digest, map: owed && (owed === 'whole' ? live.map : this.#ownPart()) }
        const answer = await this.#calls.call(shard.id, 'map', { fields })
        const { digest, map, unreachable, failing = unreachable, health } = answer.fields
        if (map !== undefined) live.learn(parseMap(map))
        if (map !== undefined && digest !== live.digest && owed !== 'whole') contact.owed = 'whole'
        if (Array.isArray(unreachable)) this.#unreachable = new Set(unreachable)
        if (Array.isArray(failing)) this.#failing = new Set(failing)
        this.#failing.delete(shard.id)
        this.health.learn(shard.id, health)
        contact.failingSinceMs = undefined
        if (this.#unreachable.delete(shard.id))
          this.#context.log.info({ shard: shard.name }, 'a shard is reachable again')
      } catch (error) {
        this.#failing.add(shard.id)
        contact.failingSinceMs ??= startMs
        if (this.#context.clock.monotonicMs() - contact.failingSinceMs >= unreachableMs)
          this.#lost(shard, error as Error)
      }
    } while (contact.owed !== undefined && !this.#isClosed)
    contact.running = undefined
  }

  #lost({ id, name }: Shard, { message }: Error): void {
    if (this.#isClosed || id === this.#live.ownId || this.#unreachable.has(id)) return
    this.#unreachable.add(id)
    this.#context.log.warn({ shard: name, why: message }, 'a shard cannot be reached')
  }

  #answer({ digest, map }: Fields, from: string): Fields {
    const live = this.#live
    if (map !== undefined && digest !== live.digest) live.learn(parseMap(map))
    return {
      ...(digest !== live.digest && { digest: live.digest, map: live.map }),
      health: this.health.answerTo(from),
      ...(from === live.ownId && { unreachable: [...this.#unreachable], failing: [...this.#failing] })
    }
  }
}
