// Observers: the one list of everything that watches the requests of clients: MONITOR, tracking, keyspace notifications,
// idle times, statistics and the slow log.
//
// Bursts of plain GET and SET take a fast path that creates no requests. An observer has to say how it goes with that:
// it accounts for a burst in `answeredBurst`, or it `ignores` the command. Otherwise the fast path is off.
import type { Write } from '../../../lib/internal/workspace.ts'
import type { CommandDescription, CommandRequest, KeyPositions } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Entry, Key } from '../store/store.ts'

export interface ObservedCommand extends CommandDescription {
  /** The keys whose idle time it resets. */
  readonly touchedKeys: KeyPositions | undefined
}

export interface ObservedRequest extends CommandRequest {
  readonly command: ObservedCommand
  /** Set if the request was refused, or queued in a transaction. */
  readonly reply: Reply | undefined
}

export interface ObservedClient {
  readonly database: number
  readonly name: string
  readonly isNoTouch: boolean
  readonly link: { readonly address: string; readonly socketPath?: string | undefined }
  readonly transaction: { readonly requests: readonly ObservedRequest[]; readonly isBroken: boolean } | undefined
  readonly tracking: { admitted(request: ObservedRequest): void; executed(executed: Executed): void } | undefined
}

/** An attempt to execute a request may be undone and repeated, so lasting effects have to go through `afterWrite`. */
export interface ObservedKeyspace {
  readonly database: number
  readonly isInScript: boolean
  readonly caller: Pick<ObservedClient, 'isNoTouch'>
  /** The size of the request's writes and deferred calls so far. */
  readonly heldBytes: number
  get(key: Key, wantsValue: boolean): unknown
  getAny(key: Key, wantsValue: boolean): Entry | undefined
  afterWrite(call: () => void, bytes?: number): void
}

/** What the successful execution of a client's request has read and written. */
export interface Executed {
  readonly hits: number
  readonly misses: number
  /** Its own writes begin at `firstWrite`. */
  readonly workspace: { readonly writes: readonly Write[]; logEachWrite(): void }
  readonly firstWrite: number
}

export interface AnsweredBurst {
  readonly command: CommandDescription
  /** Its first `count` requests were answered. */
  readonly burst: Burst
  readonly count: number
  /** One encoded reply for all of them, or one reply for each. */
  readonly replies: readonly Reply[]
}

export interface Observer {
  /** Whether it needs to see nothing of this command at present. */
  ignores?(client: ObservedClient, command: CommandDescription): boolean
  /** A request of a client is accepted, or about to be queued. */
  admitted?(request: ObservedRequest, client: ObservedClient): void
  /** A command on keys begins, also in a transaction or script. */
  executing?(request: ObservedRequest, db: ObservedKeyspace): void
  /** A put is about to be made. */
  putting?(key: Key, db: ObservedKeyspace): void
  notified?(event: string, key: Key, db: ObservedKeyspace): void
  executed?(executed: Executed, client: ObservedClient): void
  /** The time is measured for the requests that ran together, and divided equally among them. */
  answered?(request: ObservedRequest, client: ObservedClient, reply: Reply, micros: number): void
  answeredBurst?(answered: AnsweredBurst, client: ObservedClient, micros: number): void
}

type Hook = Exclude<keyof Observer, 'ignores'>

/** For each hook, the observers that have it. */
export type Observers = { readonly [Name in Hook]: readonly Required<Pick<Observer, Name>>[] } & {
  allowBurst(client: ObservedClient, command: CommandDescription): boolean
}

export function observersOf(all: readonly Observer[]): Observers {
  const having = <Name extends Hook>(name: Name) =>
    all.filter((observer) => observer[name] !== undefined) as Required<Pick<Observer, Name>>[]
  const demanding = all.filter(({ answeredBurst }) => answeredBurst === undefined)
  return {
    admitted: having('admitted'),
    executing: having('executing'),
    putting: having('putting'),
    notified: having('notified'),
    executed: having('executed'),
    answered: having('answered'),
    answeredBurst: having('answeredBurst'),
    allowBurst: (client, command) => {
      for (const observer of demanding) if (observer.ignores?.(client, command) !== true) return false
      return true
    }
  }
}
