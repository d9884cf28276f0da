// The hints of the command line.
import type { CommandDescription } from '../../../base/protocol/description.ts'

/** The name, the syntax of the arguments and the summary of each command and subcommand. */
export const usageOf = (commands: ReadonlyMap<string, CommandDescription>): string[][] =>
  [...commands.values()]
    .flatMap((command) => [command, ...(command.subcommands?.values() ?? [])])
    .map(({ name, usage = '', summary }) => [name, usage, summary])
