// The flags that choose between a server and a data directory.
import { type Command, Option } from 'commander'
import { addClientFlags, type ClientFlags } from '../../tooling/connection/address.ts'
import { spaceNeedsDirectory } from '../../tooling/local/directory.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { withDirectoryHost } from './directory.ts'
import type { IndexHost } from './host.ts'
import { withServerHost } from './server.ts'

export interface HostFlags extends ClientFlags {
  readonly dir?: string
  readonly space?: string
}

export const addHostFlags = (command: Command): Command =>
  addClientFlags(command)
    .addOption(
      new Option(
        '--dir <dir>',
        'use this data directory, which must be closed or shared, instead of a server'
      ).conflicts(['host', 'port', 'socket'])
    )
    .option('--space <name>', 'with --dir: use this space')

export function withHost<T>(
  flags: HostFlags,
  access: 'read' | 'write',
  use: (host: IndexHost) => Promise<T>
): Promise<T> {
  if (flags.dir !== undefined) return withDirectoryHost(flags.dir, flags, access === 'read', use)
  if (flags.space !== undefined) throw exit(exitCodes.usage, spaceNeedsDirectory)
  return withServerHost(flags, use)
}
