// A command: its description and the function that executes it. A command on keys has `run`, which clients, transactions,
// scripts and forwarded requests all reach through `execute`. A command on the connection or the server has `serve`.
import type { Arguments, CommandDescription, CommandRequest } from '../../../base/protocol/description.ts'
import { refusalText } from '../../../base/protocol/refusals.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import type { ObstaclesIn } from '../../services/cross-slots.ts'
import type { ObservedCommand } from '../../services/observers.ts'
import type { RequestId } from '../../services/sessions/request-id.ts'
import type { Watched } from '../../services/watched-keys.ts'
import type { Caller } from './caller.ts'
import type { Keyspace, ReplyOrSteps, Steps } from './keyspace.ts'

/** The number of arguments is checked before any of these functions is called. */
export interface Command extends CommandDescription {
  readonly subcommands?: ReadonlyMap<string, Command>
  /** It may run again if it needs the disk or much time, so all its effects must go through `db`. */
  readonly run?: (db: Keyspace, args: Arguments) => ReplyOrSteps
  /** In a transaction it is called after the writes are stored. If there is a `run` too, only those and scripts use it. */
  readonly serve?: (
    caller: Caller,
    args: Arguments,
    isInTransaction: boolean,
    output?: ChunkOutput
  ) => Reply | Promise<Reply>
  /** Lets scripts call a command that has only `serve`. */
  readonly inScript?: (db: Keyspace, args: Arguments) => ReplyOrSteps
  /** Returns a promise if `run` has to wait for something, such as the interpreter. */
  readonly prepare?: (caller: Caller) => Promise<unknown> | undefined
  /** Whether the reply must wait until the writes are on disk, whatever the durability of the store. */
  readonly needsSync?: (args: Arguments) => boolean
  readonly obstaclesIn?: ObstaclesIn
  /** Whether this request of a command that may write is known not to, as a script with the flag no-writes is. */
  readonly onlyReads?: (args: Arguments, caller: Caller) => boolean
  /** Set if it has one key and usually does not read it. Other commands with one key have its entry fetched beforehand. */
  readonly isBlind?: true
  /** The index of an argument that is a member of its collection, which is fetched too. -1 is the last one. */
  readonly memberAt?: number
  /** Set if it pops from its first key, and its reply begins with the element. Returns whether that is the last one. */
  readonly popsLast?: (args: Arguments) => boolean
  /** Takes the place of the flag `heavy` if that depends on the arguments. */
  readonly isHeavy?: (args: Arguments) => boolean
  /**
   * Set if it reads keys and cannot join a mixed group (execute/mixed-groups.ts). It uses the cursors or the idle times of
   * its member, or what only a stored entry has, such as its sequence.
   */
  readonly needsStoredState?: true
  /** Set if `run` may call `waitFor`. */
  readonly blocking?: Blocking
  /** The request that a follower sends to the leader, if it is not the client's own. */
  readonly forwardedAs?: (request: CommandRequest, caller: Caller) => CommandRequest
  /** Takes the place of `run` in a sharded cluster (queries.ts). */
  readonly acrossShards?: AcrossShards
}

/** Each shard computes a part. A query then merges the parts, and a change of indexes declares them in one shard. */
export interface AcrossShards {
  /** The names of the indexes that the parts read, on whose declarations the shards have to agree. Undefined for all. */
  readonly usedIndexes: (args: Arguments) => readonly string[] | undefined
  /** The name of the index whose build starts again where it has failed. */
  readonly rebuiltIndex?: ((args: Arguments) => string) | undefined
  readonly part: (db: Keyspace, args: Arguments) => Steps<Part>
  readonly merge?: (parts: readonly Part[], args: Arguments, caller: Caller) => ReplyOrSteps
  readonly declare?: (db: Keyspace, args: Arguments) => ReplyOrSteps
}

export interface Ranked {
  /** Orders the rows of all shards, when compared with `<`. */
  readonly rank: string
}

/** What one shard has found. It is sent to another member, so it holds only JSON values and Buffers. */
export interface Part<Row extends Ranked = Ranked, Summary = unknown> {
  /** In the order of the reply. */
  readonly rows: readonly Row[]
  /** The offset, if this is the only part and has applied it already. */
  readonly skipped?: number
  /** A small value, such as a total or a plan. */
  readonly summary: Summary
}

/** A command with what follows from its definition (resolved.ts). */
export interface ResolvedCommand extends Command, Pick<ObservedCommand, 'touchesKeys'> {
  readonly subcommands?: ReadonlyMap<string, ResolvedCommand>
  readonly kind: RequestKind
  readonly isWrite: boolean
  readonly isFast: boolean
  readonly readsKey: boolean
  /** Undefined if scripts may not call it. */
  readonly runInScript: Command['run']
  /** @see counterOf */
  readonly counter: number
}

/** Lets a command send the beginning of its reply before it returns the end. */
export interface ChunkOutput {
  /** Resolves when the client is ready for more. */
  send(chunks: Reply[]): Promise<void>
}

/** The timeout of a command that may wait. Times are in milliseconds, and infinite for a wait without a limit. */
export interface Blocking {
  /** Undefined if this request never waits: it has no BLOCK, or its timeout is invalid. */
  timeoutOf(args: Arguments): number | undefined
  /** The same request with another timeout, of at least 1 ms. REQUIRES: `timeoutOf` is defined for it. */
  withTimeout(args: Arguments, ms: number): Arguments
  /** The reply when the time is over. */
  readonly timeoutReply: Reply
}

/**
 * How a request is executed. `answered`: not at all. `local`: `run`, without the store. `read` and `write`: `run`, on
 * this member and on the leader. `serve`: by that function.
 */
export type RequestKind = 'answered' | 'local' | 'read' | 'write' | 'serve'

/**
 * A request that has passed `admit`. In V8, a spread that adds a field is slow, and so is each later use of its result. So
 * `asWrite` and `unwrapOnce` copy a request by naming its fields, and a new field has to be added there too.
 */
export interface AdmittedRequest extends CommandRequest {
  readonly command: ResolvedCommand
  readonly kind: RequestKind
  /** Takes the place of the execution: the request was refused, or queued in a transaction. */
  readonly reply: Reply | undefined
  /** Set for a write of a client session. */
  readonly requestId?: RequestId | undefined
  /** Set for the request that executes a transaction. */
  readonly transaction?:
    | { readonly requests: readonly AdmittedRequest[]; readonly watched: readonly Watched[] }
    | undefined
  /** Set if it has joined the writes of a mixed group (execute/mixed-groups.ts): the request as it was admitted. */
  readonly original?: AdmittedRequest
}

export const isJoined = ({ original }: AdmittedRequest): boolean => original !== undefined

/**
 * Whether it is a mixed group. A transaction that other requests follow counts too, because only a mixed group can take them
 * to the leader together.
 */
export const isMixed = (group: readonly AdmittedRequest[]): boolean =>
  group.some(isJoined) || (group.length > 1 && group[0]?.transaction !== undefined)

/** Whether the command waits for an element if it finds none, as BLPOP and XREAD with BLOCK do. */
export const isBlocking = ({ command, args }: { readonly command: Command; readonly args: Arguments }): boolean =>
  command.blocking !== undefined && command.blocking.timeoutOf(args) !== undefined

export const isHeavy = ({ command, args }: AdmittedRequest): boolean =>
  command.isHeavy?.(args) ?? command.flags.includes('heavy')

/** PUBLISH and SPUBLISH. */
export const isPublication = ({ flags }: CommandDescription): boolean =>
  flags.includes('pubsub') && flags.includes('may_write')

/** The members of a command that scripts may call, because it changes nothing. */
export const alsoInScripts = (
  serve: (caller: Caller, args: Arguments) => Reply
): Pick<Command, 'serve' | 'inScript'> => ({ serve, inScript: ({ caller }, args) => serve(caller, args) })

/** A refused command needs no definition. This is for those that COMMAND has listed in a released version. */
export function refusedCommand(name: string, arity: number): Command {
  const reply = errorReply(refusalText(name))
  return { name, arity, flags: ['admin', 'dangerous'], group: 'server', summary: 'Refused.', serve: () => reply }
}

export const notInTransaction = errorReply('Command not allowed inside a transaction')

/** Refuses a command that is not queued and makes no sense in a transaction, which then fails. */
export function outsideTransactions({ transaction }: Caller): Reply | undefined {
  if (transaction === undefined) return undefined
  transaction.isBroken = true
  return notInTransaction
}

export const isQuery = ({ kind, command }: AdmittedRequest): boolean =>
  kind === 'read' && command.acrossShards !== undefined
