// admit: decides whether a request may be executed. Every request passes through it: those of clients, those in a
// transaction (when they are queued, and again at EXEC), those of client sessions, forwarded ones and calls of scripts.
//
// It finds the command, and checks the number of arguments, the user's rights and the state of the server. It reads no
// data. It returns a refusal, and does not throw. For example, a SET of a user who may only read gets the kind `answered` and a
// NOPERM reply, which keeps its place among the other replies of its pipeline.

import {
  type Arguments,
  acceptsCount,
  type CommandRequest,
  displayNameOf,
  keysOf,
  mayWrite,
  shownText,
  wordOf
} from '../../base/protocol/description.ts'
import { refusalNamed, refusalText } from '../../base/protocol/refusals.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { type Access, noAccess } from '../auth/access.ts'
import { refusalOf } from '../auth/permission.ts'
import type { Caller, Transaction } from '../commands/base/caller.ts'
import type { AdmittedRequest, Command, ResolvedCommand } from '../commands/base/command.ts'
import { resolve, resolveAll } from '../commands/base/resolved.ts'
import { lineCommands } from '../commands/line.ts'
import { channelRefusal } from '../commands/pubsub/slots.ts'
import { busyText } from '../lua/scripts.ts'
import { importIsOpen } from '../services/import-guard.ts'
import { keyBytesMax } from '../store/store.ts'
import { movedReply } from './errors.ts'
import { letsScriptGoOn, removesOrMoves } from './reserve.ts'
import { earlyRefusal } from './slots.ts'

/** The state of the script that makes a call. */
export interface ScriptOrigin {
  readonly isReadOnly: boolean
  /** As in Redis, a script that has begun to write is not stopped halfway by the quota. */
  readonly passesQuota: boolean
}

/** The protocol in which a client sent the request, or its script. */
export type Origin = 'resp' | 'line' | ScriptOrigin

/** Stands in for the command of a request that has none. */
export const unknown: ResolvedCommand = resolve({ name: '', arity: -1, flags: [], group: 'server', summary: '' })
const resolvedLineCommands = resolveAll(lineCommands)

export const noAuth = errorReply('Authentication required.', 'NOAUTH')
/**
 * ioredis sends INFO when it connects, and holds back a call of AUTH until the reply. After an error it goes on only if
 * the text has the word NOPERM, which Redis gives if its default user has no commands.
 */
const noAuthForInfo = errorReply(
  'Authentication required. Once users exist, a connection has no permissions (NOPERM) until it sends AUTH.',
  'NOAUTH'
)
const notInScriptsText = 'This Redis command is not allowed from script'
const unknownInScriptsText = 'Unknown Redis command called from script'
const notInScripts = errorReply(notInScriptsText)
const keyTooLong = errorReply(`the key is longer than ${keyBytesMax} bytes`)
const shownBytesMax = 128

/** The result has a `reply` if the request is refused. */
export function admit(
  { name, spelt, args, clientName }: CommandRequest,
  caller: Caller,
  origin: Origin,
  transaction: Transaction | undefined = caller.transaction,
  isImported = false
): AdmittedRequest {
  const command = (origin === 'line' ? resolvedLineCommands.get(name) : commandOf(name, args, caller)) ?? unknown
  let reply: Reply | undefined
  // A client without a login does not learn whether a command exists.
  if (caller.access === noAccess && !command.flags.includes('noauth'))
    reply = command.name === 'INFO' && caller.server.users.isOpenInRedis ? noAuthForInfo : noAuth
  else if (command === unknown) reply = errorReply(unknownFault({ name, spelt, args }, caller, origin))
  else if (typeof origin !== 'string')
    reply = formRefusal(command, args, origin) ?? callRefusal(command, args, caller, origin)
  else
    reply =
      formRefusal(command, args, origin) ??
      stateRefusal(asSent(command, clientName, caller), args, caller, origin, transaction)
  // A follower leaves this to its leader, because it learns later that the import has ended.
  if (!isImported && caller.server.activity.importGuard.refuses(command) && !caller.forwardsWrites)
    reply ??= importIsOpen
  return { name, spelt, args, command, kind: reply === undefined ? command.kind : 'answered', reply }
}

/**
 * Whether further requests with the command of this accepted one depend on the state of the server only as it does. Only
 * their arguments then need a check, by `admitAlike`.
 */
export const beginsRun = ({ name, command, reply, requestId }: AdmittedRequest, { link, server }: Caller): boolean =>
  reply === undefined &&
  requestId === undefined &&
  name === command.name &&
  command.blocking === undefined &&
  !server.activity.quota.isExceeded &&
  (!link.isOnClusterPort || server.cluster?.ports.movedTo === undefined)

/** Returns undefined if the request is refused, for which `admit` then finds the reply. */
export function admitAlike(first: AdmittedRequest, sent: CommandRequest, access: Access): AdmittedRequest | undefined {
  const { name, spelt, args } = sent
  const { command, kind } = first
  if (formRefusal(command, args, 'resp') !== undefined || refusalOf(access, command, args) !== undefined)
    return undefined
  return { name, spelt, args, command, kind, reply: undefined }
}

/** What all calls of scripts with one name have in common. */
export type KnownCall = Pick<AdmittedRequest, 'name' | 'spelt' | 'command'> & { readonly mayWrite: boolean }

/** Undefined if the call was refused, or if its arguments have chosen the command. */
export const knownCallOf = ({ name, spelt, command, reply }: AdmittedRequest): KnownCall | undefined =>
  reply === undefined && name === command.name && command.subcommands === undefined
    ? { name, spelt, command, mayWrite: mayWrite(command) }
    : undefined

/** Whether the state of the server refuses no call of a script. That holds until the event loop continues. */
export const admitsCalls = ({ access, server: { activity } }: Caller): boolean =>
  access !== noAccess && !activity.quota.isExceeded && activity.importGuard.phase === undefined

/** Like `admitAlike`, for the call of a script. REQUIRES: `admitsCalls`. */
export function admitKnown(
  known: KnownCall,
  args: Arguments,
  access: Access,
  script: ScriptOrigin
): AdmittedRequest | undefined {
  const { name, spelt, command } = known
  if (formRefusal(command, args, script) !== undefined || refusalOf(access, command, args) !== undefined)
    return undefined
  if ((script.isReadOnly && known.mayWrite) || command.needsSync?.(args) === true) return undefined
  return { name, spelt, args, command, kind: command.kind, reply: undefined }
}

/** A follower forwards EVALSHA as EVAL, which the user need not be allowed to run. */
const asSent = (command: Command, clientName: string | undefined, caller: Caller): Command =>
  (clientName !== undefined && command.forwardedAs !== undefined && commandOf(clientName, [], caller)) || command

/** Finds the command, or the subcommand of a container such as CLIENT. */
export function commandOf(name: string, args: Arguments, { server }: Caller): ResolvedCommand | undefined {
  const command = server.commands.get(name) as ResolvedCommand | undefined
  const word = args[0]
  return command?.subcommands === undefined || word === undefined ? command : command.subcommands.get(wordOf(word))
}

function formRefusal(command: Command, args: Arguments, origin: Origin): Reply | undefined {
  if (!acceptsCount(command, args)) return wrongCount(command, origin)
  const fault = command.fault?.(args)
  if (fault !== undefined) return errorReply(fault)
  return hasTooLong(args) && hasTooLong(keysOf(command, args)) ? keyTooLong : undefined
}

const wrongCount = (command: Command, origin: Origin): Reply =>
  typeof origin === 'string'
    ? errorReply(`wrong number of arguments for '${displayNameOf(command)}' command`)
    : errorReply('Wrong number of args calling Redis command from script')

function hasTooLong(words: readonly Uint8Array[]): boolean {
  for (let i = 0; i < words.length; i++) if ((words[i] as Uint8Array).length > keyBytesMax) return true
  return false
}

/** The refusals of a call that depend on its script, the user or the server. */
function callRefusal(
  command: ResolvedCommand,
  args: Arguments,
  caller: Caller,
  script: ScriptOrigin
): Reply | undefined {
  if (command.runInScript === undefined) return notInScripts
  if (script.isReadOnly && mayWrite(command))
    return errorReply('Write commands are not allowed from read-only scripts.')
  if (command.needsSync?.(args) === true) return errorReply('SYNC is not allowed from script')
  const refusal = refusalOf(caller.access, command, args)
  if (refusal !== undefined) return refusal
  const overQuota = caller.server.activity.quota.refusalOf(command, args)
  return overQuota === undefined || script.passesQuota || letsScriptGoOn(command, args) ? undefined : overQuota
}

/** The refusals of a request that depend on the user, the connection or the server. */
function stateRefusal(
  command: Command,
  args: Arguments,
  caller: Caller,
  origin: 'resp' | 'line',
  transaction?: Transaction
): Reply | undefined {
  const { scripts } = caller.server
  if (caller.subscriptionCount > 0 && caller.version === 2 && !command.flags.includes('subscribed')) {
    const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET'
    return errorReply(`Can't execute '${displayNameOf(command)}': only ${allowed} are allowed in this context`)
  }
  return (
    refusalOf(caller.access, command, args) ??
    (origin === 'resp' ? redirection(command, args, caller) : undefined) ??
    quotaRefusal(command, args, caller, transaction) ??
    (scripts.isBusy && origin === 'resp' ? busyRefusal(command) : undefined)
  )
}

function quotaRefusal(command: Command, args: Arguments, caller: Caller, transaction?: Transaction): Reply | undefined {
  const refusal = caller.server.activity.quota.refusalOf(command, args)
  if (refusal === undefined) return undefined
  if (transaction?.isBroken === false) {
    const first = transaction.firstWrite ?? { command, args }
    if (removesOrMoves(first.command, first.args)) return undefined
  }
  // A full shard gives slots away, and its clients must learn of that.
  return earlyRefusal(command, args, caller) ?? refusal
}

/** These commands find and change the leader, which ends its script. */
const ofLeadership = /^(FAILOVER|SENTINEL|CLUSTER|VARVE\.CLUSTER)\b/

const busyRefusal = ({ name, flags }: Command): Reply | undefined =>
  flags.includes('allow_busy') || flags.includes('noauth') || ofLeadership.test(name)
    ? undefined
    : errorReply(busyText, 'BUSY')

/**
 * On the cluster port a follower redirects reads too, unless the client sent READONLY, as a replica of Redis Cluster
 * does. After the first MOVED, node-redis closes the connection and would fail the reads in progress.
 */
function redirection(command: Command, args: Arguments, caller: Caller): Reply | undefined {
  if (command.channels !== undefined) return channelRefusal(command.name, args, caller)
  const leader = caller.link.isOnClusterPort ? caller.server.cluster?.ports.movedTo : undefined
  if (leader === undefined || (caller.readsLocally && !command.flags.includes('write'))) return undefined
  const [key] = keysOf(command, args)
  return key === undefined ? undefined : (earlyRefusal(command, args, caller) ?? movedReply(leader, slotOf(key)))
}

/** RESP clients get the same words as from Redis, because they compare them. */
function unknownFault({ name, spelt = name, args }: CommandRequest, { server }: Caller, origin: Origin): string {
  if (origin === 'line') {
    const shown = /^[\x21-\x7e]+$/.test(name) ? ` ${name}` : ''
    return `unknown command${shown}, there are ${[...lineCommands.keys()].join(' ')}`
  }
  const word = server.commands.has(name) ? args[0] : undefined
  const refused = refusedFault(word === undefined ? [name] : [name, wordOf(word)], origin)
  if (refused !== undefined || origin !== 'resp') return refused ?? unknownInScriptsText
  if (word !== undefined) return `unknown subcommand '${shownText(word, shownBytesMax)}'. Try ${name} HELP.`
  let shown = ''
  for (const arg of args) {
    if (shown.length >= shownBytesMax) break
    shown += `'${shownText(arg, shownBytesMax - shown.length)}' `
  }
  return `unknown command '${shownText(Buffer.from(spelt, 'latin1'), shownBytesMax)}', with args beginning with: ${shown}`
}

/** Clients detect a missing feature by the words with which Redis begins its error, so those come first. */
function refusedFault(words: readonly string[], origin: Origin): string | undefined {
  const refusal = words.every((word) => /^[\w.-]+$/.test(word)) ? refusalNamed(words.join('|')) : undefined
  if (refusal === undefined) return undefined
  const text = refusalText(words.join(' '))
  if (origin !== 'resp') return `${refusal.isOfCore ? notInScriptsText : unknownInScriptsText}: ${text}`
  return refusal.isOfCore ? text : `unknown ${words.length > 1 ? 'subcommand' : 'command'} '${words.at(-1)}': ${text}`
}
