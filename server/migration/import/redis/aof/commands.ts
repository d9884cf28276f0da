// The commands of the scratch server: those of varve that work on data, and some that only a replay needs.
import type { Command } from '../../../../core/commands/base/command.ts'
import { replayCommands } from '../../../../core/commands/import/replay.ts'
import { commands } from '../../../../core/commands/table.ts'
import { markCommand } from './marks.ts'

/** A file must not reach the network or the settings. */
const isOnData = ({ name, run, group }: Command): boolean =>
  ['FUNCTION', 'SCRIPT', 'XGROUP'].includes(name) || (run !== undefined && group !== 'varve' && name !== 'MIGRATE')

export const scratchCommands: ReadonlyMap<string, Command> = new Map(
  [...[...commands.values()].filter(isOnData), ...replayCommands, markCommand].map((one) => [one.name, one])
)
