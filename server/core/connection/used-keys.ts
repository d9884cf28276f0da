// Finds the keys that requests use, for the order around a close (write-order.ts). A channel counts as a key, so that
// messages keep their order too.

import { keyBytesMax } from '../../../lib/internal/base.ts'
import { type Arguments, acceptsCount, keysOf, mayWrite, wordOf } from '../../base/protocol/description.ts'
import { type Decoded, partArgumentsUnit } from '../../base/protocol/request.ts'
import { type Burst, fieldOf, requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, type Command, isBlocking, isPublication } from '../commands/base/command.ts'
import { lineCommands } from '../commands/line.ts'
import { commandOf } from '../execute/admit.ts'
import {
  type Claimed,
  claimsMax,
  everyKey,
  everyWrite,
  type Needed,
  type Needs,
  type Room,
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

/** The number of requests and keys that one step examines. */
const stepItems = 256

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
  const keys: Needed[] = [everyKey]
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

/** The keys of a part of a long request. If only the whole request shows which they are, each argument counts as one. */
function namedByPart(part: Call): readonly Uint8Array[] {
  const { keys, keysIn } = part.command
  const isRegular = keys === undefined || (keys.last >= -1 && partArgumentsUnit % keys.step === 0)
  return keysIn === undefined && isRegular ? namedBy(part) : part.args.filter(({ length }) => length <= keyBytesMax)
}

const partOf = (request: Unanswered) => ('part' in request ? request.part : undefined)

function singlesOf(request: Unanswered): readonly Unanswered[] {
  if (request.kind === 'burst') return requestsOf(request)
  return 'command' in request ? unpacked(request) : [request]
}

/**
 * What running requests claim, or undefined if that is too much to list. With `isNamedOnly`, the other keys that a script may
 * write are left out.
 */
export function claimedBy(running: readonly Unanswered[], caller: Caller, isNamedOnly: boolean): Needed[] | undefined {
  const requests = running.flatMap(singlesOf)
  if (requests.length > claimsMax.each) return undefined
  const writes = requests.flatMap((request) => writeOf(request, caller) ?? [])
  const keys: Needed[] = []
  for (const write of writes) {
    const named = namedBy(write)
    if (keys.length + named.length > claimsMax.each) return undefined
    for (const key of named) keys.push(textOf(key))
  }
  if (isNamedOnly) return keys.length === 0 ? [] : [...keys, someKey]
  return writes.length === 0 ? [] : [...keys, someKey, everyKey, everyWrite]
}

/** A blocking pop that does not run loses nothing, and each worker that stops leaves some. */
const countsIfDropped = (call: Call): boolean => mayWrite(call.command) && !isBlocking(call)

/** The number of writes in each chunk. Those that a transaction has queued count with its EXEC. */
export function* writeCountsOf({ queued = [], chunks }: Remaining, caller: Caller): Generator<number> {
  const counts = (request: Unanswered): boolean => {
    const write = writeOf(request, caller)
    return write !== undefined && partOf(request) !== 'inner' && countsIfDropped(write)
  }
  let pending = queued.filter(countsIfDropped).length
  for (const chunk of chunks) {
    let count = 0
    for (const request of chunk ?? []) {
      if (request.kind === 'burst') count += request.name === 'SET' ? request.count - request.from : 0
      else count += singlesOf(request).filter(counts).length
      if ('name' in request && request.name === 'EXEC') {
        count += pending
        pending = 0
      }
    }
    yield count
  }
}

/** Finds the last write of each key. */
export class WriteScanner {
  readonly #positions = new Map<Claimed, number>()
  readonly #caller: Caller
  readonly #room: Room
  /** The keys of the open transaction. */
  #queued: Set<Claimed> | undefined
  #position = 0
  #units = 0

  constructor(caller: Caller, room: Room) {
    this.#caller = caller
    this.#room = room
  }

  *scan({ answered, queued, chunks }: Remaining): Scan {
    this.#position = answered
    this.#queued = queued && new Set()
    if (queued !== undefined) yield* this.#examineAll(queued, false)
    for (const chunk of chunks) {
      if (chunk !== undefined) yield* this.#examineAll(chunk, true)
      else {
        this.#position = Number.MAX_SAFE_INTEGER
        this.#claim(someKey)
        this.#claim(everyKey)
      }
      yield this.#takeUnits()
    }
    return this.#positions
  }

  /** Without `advances`, the requests belong to a transaction at the present position. */
  *#examineAll(requests: readonly Unanswered[], advances: boolean): Generator<number> {
    for (const request of requests) {
      if (request.kind === 'burst') {
        this.#examineBurst(request)
        continue
      }
      if (advances) this.#position++
      if ('transaction' in request && request.transaction !== undefined) {
        yield* this.#examineAll(request.transaction.requests, false)
        this.#queued = undefined
        continue
      }
      for (const key of this.#examine(('original' in request && request.original) || request)) {
        this.#claimKey(key)
        if (this.#units >= stepItems) yield this.#takeUnits()
      }
      if (this.#units >= stepItems) yield this.#takeUnits()
      // All parts of a request have its position.
      if (partOf(request) === 'inner') this.#position--
    }
  }

  #examineBurst(burst: Burst): void {
    if (burst.name === 'GET') {
      this.#position += burst.count - burst.from
      return
    }
    for (let item = burst.from; item < burst.count; item++) {
      this.#position++
      this.#claimKey(fieldOf(burst, item, 0))
    }
    this.#claim(someKey)
  }

  /**
   * Returns the keys that a write names, and makes the other claims of the request. A write in a transaction also counts at
   * its own position, because MULTI may be refused.
   */
  #examine(request: Unanswered): readonly Uint8Array[] {
    this.#units++
    const write = writeOf(request, this.#caller)
    if (write !== undefined) {
      const named = partOf(request) === undefined ? namedBy(write) : namedByPart(write)
      this.#claim(someKey)
      if (usesUnnamed(write, named)) this.#claim(everyKey)
      return named
    }
    const name = 'name' in request && request.name
    if (name === 'MULTI') this.#queued ??= new Set()
    else if (name === 'EXEC') {
      const queued = this.#queued ?? new Set()
      this.#queued = undefined
      for (const key of queued) this.#claim(key)
      this.#units += queued.size
    }
    return []
  }

  #claimKey(key: Uint8Array): void {
    const { keyCount, filters } = this.#room
    this.#claim(this.#positions.size < keyCount ? textOf(key) : (filters.add(key) ?? everyKey))
    this.#units += 1 + (key.length >>> 8)
  }

  #claim(wanted: Claimed): void {
    const key = wanted === everyKey && !this.#caller.isAuthenticated ? everyWrite : wanted
    this.#positions.set(key, this.#position)
    this.#queued?.add(key)
  }

  #takeUnits(): number {
    const units = this.#units + stepUnits
    this.#units = 0
    return units
  }
}

/** The work of a step besides that of its requests, such as to find the bursts of a chunk. */
const stepUnits = 25
