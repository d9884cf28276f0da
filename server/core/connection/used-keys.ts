// Finds the keys that requests use, for the order around a close (write-order.ts). A channel counts as a key, so that
// messages keep their order too.

import { type Arguments, acceptsCount, keysOf, mayWrite, wordOf } from '../../base/protocol/description.ts'
import type { Decoded } from '../../base/protocol/request.ts'
import { type Burst, fieldOf, requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, type Command, isPublication } from '../commands/base/command.ts'
import { lineCommands } from '../commands/line.ts'
import { commandOf } from '../execute/admit.ts'
import {
  type Claimed,
  claimsMax,
  everyKey,
  everyWrite,
  type Needs,
  type Scan,
  someKey
} from '../services/closed-connections.ts'
import { type Phase, phases } from '../services/key-claims.ts'

export type Unanswered = Decoded | AdmittedRequest

/** The requests of a connection that have no reply yet. */
export interface Remaining {
  /** The number of requests before them. */
  readonly answered: number
  /** The requests of the open or running transaction. */
  readonly queued: readonly AdmittedRequest[] | undefined
  /** Undefined stands for all further input, which is not decoded. */
  readonly chunks: Iterable<readonly Unanswered[] | undefined>
}

interface Call {
  readonly command: Command
  readonly args: Arguments
}

/** The number of a transaction's requests that one step examines. */
const stepRequests = 256

const textOf = (key: Uint8Array): string => (key as Buffer).toString('latin1')

const namedBy = ({ command, args }: Call): readonly Uint8Array[] =>
  isPublication(command) ? args.slice(0, 1) : keysOf(command, args)

const usesUnnamed = ({ command }: Call, named: readonly Uint8Array[]): boolean =>
  named.length === 0 || command.rangesIn !== undefined || command.flags.includes('script')

const hasPatterns = ({ command, args }: Call): boolean =>
  command.name.startsWith('SORT') && args.some((word) => word.includes('*'))

/** SCRIPT KILL is not among them, so the script of a closed connection can be stopped. */
const usesData = ({ kind, command }: AdmittedRequest): boolean =>
  kind === 'serve'
    ? mayWrite(command) || (command.keys ?? command.keysIn ?? command.rangesIn) !== undefined
    : kind === 'read' || kind === 'write'

/** The requests as the client has sent them, with those of a transaction in the place of its EXEC. */
const unpacked = (request: AdmittedRequest): readonly AdmittedRequest[] =>
  request.transaction?.requests ?? [request.original ?? request]

/** Undefined if the requests use no data. */
export function needsOf(group: readonly AdmittedRequest[] | Burst, caller: Caller): Needs | undefined {
  const keys: Claimed[] = [everyKey]
  if ('spans' in group) {
    if (group.name === 'SET') keys.push(everyWrite)
    for (let item = group.from; item < group.count; item++) keys.push(textOf(fieldOf(group, item, 0)))
    return { keys, phase: group.name === 'SET' ? phases.placed : phases.visible, writes: group.name === 'SET' }
  }
  const isExec = group[0]?.kind === 'serve' && group[0].command.name === 'EXEC'
  const all = isExec ? ((caller.transaction?.requests ?? []) as AdmittedRequest[]) : group.flatMap(unpacked)
  if (all.length > claimsMax.each) {
    const writes = all.some(({ command }) => mayWrite(command))
    return { keys: [someKey], phase: writes ? phases.answered : phases.visible, writes }
  }
  const requests = all.filter((request) => request.reply === undefined && usesData(request))
  if (requests.length === 0) return undefined
  const writes = requests.some(({ command }) => mayWrite(command))
  if (writes) keys.push(everyWrite)
  let phase: Phase = writes ? phases.placed : phases.visible
  // These do not pass through the store's queue, except for the messages of a transaction or a mixed group.
  const isJob = isExec || group[0]?.kind === 'write'
  if (requests.some(({ kind, command }) => kind === 'serve' && mayWrite(command) && !(isJob && isPublication(command))))
    phase = phases.answered
  if (isExec && caller.watched.size > claimsMax.each) return { keys: [someKey], phase, writes }
  if (isExec) keys.push(...caller.watched.keys.map(textOf))
  for (const request of requests) {
    const named = namedBy(request)
    if (usesUnnamed(request, named) || hasPatterns(request) || keys.length + named.length > claimsMax.each)
      return { keys: [someKey], phase, writes }
    for (const key of named) keys.push(textOf(key))
  }
  return { keys, phase, writes }
}

function callOf(name: string, args: Arguments, caller: Caller): Call | undefined {
  const isOnce = name === 'VARVE.ONCE' && args.length > 3
  const own = isOnce ? args.slice(4) : args
  const command = commandOf(isOnce ? wordOf(args[3] as Buffer) : name, own, caller)
  if (command !== undefined && acceptsCount(command, own)) return { command, args: own }
  const ofLine = lineCommands.get(name)
  return ofLine && { command: ofLine, args }
}

/** Undefined if the request writes no key. */
function writeOf(request: Unanswered, caller: Caller): Call | undefined {
  if (!('args' in request) || request.kind === 'answered' || request.name === 'VARVE.SESSION') return undefined
  const call = 'command' in request ? request : callOf(request.name, request.args, caller)
  if (call === undefined || !mayWrite(call.command) || !acceptsCount(call.command, call.args)) return undefined
  return call.command.onlyReads?.(call.args, caller) === true ? undefined : call
}

function claimsOf(write: Call, room: number): Claimed[] {
  const named = namedBy(write)
  if (named.length > room) return [someKey, everyKey]
  return [someKey, ...named.map(textOf), ...(usesUnnamed(write, named) ? ([everyKey] as const) : [])]
}

function singlesOf(request: Unanswered): readonly Unanswered[] {
  if (request.kind === 'burst') return requestsOf(request)
  return 'command' in request ? unpacked(request) : [request]
}

/** What running requests claim. With `isNamedOnly`, the other keys that a script may write are left out. */
export function claimedBy(running: readonly Unanswered[], caller: Caller, isNamedOnly: boolean): Set<Claimed> {
  const claimed = new Set<Claimed>()
  for (const request of running.flatMap(singlesOf)) {
    const write = writeOf(request, caller)
    for (const key of write ? claimsOf(write, claimsMax.each) : []) claimed.add(key)
  }
  if (isNamedOnly) claimed.delete(everyKey)
  else if (claimed.size > 0) claimed.add(everyKey).add(everyWrite)
  if (claimed.size === 1) claimed.delete(someKey)
  return claimed
}

/** The number of writes in each chunk. Those that a transaction has queued count with its EXEC. */
export function* writeCountsOf({ queued = [], chunks }: Remaining, caller: Caller): Generator<number> {
  let pending = queued.filter(({ command }) => mayWrite(command)).length
  for (const chunk of chunks) {
    let count = 0
    for (const request of chunk ?? []) {
      if (request.kind === 'burst') count += request.name === 'SET' ? request.count - request.from : 0
      else count += singlesOf(request).filter((one) => writeOf(one, caller) !== undefined).length
      if ('name' in request && request.name === 'EXEC') {
        count += pending
        pending = 0
      }
    }
    yield count
  }
}

/** Finds the last write of each key. It claims about `room` keys at most. */
export class WriteScanner {
  readonly #positions = new Map<Claimed, number>()
  readonly #caller: Caller
  readonly #room: number
  /** The keys of the open transaction. */
  #queued: Set<Claimed> | undefined
  #position = 0
  #units = 0

  constructor(caller: Caller, room: number) {
    this.#caller = caller
    this.#room = room
  }

  *scan({ answered, queued, chunks }: Remaining): Scan {
    this.#position = answered
    this.#queued = queued && new Set()
    for (const [i, request] of queued?.entries() ?? []) {
      this.#examine(request)
      if ((i + 1) % stepRequests === 0) yield this.#takeUnits()
    }
    for (const chunk of chunks) {
      for (const request of chunk ?? []) this.#next(request)
      if (chunk === undefined) {
        this.#position = Number.MAX_SAFE_INTEGER
        this.#claim([someKey, everyKey])
      }
      yield this.#takeUnits()
    }
    return this.#positions
  }

  #next(request: Unanswered): void {
    if (request.kind !== 'burst') {
      this.#position++
      for (const one of singlesOf(request)) this.#examine(one)
      if ('transaction' in request) this.#queued = undefined
    } else if (request.name === 'GET') this.#position += request.count - request.from
    else for (const one of requestsOf(request)) this.#next(one)
  }

  /** A write in a transaction also counts at its own position, because MULTI may be refused. */
  #examine(request: Unanswered): void {
    this.#units++
    const write = writeOf(request, this.#caller)
    const name = 'name' in request && request.name
    if (write !== undefined) this.#claim(claimsOf(write, this.#room - this.#positions.size))
    else if (name === 'MULTI') this.#queued ??= new Set()
    else if (name === 'EXEC') {
      const queued = this.#queued
      this.#queued = undefined
      this.#claim(queued ?? [])
    }
  }

  #claim(keys: Iterable<Claimed>): void {
    for (const wanted of keys) {
      const key = wanted === everyKey && !this.#caller.isAuthenticated ? everyWrite : wanted
      // This keeps the map in the order of the positions.
      this.#positions.delete(key)
      this.#positions.set(key, this.#position)
      this.#queued?.add(key)
      this.#units++
    }
  }

  #takeUnits(): number {
    const units = this.#units + stepUnits
    this.#units = 0
    return units
  }
}

/** The work of a step besides that of its requests, such as to find the bursts of a chunk. */
const stepUnits = 25
