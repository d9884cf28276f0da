// For imports that replay the commands of Redis: what some of its versions do to streams and documents in another way than varve.
import { findGroup } from '../../../../lib/internal/collections.ts'
import { argument, oneKey } from '../../../base/protocol/description.ts'
import { ok, type Reply } from '../../../base/protocol/reply.ts'
import { save, streams } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { deletion } from '../json/set.ts'
import { claimIds, pendingCommands } from '../streams/pending.ts'

const claimCreating: Command = {
  ...(pendingCommands.find(({ name }) => name === 'XCLAIM') as Command),
  name: 'AOF.XCLAIM',
  run: (db, args) => claimIds(db, args, true)
}

const setRead: Command = {
  name: 'AOF.XSETREAD',
  arity: 4,
  flags: ['write', 'allow_oom'],
  keyFlags: ['RW update'],
  keys: oneKey,
  group: 'stream',
  summary: 'Sets the number of entries that a group has read, also above the number of those that were added.',
  usage: 'key group entries-read',
  run: (db, args) => {
    const stream = streams.get(db, argument(args, 0))
    const group = findGroup(stream, argument(args, 1))
    const entriesRead = wholeNumberOf(argument(args, 2)) ?? 0n
    if (entriesRead > stream.entriesAdded) group?.moveTo({ lastId: group.lastId, entriesRead })
    save(db, stream)
    return ok
  }
}

/** The reply of AOF.JSON.DEL if the document is empty after it. */
export const leftEmpty: Reply = { kind: 'simple', text: 'EMPTY' }

export const replayCommands: readonly Command[] = [claimCreating, setRead, deletion('AOF.JSON.DEL', leftEmpty)]
