// XIMPORT key [element …]: adds what ELEMENTS has returned of a stream. The commands of Redis cannot set all of that: the
// time at which a consumer was seen, or a pending entry that is gone from the stream.
import { addElement, elementAt, repeat } from '../../../../lib/internal/collections.ts'
import { argument, oneKey } from '../../../base/protocol/description.ts'
import { integerReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { saveInSlices, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'

export const ximport: Command = {
  flags: ['write'],
  keyFlags: ['RW insert'],
  keys: oneKey,
  group: 'varve',
  category: ['stream', 'varve'],
  name: 'XIMPORT',
  arity: -2,
  summary: 'Adds what ELEMENTS has returned of a stream, and returns the number of its entries.',
  usage: 'key [element ...]',
  *run(db, args) {
    const stream = streams.get(db, argument(args, 0))
    if (!stream.exists) stream.create()
    let at = 1
    yield* repeat(db.collections, () => {
      if (at === args.length) return false
      const found = elementAt(args, at)
      const [element, end] = typeof found === 'string' ? refuse(found) : found
      const fault = addElement(stream, element)
      if (fault !== undefined) refuse(fault)
      db.collections.spend(2)
      at = end
      return true
    })
    yield* saveInSlices(db, stream, 'xchange')
    return integerReply(stream.size)
  }
}
