// FeedReader: finds the operations of one feed. While the feed is behind, it reads the log itself. At the end of the log
// it subscribes to the dispatcher, which reads for all feeds.

import type { Bounds } from '../engine/read/bounds.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { Logged } from './cursor.ts'
import type { Dispatcher } from './dispatcher.ts'
import { type FormerSpacesContext, formerIdsOf } from './former-spaces.ts'
import type { LogReader, Position } from './source.ts'
import type { Subscriber, Subscription } from './subscriptions.ts'

export interface FeedContext extends FormerSpacesContext {
  readonly dispatcher: Dispatcher
}

export interface FeedPlan {
  readonly space: KnownSpace
  readonly bounds: Bounds
  readonly since: Position | 'start'
  /** The last sequence at the creation of the feed. */
  readonly now: number
  readonly follows: boolean
}

export class FeedReader implements Subscriber {
  readonly space: KnownSpace
  readonly bounds: Bounds
  readonly #context: FeedContext
  readonly #dispatcher: Dispatcher
  readonly #plan: FeedPlan
  /** `take` has returned everything up to here. A subscription may know that this holds further. */
  #position: Position
  /** Undefined while the subscription covers the rest of the log. */
  #reader: LogReader | undefined
  /** The operations of the last slice that are not taken yet, the next one last. */
  #slice: Logged[] = []
  #sliceLineage: Position['lineage']
  #subscription: Subscription | undefined
  #formerIds: ReadonlySet<number> | undefined
  #wake: (() => void) | undefined
  #failure: unknown
  #isAtEnd = false
  /** Whether other feeds may get the operation that `take` has returned last. */
  isShared = false

  constructor(context: FeedContext, plan: FeedPlan) {
    const { space, since, now, follows } = plan
    const { dispatcher } = context
    const { source } = dispatcher
    this.space = space
    this.bounds = plan.bounds
    this.#context = context
    this.#dispatcher = dispatcher
    this.#plan = plan
    this.#position = since === 'start' ? { sequence: source.start, lineage: source.lineage } : since
    this.#sliceLineage = this.#position.lineage
    const isFromNow = since !== 'start' && since.sequence >= now
    if (isFromNow || space.name === '') this.#formerIds = new Set()
    if (isFromNow && follows) this.#subscription = dispatcher.subscribe(this, since)
    if (isFromNow && !follows) this.#isAtEnd = true
    else if (this.#subscription?.after !== this.#position.sequence) this.#reader = source.open(since)
  }

  get position(): Position {
    if (this.#subscription === undefined || this.#reader !== undefined || this.#slice.length > 0) return this.#position
    const reached = this.#dispatcher.positionOf(this.#subscription)
    return reached.sequence > this.#position.sequence ? reached : this.#position
  }

  /** The next operation of the space, if one is at hand. It may lie outside the bounds. */
  take(): Logged | undefined {
    this.isShared = false
    for (let logged = this.#slice.pop(); logged !== undefined; logged = this.#slice.pop()) {
      const { sequence, operation } = logged
      this.#position = { sequence, lineage: this.#sliceLineage }
      if (operation.space === this.space.id || this.#formerIds?.has(operation.space) === true) return logged
    }
    if (this.#subscription === undefined || this.#reader !== undefined) return undefined
    const { lineage } = this.#dispatcher.positionOf(this.#subscription)
    const logged = this.#dispatcher.take(this.#subscription)
    if (logged !== undefined) this.#position = { sequence: logged.sequence, lineage }
    this.isShared = true
    return logged
  }

  /** Resolves when `take` may return more, or to false at the end. REQUIRES: `take` has just returned undefined. */
  async fill(): Promise<boolean> {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#isAtEnd) return false
    const subscription = this.#subscription
    if (this.#reader !== undefined) await this.#read(this.#reader)
    // Only a reader of its own can tell that the feed has returned the last change of a dropped space.
    else if (subscription !== undefined && this.space.state === 'dropped') this.#dispatcher.end(subscription)
    else await this.#sleep()
    return true
  }

  async #read(reader: LogReader): Promise<void> {
    const { since, now, follows } = this.#plan
    const { source, turn } = this.#dispatcher
    const isCancelled = (): boolean => this.#isAtEnd
    this.#formerIds ??= await formerIdsOf(this.#context, source, { name: this.space.name, since, now, isCancelled })
    if (isCancelled()) return
    const wasDropped = this.space.state === 'dropped'
    const slice = await reader.next()
    if (isCancelled()) return
    if (follows && slice.isLast && wasDropped && slice.operations.length === 0) checkNotDropped(this.space)
    // Subscribing after the sync would leave the feed behind a busy writer for ever.
    if (follows && slice.isLast && !wasDropped) this.#subscription ??= this.#dispatcher.subscribe(this, slice)
    const last = follows ? (this.#subscription?.after ?? Number.POSITIVE_INFINITY) : now
    this.#slice = slice.operations.filter(({ sequence }) => sequence <= last).reverse()
    this.#sliceLineage = slice.lineage
    if (slice.sequence >= last || (!follows && slice.isLast)) {
      this.#isAtEnd = !follows
      this.#closeReader()
    }
    const [newest] = this.#slice
    if (newest !== undefined) await source.sync(newest.record.index)
    await turn.answer(undefined, 16)
  }

  #sleep(): Promise<void> {
    this.#dispatcher.noteWaiting(1)
    return new Promise((resolve) => {
      this.#wake = () => {
        this.#wake = undefined
        this.#dispatcher.noteWaiting(-1)
        resolve()
      }
    })
  }

  onReady(): void {
    this.#wake?.()
  }

  onEnded(reached: Position): void {
    const { source } = this.#dispatcher
    const { after } = this.#subscription as Subscription
    this.#position = this.position
    this.#subscription = undefined
    try {
      source.checkOpen()
      this.#reader ??= source.open(
        reached.sequence > after ? reached : { sequence: after, lineage: this.#sliceLineage }
      )
    } catch (error) {
      this.#failure = error
    }
    this.#wake?.()
  }

  #closeReader(): void {
    this.#reader?.close()
    this.#reader = undefined
  }

  close(): void {
    this.#position = this.position
    if (this.#subscription !== undefined) this.#dispatcher.unsubscribe(this.#subscription)
    this.#subscription = undefined
    this.#isAtEnd = true
    this.#slice = []
    this.#closeReader()
    this.#wake?.()
  }
}
