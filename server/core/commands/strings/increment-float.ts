// INCRBYFLOAT key number: adds to a decimal number with the precision and number format of Redis (long-double.ts).

import { argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, valueReply } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { formatLongDouble, longDoubleOf, sumOf } from '../base/long-double.ts'

const notAFloat = errorReply('value is not a valid float')
const endless = errorReply('increment would produce NaN or Infinity')
const zero = Buffer.from('0')

export const incrbyfloat: Command = {
  name: 'INCRBYFLOAT',
  arity: 3,
  flags: ['write', 'fast'],
  keys: oneKey,
  group: 'string',
  summary: 'Adds to the number at a key, which may have a fraction.',
  usage: 'key increment',
  run: (db, args) => {
    const key = argument(args, 0)
    const by = longDoubleOf(argument(args, 1))
    const entry = db.get(key)
    const before = longDoubleOf(entry?.value ?? zero)
    if (by === undefined || before === undefined) return notAFloat
    const sum = sumOf(before, by)
    if (sum === undefined) return endless
    const text = Buffer.from(formatLongDouble(sum))
    db.put(key, text, entry?.expiresAt, 'incrbyfloat')
    return valueReply(text)
  }
}
