// The commands of the test. All but the last run an inner command, whose only key is their first argument.
//
//   TEST.FAIL key serial COMMAND [argument ...]                 runs the command, and then throws
//   TEST.WORK key before after COMMAND [argument ...]           spends so many units of work before and after it
//   TEST.FAIL_RO, TEST.WORK_RO                                  the same for a command that reads
//   TEST.MARK serial                                            does nothing; it identifies a transaction
//
// The reference has plain forms, which throw at once and spend nothing. So its results depend neither on a rollback of
// these commands nor on a sliced execution.
import { sliceUnits } from '../../../../../lib/base/slices.ts'
import { type Arguments, argument, oneKey } from '../../../../../server/base/protocol/description.ts'
import { ok, type Reply } from '../../../../../server/base/protocol/reply.ts'
import type { Command } from '../../../../../server/core/commands/base/command.ts'
import {
  CommandRefusal,
  isSteps,
  type Keyspace,
  type Steps
} from '../../../../../server/core/commands/base/keyspace.ts'
import { commands } from '../../../../../server/core/commands/table.ts'

type Run = NonNullable<Command['run']>

function* runInner(db: Keyspace, args: Arguments, nameAt: number): Steps<Reply> {
  const run = commands.get(String(args[nameAt]))?.run as Run
  try {
    const outcome = run(db, [argument(args, 0), ...args.slice(nameAt + 1)])
    return isSteps(outcome) ? yield* outcome : outcome
  } catch (error) {
    if (error instanceof CommandRefusal) return error.reply
    throw error
  }
}

function* spend(db: Keyspace, units: number): Steps<void> {
  for (let left = units; left > 0; left -= sliceUnits) {
    db.collections.spend(Math.min(left, sliceUnits))
    if (db.isSliceOver) yield
  }
}

const failing = (isPlain: boolean): Run =>
  function* (db, args) {
    if (!isPlain) yield* runInner(db, args, 2)
    throw new Error(`failure ${args[1]}`)
  }

const working = (isPlain: boolean): Run =>
  function* (db, args) {
    if (!isPlain) yield* spend(db, Number(String(args[1])))
    const reply = yield* runInner(db, args, 3)
    if (!isPlain) yield* spend(db, Number(String(args[2])))
    return reply
  }

/** The commands of varve and those of the test. */
export function commandsOfTest(isPlain: boolean): ReadonlyMap<string, Command> {
  const common = { group: 'generic', summary: 'A command of a test.' } as const
  const added: Command[] = [
    { ...common, name: 'TEST.FAIL', arity: -4, flags: ['write'], keys: oneKey, run: failing(isPlain) },
    { ...common, name: 'TEST.FAIL_RO', arity: -4, flags: ['read'], keys: oneKey, run: failing(isPlain) },
    { ...common, name: 'TEST.WORK', arity: -5, flags: ['write'], keys: oneKey, run: working(isPlain) },
    { ...common, name: 'TEST.WORK_RO', arity: -5, flags: ['read'], keys: oneKey, run: working(isPlain) },
    { ...common, name: 'TEST.MARK', arity: 2, flags: ['read'], run: () => ok }
  ]
  return new Map([...commands, ...added.map((command) => [command.name, command] as const)])
}
