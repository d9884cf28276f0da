// Pub/sub on a shard. A shard channel belongs to the owner of its slot, also during a fence. A removed shard exchanges no
// messages with the others, so it redirects the requests for all channels.
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import type { Reply } from '../../../base/protocol/reply.ts'
import type { Ownership } from '../../../base/topology/shards/ownership.ts'
import { commonSlotOf, slotOf } from '../../../base/topology/slots.ts'
import { subscriptionReply } from '../../services/pubsub/broker.ts'
import type { Caller } from '../base/caller.ts'
import { crossSlot, redirectTo } from '../base/slots.ts'

/** Takes a request that publishes or subscribes. SUBSCRIBE and PSUBSCRIBE are left to `dismissSubscriber`. */
export function channelRefusal(name: string, args: Arguments, caller: Caller): Reply | undefined {
  const ownership = caller.server.store.shard?.ownership
  if (ownership === undefined) return undefined
  if (name !== 'SPUBLISH' && name !== 'SSUBSCRIBE' && !(name === 'PUBLISH' && ownership.isOutside)) return undefined
  const slot = commonSlotOf(name === 'SSUBSCRIBE' ? args : args.slice(0, 1))
  if (slot === undefined) return crossSlot
  return ownership.owns(slot) ? undefined : redirectTo(slot, caller)
}

/** ioredis ignores this redirect when it subscribes again. It chooses another node only after the connection has ended. */
export function dismissSubscriber(names: Arguments, caller: Caller): Reply | undefined {
  if (caller.server.store.shard?.ownership?.isOutside !== true) return undefined
  caller.link.close()
  return redirectTo(slotOf(argument(names, 0)), caller)
}

/** As in Redis, the client gets `sunsubscribe`, and subscribes again at the new owner. */
export function endMovedSubscriptions(caller: Caller, ownership: Ownership): void {
  for (const name of caller.shardChannels.values()) {
    if (ownership.owns(slotOf(name))) continue
    caller.push(
      subscriptionReply('sunsubscribe', name, caller.server.broker.unsubscribe(caller, 'shardChannels', name))
    )
  }
}
