// MapProbe: the only call that a member makes before it knows that its group is the shard. It changes nothing at the
// other side, and every member answers it.
//
//   request  { name: 'map', isInquiry: true, fields: { digest } }
//   answer   { member, run: incarnation, fields: { map } }, with the map only if the digests differ

import { randomBytes } from 'node:crypto'
import { type Fields, fieldsOf, withinMs } from '../../../../lib/internal/base.ts'
import type { ShardMember } from '../../../base/topology/shards/map.ts'
import { parseMap } from '../../../base/topology/shards/map-parser.ts'
import type { CallMessage } from '../../transport/shards/call-frames.ts'
import type { ShardConnections } from './connections.ts'
import type { LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'

/** Machines that are down delay the start of a member by this time. */
export const mapProbeMsMax = 1_500
/** All shards have nearly the same map. */
const shardsMax = 8

export class MapProbe {
  readonly #context: LinksContext
  readonly #live: LiveMap
  readonly #connections: ShardConnections
  readonly #incarnation = randomBytes(6).toString('base64')

  constructor(context: LinksContext, live: LiveMap, connections: ShardConnections) {
    this.#context = context
    this.#live = live
    this.#connections = connections
  }

  answer({ digest }: Fields): CallMessage {
    const map = digest === this.#live.digest ? undefined : this.#live.map
    return { head: { member: this.#context.view.ownId, run: this.#incarnation, fields: { map } } }
  }

  /** The live map learns the answers. */
  async askOthers(): Promise<void> {
    const shards = this.#live.others.slice(0, shardsMax)
    await Promise.allSettled(shards.map(({ id, members }) => Promise.any(members.map((one) => this.#ask(id, one)))))
  }

  /** Whether another process answers as this member of the own shard, at the address in the map. */
  async isRunning(listed: ShardMember): Promise<boolean> {
    const answer = await this.#ask(this.#live.ownId ?? '', listed).catch(() => undefined)
    return answer !== undefined && answer['member'] === listed.id && answer['run'] !== this.#incarnation
  }

  #ask(shardId: string, member: ShardMember): Promise<Fields> {
    const request = { head: { name: 'map', isInquiry: true, fields: { digest: this.#live.digest } } }
    const answer = this.#connections.call({ shardId, member, kind: 'mapProbe' }, request).then(({ head }) => {
      const { map } = fieldsOf(fieldsOf(head)['fields'])
      if (map !== undefined) this.#live.learn(parseMap(map))
      return fieldsOf(head)
    })
    return withinMs(this.#context.clock, mapProbeMsMax, answer, 'The member has not answered.')
  }
}
