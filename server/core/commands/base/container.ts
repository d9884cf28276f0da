// Commands with subcommands, such as CLIENT ID and CONFIG GET. Arity and key positions count both words, as in Redis;
// the functions of a subcommand get only the arguments after them. Each container has a HELP subcommand made of the
// summaries.
import type { Arguments, CommandGroup } from '../../../base/protocol/description.ts'
import { arrayReply, simpleReply } from '../../../base/protocol/reply.ts'
import type { AcrossShards, Command } from './command.ts'

/** Without `serve`, the name without a subcommand is an error. */
export function container(
  own: Pick<Command, 'name' | 'group' | 'category' | 'summary' | 'serve'>,
  subcommands: readonly Command[]
): Command {
  const all = [...subcommands, helpOf(own.name, own.group, subcommands)]
  return {
    ...own,
    arity: own.serve === undefined ? -2 : -1,
    flags: [],
    subcommands: new Map(
      all.map((each) => [wordAfter(own.name, each), afterBothWords({ category: own.category, ...each })])
    )
  }
}

const wordAfter = (name: string, command: Command): string => command.name.slice(name.length + 1)

const afterBothWords = ({ run, serve, inScript, acrossShards, ...command }: Command): Command => ({
  ...command,
  ...(run && { run: (db, args: Arguments) => run(db, args.slice(1)) }),
  ...(serve && { serve: (caller, args, isInTransaction) => serve(caller, args.slice(1), isInTransaction) }),
  ...(inScript && { inScript: (db, args) => inScript(db, args.slice(1)) }),
  ...(acrossShards && { acrossShards: acrossShardsAfterBothWords(acrossShards) })
})

const acrossShardsAfterBothWords = ({
  usedIndexes,
  rebuiltIndex,
  part,
  merge,
  declare
}: AcrossShards): AcrossShards => ({
  usedIndexes: (args) => usedIndexes(args.slice(1)),
  ...(rebuiltIndex && { rebuiltIndex: (args) => rebuiltIndex(args.slice(1)) }),
  part: (db, args) => part(db, args.slice(1)),
  ...(merge && { merge: (parts, args, caller) => merge(parts, args.slice(1), caller) }),
  ...(declare && { declare: (db, args) => declare(db, args.slice(1)) })
})

function helpOf(name: string, group: CommandGroup, subcommands: readonly Command[]): Command {
  const lines = [`${name} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`]
  for (const each of subcommands) {
    const usage = each.usage === undefined ? '' : ` ${each.usage}`
    lines.push(`${wordAfter(name, each)}${usage}`, `    ${each.summary}`)
  }
  lines.push('HELP', '    Prints this help.')
  const reply = arrayReply(lines.map(simpleReply))
  return {
    name: `${name} HELP`,
    arity: 2,
    flags: [],
    group,
    summary: 'Prints this help.',
    run: () => reply
  }
}
