// Tracker: the tracking of one connection.
//
// A key is remembered when its request is admitted, so no change after the read can be missed. If the key changes before
// the reply is written, its invalidation waits until then. Otherwise the client would cache the reply for ever.

import type { ReadonlyRegistry } from '../../../../lib/internal/base.ts'
import { noop, textOf } from '../../../../lib/internal/base.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { argument, keysOf, wordOf } from '../../../base/protocol/description.ts'
import { arrayReply, integerReply, missing, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { ownCopies } from '../../../base/protocol/request.ts'
import { canObserveKey } from '../../auth/access.ts'
import { type Key, systemDatabase } from '../../store/store.ts'
import type { ObservedClient, ObservedRequest, Observer } from '../observers.ts'
import type { Subscriber } from '../pubsub/broker.ts'
import { matchingPrefixes } from './prefixes.ts'
import type { Tracked, TrackingTable } from './table.ts'

export interface TrackingOptions {
  readonly mode: 'default' | 'bcast' | 'optin' | 'optout'
  /** The id of the connection that receives the messages; 0 for the tracking one. */
  readonly redirect: number
  readonly isNoLoop: boolean
  readonly prefixes: readonly string[]
  /** The approximate memory of the prefixes. */
  readonly prefixBytes: number
}

interface Caller extends Subscriber, Pick<ObservedClient, 'transaction'> {
  tracking: Tracker | undefined
  readonly version: 2 | 3
  readonly link: { readonly hasEnded: boolean }
  readonly server: { readonly trackingTable: TrackingTable; readonly clients: ReadonlyRegistry<Caller> }
}

/** Passes the requests of each client to its tracker. */
export const trackers: Observer = {
  isActive: ({ tracking }) => tracking !== undefined,
  admitted: (request, { tracking }) => tracking?.admitted(request)
}

const pushOf = (words: readonly string[], last: Reply): Reply => ({
  kind: 'push',
  items: [...words.map(textValue), last]
})
const cachingWords = new Map([
  ['optin', 'YES'],
  ['optout', 'NO']
])
const mayRead = ({ access }: Caller, key: Key): boolean => canObserveKey(access, key)

export class Tracker implements Tracked {
  options: TrackingOptions
  /** CLIENT CACHING applies to the next command. */
  isCachingSet = false
  readonly #caller: Caller
  readonly #id: number
  /** The keys of the requests that are being answered, and those of them that have changed meanwhile. */
  readonly #inUse = new Set<string>()
  readonly #delayed = new Set<string>()
  #isAllDelayed = false
  /** The keys of an open transaction. */
  readonly #named: (readonly Key[])[] = []
  #isAnswering = false
  /** The keys that an open transaction will read. */
  readonly #queued: (readonly Key[])[] = []
  /** For NOLOOP: how many changes of each key the connection itself has made. */
  readonly #ownChanges = new Map<string, number>()

  constructor(caller: Caller, options: TrackingOptions) {
    this.#caller = caller
    this.options = options
    this.#id = caller.server.trackingTable.join(this)
  }

  /** CLIENT TRACKING ON was sent again. */
  change(options: TrackingOptions): void {
    this.options = options
    this.isCachingSet = false
    this.#caller.server.trackingTable.recount(this.#id)
  }

  get prefixes(): readonly string[] {
    return this.options.prefixes
  }

  admitted({ command, args }: ObservedRequest): void {
    const { name, flags } = command
    const { mode } = this.options
    if (name === 'CLIENT CACHING' && cachingWords.get(mode) === wordOf(argument(args, 1))) this.isCachingSet = true
    const isCached = mode === 'optin' ? this.isCachingSet : mode !== 'bcast' && !this.isCachingSet
    const keys = keysOf(command, args)
    // WATCH is not queued, so the limit of a transaction does not bound its keys.
    if (keys.length > 0 && name !== 'WATCH') this.#named.push(keys)
    this.#isAnswering = true
    if (isCached && (flags.includes('read') || flags.includes('script'))) this.#queued.push(keys)
    const { transaction } = this.#caller
    if (transaction?.isBroken === false && name !== 'EXEC' && name !== 'DISCARD') return
    for (const key of this.#named.splice(0).flat()) this.#inUse.add(textOf(key))
    for (const key of this.#queued.splice(0).flat().map(textOf)) {
      // The writes that are counted so far are stored. The connection has not heard of them if the key was not tracked.
      this.#ownChanges.delete(key)
      this.#caller.server.trackingTable.remember(this.#id, key)
    }
    if (name !== 'MULTI' && !name.startsWith('CLIENT')) this.isCachingSet = false
  }

  /**
   * A request has succeeded, and its writes begin at `firstWrite`. Changes do not name their writer, so the connection
   * counts its own.
   */
  executed({ workspace, firstWrite }: { readonly workspace: Workspace; readonly firstWrite: number }): void {
    if (!this.options.isNoLoop) return
    for (let at = firstWrite; at < workspace.writes.length; at++) {
      const write = workspace.writes[at]
      if (write === undefined || !('key' in write) || write.space >= systemDatabase) continue
      // If puts were merged, the change of another client could be taken for one of these.
      workspace.logEachWrite()
      const key = textOf(write.key)
      this.#countOwn(key, 1)
      workspace.afterWrite(noop, () => this.#countOwn(key, -1))
    }
  }

  #countOwn(key: string, change: number): void {
    this.#ownChanges.set(key, Math.max(0, (this.#ownChanges.get(key) ?? 0) + change))
  }

  /** Has to be called when all admitted requests have their replies. */
  answered(): void {
    if (this.#isAllDelayed) this.#send(undefined)
    else this.#sendKeys([...this.#delayed])
    this.#isAllDelayed = this.#isAnswering = false
    for (const collection of [this.#inUse, this.#delayed, this.#ownChanges]) collection.clear()
  }

  stop(): void {
    this.answered()
    this.#caller.server.trackingTable.leave(this.#id)
    this.#caller.tracking = undefined
  }

  changed(keys: readonly string[]): void {
    const due = new Set<string>()
    for (const key of keys) {
      const own = this.#ownChanges.get(key) ?? 0
      if (own > 0) this.#skipOwn(key, own)
      else if (this.#inUse.has(key)) this.#delayed.add(key)
      else due.add(key)
    }
    this.#sendKeys([...due])
  }

  allChanged(): void {
    if (this.#isAnswering) this.#isAllDelayed = true
    else this.#send(undefined)
  }

  /** The key stays tracked, because the client has not been told to drop it. */
  #skipOwn(key: string, count: number): void {
    this.#ownChanges.set(key, count - 1)
    if (this.options.mode !== 'bcast') this.#caller.server.trackingTable.remember(this.#id, key)
  }

  /** As in Redis, a message has one key, or with BCAST the keys of one prefix. */
  #sendKeys(keys: readonly string[]): void {
    if (this.options.mode !== 'bcast') {
      for (const key of keys) this.#send([key])
      return
    }
    const byPrefix = new Map<string, string[]>()
    for (const key of keys) {
      for (const prefix of matchingPrefixes(this.prefixes, key)) {
        if (!byPrefix.has(prefix)) byPrefix.set(prefix, [])
        byPrefix.get(prefix)?.push(key)
      }
    }
    for (const prefix of [...byPrefix.keys()].sort()) this.#send(byPrefix.get(prefix))
  }

  /** Without `texts`, the client has to drop all keys. */
  #send(texts: readonly string[] | undefined): void {
    const caller = this.#caller
    const { redirect } = this.options
    const receiver = redirect === 0 ? caller : caller.server.clients.get(redirect)
    const keys = texts
      ?.map((text) => Buffer.from(text, 'latin1'))
      .filter((key) => mayRead(caller, key) && mayRead(receiver ?? caller, key))
    if (keys?.length === 0) return
    // A slow client may hold the message for long.
    const list = keys === undefined ? missing : arrayReply(ownCopies(keys).map(valueReply))
    if (receiver === undefined || receiver.link.hasEnded) {
      if (caller.version === 3) caller.push(pushOf(['tracking-redir-broken'], integerReply(redirect)))
    } else if (receiver.version === 3) receiver.push(pushOf(['invalidate'], list))
    else if (redirect !== 0 && receiver.subscriptionCount > 0)
      receiver.push(pushOf(['message', '__redis__:invalidate'], list))
  }
}
