// Observers: the one list of everything that watches the requests of clients: MONITOR, tracking, keyspace notifications,
// idle times, statistics and the slow log.
//
// An observer that is not active costs a request nothing. Bursts of plain GET and SET take a fast path that creates no
// requests. That path is on only if each active observer accounts for a burst in `answeredBurst`, or `ignores` the command.
import type { CommandDescription, CommandRequest } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import type { Entry, Key } from '../store/store.ts'

export interface ObservedCommand extends CommandDescription {
  /** Whether it uses the keys that it names. The calls of a script do that for the script. */
  readonly touchesKeys: boolean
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
  readonly tracking: { admitted(request: ObservedRequest): void } | undefined
}

/** An attempt to execute a request may be undone and repeated, so lasting effects have to go through `afterWrite`. */
export interface ObservedKeyspace {
  readonly database: number
  readonly isInScript: boolean
  /** @see Keyspace.scriptRun */
  readonly scriptRun: number
  /** The request has ended before, and runs again because another one was rolled back. */
  readonly isRepeated: boolean
  readonly caller: Pick<ObservedClient, 'isNoTouch'>
  /** The size of the request's writes and deferred calls so far. */
  readonly heldBytes: number
  /** It is computed once for the key of a request, which the workspace also needs. */
  tableHashOf(key: Key): number
  get(key: Key, wantsValue: boolean): unknown
  getAny(key: Key, wantsValue: boolean): Entry | undefined
  afterWrite(call: () => void, bytes?: number): void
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
  /** Whether it needs to see anything of this client at present. Observers of replies are always active. */
  isActive?(client: ObservedClient): boolean
  /** Whether a burst of this command can pass unseen, although the observer is active. */
  ignores?(client: ObservedClient, command: CommandDescription): boolean
  /** A request of a client is accepted, or about to be queued. */
  admitted?(request: ObservedRequest, client: ObservedClient): void
  /** A command on keys begins, also in a transaction or script. */
  executing?(request: ObservedRequest, db: ObservedKeyspace): void
  /** A put is about to be made. */
  putting?(key: Key, db: ObservedKeyspace): void
  notified?(event: string, key: Key, db: ObservedKeyspace): void
  /** The first requests have these replies. Their time is divided equally among them. */
  answered?(
    requests: readonly ObservedRequest[],
    replies: readonly Reply[],
    client: ObservedClient,
    micros: number
  ): void
  answeredBurst?(answered: AnsweredBurst, client: ObservedClient, micros: number): void
}

type Hook = Exclude<keyof Observer, 'isActive' | 'ignores'>

/** For each hook, the active observers that have it. */
export type ActiveObservers = { readonly [Name in Hook]: readonly Required<Pick<Observer, Name>>[] } & {
  /** Those that do not account for bursts. */
  readonly demanding: readonly Observer[]
}

export class Observers {
  /** Those without `isActive`. */
  readonly always: ActiveObservers
  readonly #all: readonly Observer[]
  readonly #switched: readonly Observer[]
  /** By a number whose bits tell which of `#switched` are active. */
  readonly #choices: ActiveObservers[] = []

  constructor(all: readonly Observer[]) {
    this.#all = all
    this.#switched = all.filter(({ isActive }) => isActive !== undefined)
    this.always = this.#choose(0)
  }

  activeFor(client: ObservedClient): ActiveObservers {
    const switched = this.#switched
    let bits = 0
    for (let i = 0; i < switched.length; i++) if (switched[i]?.isActive?.(client) === true) bits |= 1 << i
    return this.#choices[bits] ?? this.#choose(bits)
  }

  allowBurst(client: ObservedClient, command: CommandDescription): boolean {
    for (const observer of this.activeFor(client).demanding)
      if (observer.ignores?.(client, command) !== true) return false
    return true
  }

  #choose(bits: number): ActiveObservers {
    const active = this.#all.filter((one) => one.isActive === undefined || (bits >> this.#switched.indexOf(one)) & 1)
    const having = <Name extends Hook>(name: Name) =>
      active.filter((observer) => observer[name] !== undefined) as Required<Pick<Observer, Name>>[]
    this.#choices[bits] = {
      admitted: having('admitted'),
      executing: having('executing'),
      putting: having('putting'),
      notified: having('notified'),
      answered: having('answered'),
      answeredBurst: having('answeredBurst'),
      demanding: active.filter(({ answeredBurst }) => answeredBurst === undefined)
    }
    return this.#choices[bits]
  }
}
