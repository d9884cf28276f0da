// PING [message] replies with PONG or the message, ECHO message with the message, as in Redis.

import { argument } from '../../../base/protocol/description.ts'
import { arrayReply, errorReply, pong, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { subscriptionsOf } from '../../services/pubsub/broker.ts'
import type { Command } from '../base/command.ts'

export const ping: Command = {
  name: 'PING',
  arity: -1,
  flags: ['fast', 'subscribed'],
  group: 'connection',
  summary: 'Asks whether the server answers.',
  usage: '[message]',
  run: ({ caller }, [message, ...more]) => {
    if (more.length > 0) return errorReply("wrong number of arguments for 'ping' command")
    // In RESP2 only the form distinguishes replies from messages, so a subscriber gets the form of a message.
    if (caller.version === 2 && subscriptionsOf(caller) > 0)
      return arrayReply([textValue('pong'), message === undefined ? textValue('') : valueReply(message)])
    return message === undefined ? pong : valueReply(message)
  }
}

export const echo: Command = {
  name: 'ECHO',
  arity: 2,
  flags: ['fast'],
  group: 'connection',
  summary: 'Returns its argument.',
  usage: 'message',
  run: (_, args) => valueReply(argument(args, 0))
}
