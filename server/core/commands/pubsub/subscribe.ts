// SUBSCRIBE, UNSUBSCRIBE, PUBLISH and PUBSUB, with their forms for patterns and shard channels: messages between
// clients, as in Redis.

import { atOnce, renewingCounter, type WorkCounter } from '../../../../lib/internal/base.ts'
import { type Arguments, allKeys, argument, oneKey } from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import { HeldItems } from '../../../base/protocol/held-items.ts'
import { arrayReply, errorReply, integerReply, type Reply, valueReply } from '../../../base/protocol/reply.ts'
import { heldBytesMin, requestSetting } from '../../../base/protocol/request.ts'
import {
  type ChannelKind,
  reportedCount,
  type SubscriptionKind,
  subscriptionReply
} from '../../services/pubsub/broker.ts'
import { keyBytesMax } from '../../store/store.ts'
import type { Caller } from '../base/caller.ts'
import { type AdmittedRequest, alsoInScripts, type Command, outsideTransactions } from '../base/command.ts'
import { container } from '../base/container.ts'
import { arrayForEach, type Pausing, withPauses } from '../base/many-arguments.ts'
import { notLocal } from '../base/slots.ts'
import { canSubscribe } from './rights.ts'
import { channelRefusal, dismissSubscriber } from './slots.ts'

/** One reply for each name. Many are encoded at once, because their objects would fill the heap. */
function repliesFor({ version }: Caller, names: Arguments, replyOf: (name: Buffer, i: number) => Reply): Reply {
  const first = replyOf(names[0] as Buffer, 0)
  const others = new HeldItems(version)
  for (let i = 1; i < names.length; i++) others.add(replyOf(names[i] as Buffer, i))
  // CLIENT REPLY has to recognize a confirmation.
  return { kind: 'many', replies: [first, ...others.take()] }
}

/** The approximate memory of the reply for one name, which even a repeated name takes. */
const replyBytes = 512
/** A request may have this many names, whatever memory the connections use. */
const namesMin = 2 ** 20

function namesRefusal(caller: Caller, { length }: Arguments): Reply | undefined {
  if (length <= namesMin || caller.hasRoomFor(replyBytes * length)) return undefined
  return errorReply(`the request has too many names; divide it, or raise ${requestSetting}`, 'TOO_LARGE')
}

/** It sends one reply for each name, which does not fit into the reply of EXEC, so it is refused in a transaction. */
function subscription(name: string, kind: SubscriptionKind, summary: string): Command {
  return {
    name,
    arity: -2,
    flags: ['pubsub', 'no_multi', 'subscribed'],
    channels: allKeys,
    ...(kind === 'shardChannels' && { shardChannels: allKeys }),
    group: 'pubsub',
    summary,
    usage: kind !== 'patterns' ? 'channel [channel ...]' : 'pattern [pattern ...]',
    // The slot may have moved since the request was admitted.
    serve: (caller, names) =>
      outsideTransactions(caller) ??
      namesRefusal(caller, names) ??
      channelRefusal(name, names, caller) ??
      dismissSubscriber(names, caller) ??
      subscribeAll(caller, name.toLowerCase(), kind, names)
  }
}

function subscribeAll(caller: Caller, word: string, kind: SubscriptionKind, names: Arguments): Reply {
  const { broker } = caller.server
  let isFull = false
  return repliesFor(caller, names, (name, i) => {
    isFull ||= hasMany(caller) && !caller.mayKeep(replyBytes * i)
    if (name.length > keyBytesMax) return errorReply(`the name is longer than ${keyBytesMax} bytes`)
    // The rights may have changed while the request waited behind others.
    if (!canSubscribe(caller.access, kind, name)) return revoked
    return isFull ? tooMany : subscriptionReply(word, name, broker.subscribe(caller, kind, name))
  })
}

const revoked = errorReply('this user has no permissions to access one of the channels used as arguments', 'NOPERM')

/** Below these sizes, a connection may subscribe whatever memory the others use. */
const hasMany = (caller: Caller): boolean =>
  caller.subscriptionCount >= 10_000 || caller.server.broker.bytesOf(caller) > heldBytesMin
const tooMany = errorReply(`too many subscriptions; raise ${requestSetting}`)

function unsubscription(name: string, kind: SubscriptionKind, summary: string): Command {
  return {
    name,
    arity: -1,
    flags: ['pubsub', 'no_multi', 'subscribed'],
    ...(kind === 'shardChannels' && { shardChannels: allKeys }),
    group: 'pubsub',
    summary,
    usage: kind !== 'patterns' ? '[channel ...]' : '[pattern ...]',
    serve: (caller, names) =>
      outsideTransactions(caller) ??
      namesRefusal(caller, names) ??
      unsubscribeAll(caller, name.toLowerCase(), kind, names)
  }
}

/**
 * Ends the named subscriptions, or without names all of this kind. There is always at least one reply, because clients
 * wait for it.
 */
function unsubscribeAll(caller: Caller, word: string, kind: SubscriptionKind, names: Arguments): Reply {
  const { broker } = caller.server
  const left = names.length > 0 ? names : [...caller[kind].values()]
  if (left.length === 0) return subscriptionReply(word, undefined, reportedCount(caller, kind))
  return repliesFor(caller, left, (name) => subscriptionReply(word, name, broker.unsubscribe(caller, kind, name)))
}

export const subscribe = subscription('SUBSCRIBE', 'channels', 'Subscribes to channels.')
export const psubscribe = subscription('PSUBSCRIBE', 'patterns', 'Subscribes to the channels that match patterns.')
export const unsubscribe = unsubscription('UNSUBSCRIBE', 'channels', 'Ends subscriptions to channels.')
export const punsubscribe = unsubscription('PUNSUBSCRIBE', 'patterns', 'Ends subscriptions to patterns.')
export const ssubscribe = subscription('SSUBSCRIBE', 'shardChannels', 'Subscribes to shard channels.')
export const sunsubscribe = unsubscription('SUNSUBSCRIBE', 'shardChannels', 'Ends subscriptions to shard channels.')

const nouns = { channels: 'channel', shardChannels: 'shard channel' } as const

const publication = (name: string, kind: ChannelKind): Command => ({
  name,
  arity: 3,
  flags: ['pubsub', 'fast', 'may_write'],
  channels: oneKey,
  ...(kind === 'shardChannels' && { shardChannels: oneKey }),
  group: 'pubsub',
  summary: `Sends a message to the subscribers of a ${nouns[kind]}, and returns their number on this server.`,
  usage: 'channel message',
  serve: (caller, args) =>
    channelRefusal(name, args, caller) ??
    integerReply(caller.server.publish(argument(args, 0), argument(args, 1), kind, caller)),
  inScript: (db, args) => {
    if (channelRefusal(name, args, db.caller) !== undefined) return notLocal
    const { server } = db.caller
    const channel = argument(args, 0)
    const message = argument(args, 1)
    db.inCommitOrder(() => server.publish(channel, message, kind, db.caller), channel.length + message.length)
    return integerReply(server.broker.receiverCount(channel, kind, db.collections))
  }
})

/** The reply to a message that the leader has published. It counts the subscribers of the client's member. */
export const receiversOf = ({ command, args }: AdmittedRequest, { server }: Caller): Reply =>
  integerReply(server.broker.receiverCount(argument(args, 0), command.shardChannels ? 'shardChannels' : 'channels'))

export const publish = publication('PUBLISH', 'channels')
export const spublish = publication('SPUBLISH', 'shardChannels')

const grantedNames = ({ server, access }: Caller, kind: SubscriptionKind): Buffer[] =>
  server.broker.names(kind).filter((name) => canSubscribe(access, kind, name))

const channelList = (word: string, kind: ChannelKind): Command => ({
  name: `PUBSUB ${word}`,
  arity: -2,
  flags: ['pubsub'],
  group: 'pubsub',
  usage: '[<pattern>]',
  summary: `The ${nouns[kind]}s that have subscribers and match the pattern.`,
  serve: (caller, args) => withPauses(channelsOf(caller, word, kind, args, renewingCounter())),
  inScript: (db, args) => channelsOf(db.caller, word, kind, args, db.collections)
})

function* channelsOf(
  caller: Caller,
  word: string,
  kind: ChannelKind,
  [pattern, extra]: Arguments,
  counter: WorkCounter
): Pausing<Reply> {
  if (extra !== undefined)
    return errorReply(`unknown subcommand or wrong number of arguments for '${word.toLowerCase()}'. Try PUBSUB HELP.`)
  const names = grantedNames(caller, kind)
  const found = pattern === undefined ? names : yield* globOf(pattern).filter(names, (name) => name, counter)
  return arrayReply(found.map(valueReply))
}

const subscriberCounts = (word: string, kind: ChannelKind): Command => ({
  name: `PUBSUB ${word}`,
  arity: -2,
  flags: ['pubsub'],
  group: 'pubsub',
  usage: '[<channel> ...]',
  summary: `The number of subscribers of each ${nouns[kind]}, without those of patterns.`,
  serve: (caller, names) => namesRefusal(caller, names) ?? withPauses(countsOf(caller, kind, names)),
  inScript: ({ caller }, names) => namesRefusal(caller, names) ?? atOnce(countsOf(caller, kind, names))
})

const countsOf = (caller: Caller, kind: ChannelKind, names: Arguments) =>
  arrayForEach(caller, names, (name) => [
    valueReply(name),
    integerReply(canSubscribe(caller.access, kind, name) ? caller.server.broker.subscriberCount(name, kind) : 0)
  ])

const numpat: Command = {
  name: 'PUBSUB NUMPAT',
  arity: 2,
  flags: ['pubsub'],
  group: 'pubsub',
  summary: 'How many patterns are subscribed to.',
  ...alsoInScripts((caller) => integerReply(grantedNames(caller, 'patterns').length))
}

export const pubsub = container(
  { name: 'PUBSUB', group: 'pubsub', summary: 'What channels and patterns have subscribers.' },
  [
    channelList('CHANNELS', 'channels'),
    subscriberCounts('NUMSUB', 'channels'),
    numpat,
    channelList('SHARDCHANNELS', 'shardChannels'),
    subscriberCounts('SHARDNUMSUB', 'shardChannels')
  ]
)
