// WriteOrder: one connection's part in the order of writes around a close (services/closed-connections.ts). Its writes wait
// for connections that have closed, and after its own close it tells the others what it may still write.

import { acceptsCount, keysOf, mayWrite } from '../../base/protocol/description.ts'
import type { Decoded } from '../../base/protocol/request.ts'
import { requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller } from '../commands/base/caller.ts'
import { type AdmittedRequest, isPublication } from '../commands/base/command.ts'
import { lineCommands } from '../commands/line.ts'
import { commandOf } from '../execute/admit.ts'
import type { ClosedConnection, ClosedConnections, Writes } from '../services/closed-connections.ts'
import type { ObservedRequest } from '../services/observers.ts'
import { isPaused } from './pausing.ts'

export type Unanswered = Decoded | AdmittedRequest | ObservedRequest

/** The part of a connection that the order needs. */
export interface Ordered {
  readonly caller: Caller
  /** Whether requests behind the running ones will run. */
  readonly goesOn: boolean
  readonly hasUndecoded: boolean
  /** The running requests, and the decoded ones that will follow them. */
  unanswered(): readonly Unanswered[]
  close(): void
}

/** A request of a closed connection may keep others waiting for so many ticks. It then runs only if it has begun to write. */
const delayTicksMax = 5
/** The same for all its requests together. */
const totalTicksMax = 30

export class WriteOrder {
  readonly #connection: Ordered
  readonly #all: ClosedConnections
  #closed: ClosedConnection | undefined
  /** The decoded requests need not wait for the closed connections up to this number. */
  #passed = 0
  /** The last closed connection at the time when a wait began. Later ones do not prolong it. */
  #awaited: number | undefined
  #writes: Writes | undefined
  #delayTicks = 0
  #totalTicks = 0
  #isOverdue = false
  #groups = 0

  constructor(connection: Ordered) {
    this.#connection = connection
    this.#all = connection.caller.server.activity.closedConnections
  }

  /** Whether the next requests have to be taken one by one, and passed to `waitFor`. */
  get mayWait(): boolean {
    return this.#all.last > this.#passed
  }

  get isOvertaken(): boolean {
    return this.#closed?.isOvertaken === true
  }

  /** Undefined if the request may run. Otherwise the connection has to ask again after the promise. */
  waitFor(next: Decoded | AdmittedRequest | undefined): Promise<undefined> | undefined {
    const { caller } = this.#connection
    const last = this.#awaited ?? this.#all.last
    this.#writes ??= writesOf(this.#connection.unanswered(), caller)
    const earlier = this.#all.delaying(this.#writes, Math.min(last, (this.#closed?.number ?? Infinity) - 1))
    this.#awaited = earlier && last
    if (earlier === undefined) this.#passed = last
    return earlier !== undefined && isPaused(next, 'WRITE', caller) && !isKill(next, caller)
      ? earlier.whenChanged()
      : undefined
  }

  /** The connection has decoded further requests. */
  decoded(): void {
    this.#passed = 0
    this.#writes = this.#awaited = undefined
    this.#closed?.changed()
  }

  /** The connection has closed while it is served. `isStalled`: it waits for its client to take replies. */
  close(isStalled: boolean): void {
    this.#closed ??= this.#all.add(() => this.#writesLeft())
    this.#closed.isStalled = isStalled
    this.#closed.changed()
  }

  stalled(): void {
    if (this.#closed?.isStalled === false) this.close(true)
  }

  /** `groups` counts the groups of requests that are answered. */
  tick(groups: number): void {
    if (groups !== this.#groups) this.#delayTicks = 0
    this.#groups = groups
    if (this.#closed?.isAwaited !== true) return
    if (this.#awaited === undefined)
      this.#isOverdue ||= ++this.#delayTicks === delayTicksMax || ++this.#totalTicks === totalTicksMax
    if (this.#isOverdue) this.#connection.close()
    this.#closed.changed()
  }

  /** The connection has no request left. */
  served(): void {
    if (this.#closed !== undefined) this.#all.remove(this.#closed)
  }

  #writesLeft(): Writes {
    const connection = this.#connection
    const { keys, hasOthers } = writesOf(connection.unanswered(), connection.caller)
    // A script may run for any time. `checkConnected` keeps it from writing later, but not on another member.
    if (this.#isOverdue && !connection.caller.forwardsWrites) return { keys, hasOthers: false }
    return { keys, hasOthers: hasOthers || (connection.goesOn && connection.hasUndecoded) }
  }
}

/** The script of a closed connection has to be stoppable. */
const isKill = (next: Unanswered | undefined, caller: Caller): boolean =>
  next !== undefined &&
  'args' in next &&
  /^(SCRIPT|FUNCTION) KILL$/.test(commandOf(next.name, next.args, caller)?.name ?? '')

/** A channel counts as a key, so that messages keep their order too. */
function writesOf(requests: readonly Unanswered[], caller: Caller): Writes {
  const keys = new Set<string>()
  let hasOthers = false
  for (const request of requests.flatMap((one) =>
    'spans' in one ? (one.name === 'SET' ? requestsOf(one) : []) : one
  )) {
    if (!('args' in request)) continue
    const { name, args } = request
    const known = 'command' in request ? [request.command] : [commandOf(name, args, caller), lineCommands.get(name)]
    for (const command of known) {
      if (command === undefined || !mayWrite(command) || !acceptsCount(command, args)) continue
      const named = isPublication(command) ? args.slice(0, 1) : keysOf(command, args)
      for (const key of named) keys.add(key.toString('latin1'))
      hasOthers ||= named.length === 0 || command.rangesIn !== undefined || command.flags.includes('script')
    }
  }
  return { keys, hasOthers }
}
