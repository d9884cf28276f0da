// RENAME and RENAMENX key newkey: move a value with its expiry time to another key, as in Redis. RENAMENX does nothing
// if that key exists.

import { argument } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok } from '../../../base/protocol/reply.ts'
import { putMovedEntry } from '../base/collections.ts'
import type { Command } from '../base/command.ts'

const bothKeys = { first: 1, last: 2, step: 1 } as const
const noSuchKey = errorReply('no such key')

function renameCommand(name: string, summary: string, onlyToFree: boolean): Command {
  return {
    name,
    arity: 3,
    flags: onlyToFree ? ['write', 'fast', 'allow_oom'] : ['write', 'allow_oom'],
    keyFlags: ['RW access delete', onlyToFree ? 'OW insert' : 'OW update'],
    keys: bothKeys,
    group: 'generic',
    summary,
    usage: 'key newkey',
    run: (db, args) => {
      const [from, to] = [argument(args, 0), argument(args, 1)]
      const entry = db.getAny(from)
      if (entry === undefined) return noSuchKey
      if (onlyToFree && db.get(to, false) !== undefined) return integerReply(0)
      if (!from.equals(to)) {
        putMovedEntry(db, to, entry)
        db.del(from, 'rename_from')
        db.notify('rename_to', to)
      }
      return onlyToFree ? integerReply(1) : ok
    }
  }
}

export const rename = renameCommand('RENAME', 'Moves a value to another key, over what is there.', false)
export const renamenx = renameCommand('RENAMENX', 'Moves a value to another key that has none.', true)
