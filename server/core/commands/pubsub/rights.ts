// Ends subscriptions that the user of a connection is not granted, after a change of its rights or of the user.
import { type Access, canAccessChannel, canAccessPattern } from '../../auth/access.ts'
import {
  type SubscriptionKind,
  subscriptionKinds,
  subscriptionReply,
  wordPrefixes
} from '../../services/pubsub/broker.ts'
import type { Caller } from '../base/caller.ts'

export const canSubscribe = (access: Access, kind: SubscriptionKind, name: Buffer): boolean =>
  kind === 'patterns' ? canAccessPattern(access, name) : canAccessChannel(access, name)

const revokedNames = (caller: Caller, kind: SubscriptionKind): Buffer[] =>
  [...caller[kind].values()].filter((name) => !canSubscribe(caller.access, kind, name))

/** As in Redis, the connections are closed: their clients subscribe again and get an error that names the cause. */
export function closeRevokedSubscribers(callers: Iterable<Caller>): void {
  for (const caller of callers) {
    if (caller.access.isEveryChannel) continue
    if (subscriptionKinds.every((kind) => revokedNames(caller, kind).length === 0)) continue
    caller.server.broker.leave(caller)
    caller.link.destroy()
  }
}

/** For a connection that has logged in as another user. It gets the same messages as after UNSUBSCRIBE. */
export function endRevokedSubscriptions(caller: Caller): void {
  for (const kind of subscriptionKinds) {
    for (const name of revokedNames(caller, kind)) {
      const left = caller.server.broker.unsubscribe(caller, kind, name)
      caller.push(subscriptionReply(`${wordPrefixes[kind]}unsubscribe`, name, left))
    }
  }
}
