// The description of a command: its name, its number of arguments, which of them are keys or channels, and the access
// that it needs. The functions find these parts in the arguments of a request.
import type { Range } from '../../../lib/internal/base.ts'
import { spells, upperCaseOf } from './request.ts'

export type Arguments = readonly Buffer[]

/** A request as the client sent it. */
export interface CommandRequest {
  /** In upper case. */
  readonly name: string
  /** The name in the client's spelling, if that differs. */
  readonly spelt?: string | undefined
  readonly args: Arguments
  /** Set by a follower that forwards another command than its client sent. The rules of the user apply to this name. */
  readonly clientName?: string | undefined
}

export interface CommandDescription {
  /** The name in upper case; a subcommand has both words, as in `CLIENT ID`. */
  readonly name: string
  /** The number of arguments including the name, as Redis counts them. Negative: at least that many. */
  readonly arity: number
  /** Properties of the command, for COMMAND and for access checks. */
  readonly flags: readonly Flag[]
  /** Its time is spent waiting for other servers, so it never counts as slow. */
  readonly waitsForServers?: boolean
  /** The positions of the keys; undefined if there are none. */
  readonly keys?: KeyPositions
  /** The positions of the channels or channel patterns. */
  readonly channels?: KeyPositions
  /** The positions of shard channels. COMMAND INFO reports them like keys, because cluster clients route by them. */
  readonly shardChannels?: KeyPositions
  /** The subcommands by their own word in upper case, for commands such as CLIENT. */
  readonly subcommands?: ReadonlyMap<string, CommandDescription>
  /** Finds the keys if fixed positions cannot describe them. */
  readonly keysIn?: (args: Arguments) => readonly Uint8Array[]
  /** The position of an argument that counts the keys after it, of which there is at least one. */
  readonly keyCountAt?: number
  /** The distance between those keys; 1 by default. */
  readonly countedKeyStep?: number
  /** A word at the position `from` or later. The first half of the arguments after it are keys. */
  readonly keysAfter?: { readonly word: string; readonly from: number }
  /** Words at the position `from` or later, each of which is followed by one key. */
  readonly keyOptions?: { readonly words: readonly string[]; readonly from: number }
  /** Finds the key ranges that the request reads or removes. */
  readonly rangesIn?: (args: Arguments) => readonly Range[]
  /** How it uses its keys (auth/key-flags.ts). By default a write needs grants to read and to write them. */
  readonly keyFlags?: readonly string[]
  /** The same, if it depends on the arguments. */
  readonly keyFlagsIn?: (args: Arguments) => readonly string[]
  /** Another command whose work the request does, and which the user must therefore be allowed to run. */
  readonly partIn?: (args: Arguments) => CommandDescription | undefined
  /** For the line protocol: the command whose name, categories and key flags count for the rules of a user. */
  readonly sameAs?: CommandDescription
  /** A check of the arguments before anything else is done with them. Returns the error, or undefined. */
  readonly fault?: (args: Arguments) => string | undefined
  /** Whether this write is refused above the quota, if the flag `allow_oom` cannot say that. */
  readonly addsData?: (args: Arguments) => boolean
  /** A short description of the command. */
  readonly summary: string
  /** The syntax of the arguments. */
  readonly usage?: string
  readonly group: CommandGroup
  /** Takes the place of the ACL category of its group. */
  readonly category?: Category | readonly Category[] | undefined
}

/** The ACL categories in the order of Redis, also those without a command yet, and one for varve's own commands. */
export const categories = [
  ...(['keyspace', 'read', 'write', 'set', 'sortedset', 'list', 'hash', 'string', 'bitmap', 'hyperloglog'] as const),
  ...(['geo', 'stream', 'pubsub', 'admin', 'fast', 'slow', 'blocking', 'dangerous', 'connection'] as const),
  ...(['transaction', 'scripting', 'json', 'search', 'varve'] as const)
]
export type Category = (typeof categories)[number]

export type Flag =
  /** It needs the role of this name. */
  | 'read'
  | 'write'
  | 'admin'
  | 'fast'
  | 'pubsub'
  | 'dangerous'
  /** It may wait for the writes of other clients. */
  | 'blocking'
  /** It carries or directs other requests, and the rules for commands apply only to those. */
  | 'envelope'
  /** It needs no login. */
  | 'noauth'
  /** It is executed at once, not queued, between MULTI and EXEC. */
  | 'no_multi'
  /** It cannot be a part of a transaction, a script or a client session. */
  | 'alone'
  /** Its arguments are never logged. */
  | 'secret'
  /** It compiles or runs Lua, for which the role read is enough. */
  | 'script'
  /** It is executed by the leader and held by CLIENT PAUSE WRITE, although it does not need the role write. */
  | 'may_write'
  /** A write that a follower never forwards to the leader. */
  | 'local'
  /** An RESP2 connection may send it while it has subscriptions. */
  | 'subscribed'
  /** A write that adds no data, and is accepted above the quota. */
  | 'allow_oom'
  /** It is accepted while a script is busy. */
  | 'allow_busy'
  /** It does not reset the idle time of its keys. */
  | 'no_touch'
  /** A sliced execution of it takes so much memory that only one runs at a time. */
  | 'heavy'

export type CommandGroup =
  | 'generic'
  | 'string'
  | 'bitmap'
  | 'hash'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'stream'
  | 'geo'
  | 'hyperloglog'
  | 'json'
  | 'search'
  | 'connection'
  | 'server'
  | 'transactions'
  | 'pubsub'
  | 'cluster'
  | 'scripting'
  | 'varve'

/**
 * Argument positions as Redis counts them: the name is 0 and the first argument is 1. A `last` of -1 is the last
 * argument.
 */
export interface KeyPositions {
  readonly first: number
  readonly last: number
  readonly step: number
}

export const oneKey: KeyPositions = { first: 1, last: 1, step: 1 }
/** The key of a subcommand. */
export const keyAfterWord: KeyPositions = { first: 2, last: 2, step: 1 }
export const allButLast: KeyPositions = { first: 1, last: -2, step: 1 }
export const allKeys: KeyPositions = { first: 1, last: -1, step: 1 }

export const mayWrite = ({ flags }: CommandDescription): boolean =>
  flags.includes('write') || flags.includes('may_write')

export function acceptsCount({ arity }: CommandDescription, args: Arguments): boolean {
  const count = args.length + 1
  return arity < 0 ? count >= -arity : count === arity
}

/** The keys among the arguments of a request. */
export const keysOf = (
  { keys, keysIn }: Pick<CommandDescription, 'keys' | 'keysIn'>,
  args: Arguments
): readonly Uint8Array[] => (keysIn === undefined ? argumentsAt(keys, args) : keysIn(args))

export function argumentsAt(places: KeyPositions | undefined, args: Arguments): readonly Buffer[] {
  if (places === undefined) return []
  if (places === allKeys) return args
  const last = places.last < 0 ? args.length + 1 + places.last : places.last
  const found: Buffer[] = []
  for (let i = places.first; i <= last; i += places.step) {
    const key = args[i - 1]
    if (key !== undefined) found.push(key)
  }
  return found
}

/** The name in the form that errors and statistics use: `get`, `client|id`. */
export const displayNameOf = ({ name }: { readonly name: string }): string => name.toLowerCase().replace(' ', '|')

export type CommandTable = ReadonlyMap<string, CommandDescription>

/** Finds a command by a name such as `GET` or `client|id`. */
export function commandNamed(table: CommandTable, text: string): CommandDescription | undefined {
  const [name = '', word, surplus] = text.toUpperCase().split('|')
  const command = surplus === undefined ? table.get(name) : undefined
  return word === undefined ? command : command?.subcommands?.get(word)
}

export const withSubcommands = (table: CommandTable): CommandDescription[] =>
  [...table.values()].flatMap((each) => [each, ...(each.subcommands?.values() ?? [])])

/** The argument at an index that exists according to the checked arity. */
export function argument(args: Arguments, index: number): Buffer {
  const value = args[index]
  if (value === undefined) throw new Error(`argument ${index} was not checked`)
  return value
}

/** Recent words. To compare the bytes is several times faster than to make two strings of them. */
const spellings: { readonly name: string; readonly spelt: string }[] = new Array(1_024)

/** A word as it is, and in upper case. It is cut off after 32 bytes, which is longer than any command or option. */
export function spellingOf(bytes: Buffer): { readonly name: string; readonly spelt: string } {
  const start = (bytes[0] ?? 0) | ((bytes[1] ?? 0) << 8) | ((bytes[2] ?? 0) << 16)
  const slot = Math.imul(start | (((bytes[bytes.length - 1] ?? 0) + bytes.length) << 24), 0x9e3779b1) >>> 22
  const known = spellings[slot]
  if (known !== undefined && spells(bytes, known.spelt)) return known
  const spelt = bytes.toString('latin1', 0, 32)
  spellings[slot] = { name: upperCaseOf(spelt), spelt }
  return spellings[slot]
}

/** An argument as an option word in upper case. */
export const wordOf = (bytes: Buffer): string => spellingOf(bytes).name

/** An argument as errors show it: the text up to its first zero byte. */
export function shownText(bytes: Buffer, bytesMax = bytes.length): string {
  const start = bytes.subarray(0, bytesMax)
  const zero = start.indexOf(0)
  return (zero === -1 ? start : start.subarray(0, zero)).toString()
}
