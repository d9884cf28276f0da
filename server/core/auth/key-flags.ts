// How commands use their keys, in the words of Redis's key specifications. COMMAND reports them, and they decide whether a
// key needs a grant to read, to write or both.
import { type Arguments, type CommandDescription, mayWrite } from '../../base/protocol/description.ts'
import { type Need, needs } from './access.ts'

/** The flags of the keys of a request in order, separated by spaces. The last one also holds for all further keys. */
export function keyFlagsOf(command: CommandDescription, args?: Arguments): readonly string[] {
  const { keyFlags, keyFlagsIn } = command.sameAs ?? command
  if (args !== undefined && keyFlagsIn !== undefined) return keyFlagsIn(args)
  return keyFlags ?? [mayWrite(command.sameAs ?? command) ? 'RW access update' : 'RO access']
}

export const flagsAt = (all: readonly string[], index: number): string => all[Math.min(index, all.length - 1)] as string

export const needOf = (flags: string): Need =>
  (flags.includes('access') ? needs.read : needs.any) | (/insert|update|delete/.test(flags) ? needs.write : needs.any)
