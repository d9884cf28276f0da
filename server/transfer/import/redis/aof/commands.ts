// The commands of the scratch server: those of varve that work on data, and some that only a replay needs.
import { collectionOf, combineInto, StoredSet, StoredSortedSet } from '../../../../../lib/internal/collections.ts'
import { store } from '../../../../commands/base/collections.ts'
import type { Command } from '../../../../commands/base/command.ts'
import { commands } from '../../../../commands/table.ts'
import { allKeys, argument } from '../../../../protocol/description.ts'
import { markCommand } from './marks.ts'
import { streamCommands } from './streams.ts'

const members: Command = {
  name: 'AOF.MEMBERS',
  arity: 3,
  flags: ['write'],
  keyFlags: ['OW update', 'RO access'],
  keys: allKeys,
  group: 'set',
  summary: 'Stores the members of a set or sorted set as a set.',
  usage: 'destination key',
  *run(db, args) {
    const result = new StoredSet(db.collections, argument(args, 0), undefined)
    const entry = db.getAny(argument(args, 1))
    const collection = entry && collectionOf(db.collections, argument(args, 1), entry)
    if (collection instanceof StoredSet || collection instanceof StoredSortedSet)
      yield* combineInto(result, { operation: 'union', operands: [{ collection, weight: 1 }], aggregate: 'sum' })
    return yield* store(db, result, 'sunionstore')
  }
}

/** A file must not reach the network or the settings. */
const isOnData = ({ name, run, group }: Command): boolean =>
  ['FUNCTION', 'SCRIPT', 'XGROUP'].includes(name) || (run !== undefined && group !== 'varve' && name !== 'MIGRATE')

export const scratchCommands: ReadonlyMap<string, Command> = new Map(
  [...[...commands.values()].filter(isOnData), ...streamCommands, markCommand, members].map((one) => [one.name, one])
)
