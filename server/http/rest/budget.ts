// Budget: bounds the memory of all bodies, or of all replies, by making requests wait. Each request has a Share of it.
//
// 1. A share may hold `shortBytes` more than it was granted, so short requests never wait.
// 2. One share at a time may exceed the limit, so requests that are half received cannot wait for each other.
// 3. A share that has waited is granted its whole size, or a guess of it, so the memory goes to requests that can finish.
// 4. While shares wait, slow clients are cut off, and blocked requests move to a second total with the same limit.
import { HttpError } from '../answer.ts'
import { itemBytes } from './limits.ts'

const shortBytes = 16 * 2 ** 10
/** Up to this size, a share whose final size is unknown takes free memory ahead of those that wait. */
const moderateBytes = 128 * 2 ** 10
/** Waiting shares fill this part of the limit. The rest is for moderate ones, and for guesses that were too low. */
const grantedPart = 3 / 4
const guessedBytesMin = 2 ** 20
const tickMs = 1_000
/** A client is slow if it takes this many ticks for `progressPart` of its bytes. */
const slowTicks = 3
const progressPart = 1 / 10
/** For this many ticks, a repeatable share lets younger ones go first. */
const yieldingTicks = 3

export interface BudgetOptions {
  readonly bytesMax: () => number
  /** The message for a request that alone exceeds `bytesMax`, or whose wait has failed. */
  readonly refusal: string
  /** The limit of one request without its items, and the message for it. */
  readonly dataBytesMax: number
  readonly tooLong: string
  readonly waitTicksMax?: number
}

/** Something other than the server that a request waits for. */
export interface Delay {
  readonly cause: 'client' | 'blocking command'
  /** Whether the present tick counts. By default, all do. */
  readonly applies?: () => boolean
  /** Replaces `slowTicks`. */
  readonly ticksMax?: number
  /** Ends the request. */
  readonly cut: () => void
}

interface Waiter {
  readonly share: Share
  readonly bytes: number
  readonly end: (isGranted: boolean) => void
}

/** The oldest share goes first, unless it yields. */
const byTurn = ({ share: a }: Waiter, { share: b }: Waiter): number =>
  Number(a.yields) - Number(b.yields) || a.number - b.number

/** A repeatable request has to drop its replies, and to run again after `Share.startOver`. */
export class NoRoom extends Error {}

export class Budget {
  readonly options: BudgetOptions
  /** These two are changed by the shares. */
  blockedBytes = 0
  shareCount = 0
  readonly #grants = new Map<Share, number>()
  #grantedBytes = 0
  /** The share that may exceed the limit. */
  #over: Share | undefined
  readonly #waiting: Waiter[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(options: BudgetOptions) {
    this.options = options
  }

  grantOf(share: Share | undefined): number {
    return (share && this.#grants.get(share)) ?? 0
  }

  /** Whether shares wait, or this many growing ones would probably fill half of the limit. */
  isTight(growingCount: number): boolean {
    return this.#waiting.length > 0 || growingCount * guessedBytesMin >= this.options.bytesMax() / 2
  }

  /** Raises a grant to `bytes` if that needs no wait. */
  tryGrant(share: Share, bytes: number, mayOvertake: boolean): boolean {
    const fits = (mayOvertake || this.#waiting.length === 0) && this.#fits(share, bytes, 1)
    return this.#grant(share, bytes, fits)
  }

  enqueue(waiter: Waiter): void {
    this.#waiting.splice(this.#waiting.findLastIndex((other) => byTurn(other, waiter) < 0) + 1, 0, waiter)
    this.#timer ??= setInterval(() => this.#tick(), tickMs).unref()
    this.#admit()
  }

  /** Sets a grant without regard to the limit, for memory that is already taken or freed. */
  correct(share: Share, bytes: number): void {
    if (bytes === this.grantOf(share)) return
    this.#set(share, bytes)
    if (bytes === 0 && this.#over === share) this.#over = undefined
    this.#admit()
  }

  refuse(share: Share): void {
    const at = this.#waiting.findIndex((waiter) => waiter.share === share)
    if (at >= 0) this.#waiting.splice(at, 1)[0]?.end(false)
    this.#admit()
  }

  refuseAll(): void {
    for (const { end } of this.#waiting.splice(0)) end(false)
    this.#admit()
  }

  #fits(share: Share, bytes: number, part: number): boolean {
    const otherBytes = this.#grantedBytes - this.grantOf(this.#over) - this.grantOf(share)
    return otherBytes + bytes <= part * this.options.bytesMax()
  }

  #grant(share: Share, bytes: number, fits: boolean): boolean {
    if (!fits) this.#over ??= share
    if (!fits && this.#over !== share) return false
    this.#set(share, bytes)
    return true
  }

  #set(share: Share, bytes: number): void {
    this.#grantedBytes += bytes - this.grantOf(share)
    if (bytes === 0) this.#grants.delete(share)
    else this.#grants.set(share, bytes)
  }

  #admit(): void {
    if (this.#grantedBytes <= this.options.bytesMax()) this.#over = undefined
    while (this.#waiting.length > 0) {
      const { share, bytes, end } = this.#waiting[0] as Waiter
      if (!this.#grant(share, bytes, this.#fits(share, bytes, grantedPart))) return
      this.#waiting.shift()
      end(true)
    }
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #tick(): void {
    for (const share of new Set([...this.#waiting.map(({ share }) => share), ...this.#grants.keys()])) share.tick()
    this.#waiting.sort(byTurn)
    // CONFIG SET may have raised the limit.
    this.#admit()
  }
}

/** The part of a budget that one request holds. */
export class Share {
  readonly number: number
  /** Makes `room` reject with NoRoom instead of waiting. */
  isRepeatable = false
  delay: Delay | undefined
  onTake: ((dataBytes: number) => void) | undefined
  /** The first unanswered command on each connection of the request. */
  readonly awaited = new Set<readonly Buffer[]>()
  readonly #budget: Budget
  #expectedBytes = 0
  #dataBytes = 0
  #heldBytes = 0
  #blockedBytes = 0
  /** The bytes and the delayed ticks since the request last made enough progress. */
  #movedBytes = 0
  #delayedTicks = 0
  #waitedTicks = 0
  #wait: Promise<void> | undefined
  #hasWaited = false
  #mayWait = true

  constructor(budget: Budget) {
    this.#budget = budget
    this.number = budget.shareCount++
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined
  }

  /** A repeatable share goes last at first, because it holds nothing while it waits. */
  get yields(): boolean {
    return this.isRepeatable && this.#waitedTicks < yieldingTicks
  }

  /** Announces the final size. Throws if one request may not have this many bytes. */
  expect(dataBytes: number): void {
    this.#check(dataBytes, dataBytes)
    this.#expectedBytes = dataBytes
  }

  /** Throws if one request may not hold this much. Ask for `room` before taking more. */
  take(dataBytes: number, items = 0): void {
    this.#dataBytes += dataBytes
    this.#heldBytes += dataBytes + items * itemBytes
    this.#check(this.#dataBytes, this.#heldBytes)
    this.moved(dataBytes)
    this.onTake?.(dataBytes)
  }

  /** Counts bytes that were received or sent as progress. */
  moved(bytes: number): void {
    this.#movedBytes += bytes
    if (this.#movedBytes >= progressPart * Math.max(this.#expectedBytes, this.#dataBytes))
      this.#movedBytes = this.#delayedTicks = 0
  }

  /** The request may take more at once (undefined), or when the promise resolves. */
  room(): Promise<void> | undefined {
    const budget = this.#budget
    const bytes = Math.max(this.#expectedBytes, this.#heldBytes)
    if (this.#wait !== undefined || bytes <= budget.grantOf(this) + shortBytes) return this.#wait
    this.#setBlocked(0)
    const isKnown = this.#heldBytes <= this.#expectedBytes + shortBytes
    if (budget.tryGrant(this, bytes, this.#hasWaited || (!isKnown && bytes <= moderateBytes))) return undefined
    return this.isRepeatable ? Promise.reject(new NoRoom()) : this.#waitFor(isKnown ? bytes : this.#guessedBytes)
  }

  /** Releases all, and waits for several times as much. So a request is repeated only a few times. */
  startOver(): Promise<void> {
    const bytes = this.#guessedBytes
    this.release()
    return this.#waitFor(bytes)
  }

  /** The request takes no more, and returns the rest of its grant. */
  complete(): void {
    this.delay = undefined
    this.awaited.clear()
    this.#movedBytes = this.#delayedTicks = 0
    this.#setBlocked(0)
    this.#budget.correct(this, this.#heldBytes > shortBytes ? this.#heldBytes : 0)
  }

  /** Makes the present wait and all later ones fail. */
  stopWaiting(): void {
    this.#mayWait = false
    if (this.#wait !== undefined) this.#budget.refuse(this)
  }

  release(): void {
    this.#dataBytes = this.#heldBytes = 0
    this.complete()
  }

  /** The budget calls it once a second while any share waits. */
  tick(): void {
    const budget = this.#budget
    const { bytesMax, waitTicksMax = Infinity } = budget.options
    if (this.#wait !== undefined) {
      if (++this.#waitedTicks >= waitTicksMax) budget.refuse(this)
      return
    }
    if (this.delay === undefined || this.delay.applies?.() === false) return
    if (++this.#delayedTicks < (this.delay.ticksMax ?? slowTicks)) return
    if (this.delay.cause === 'client' || budget.blockedBytes + this.#heldBytes > bytesMax()) this.delay.cut()
    else {
      this.#setBlocked(this.#heldBytes)
      budget.correct(this, 0)
    }
  }

  get #guessedBytes(): number {
    const bytesMax = this.#budget.options.bytesMax()
    return Math.min(bytesMax, Math.max(Math.min(guessedBytesMin, Math.floor(bytesMax / 4)), 4 * this.#heldBytes))
  }

  #check(dataBytes: number, heldBytes: number): void {
    const { options } = this.#budget
    if (dataBytes > options.dataBytesMax) throw new HttpError(413, options.tooLong)
    if (heldBytes > options.bytesMax()) throw new HttpError(503, options.refusal)
  }

  #setBlocked(bytes: number): void {
    this.#budget.blockedBytes += bytes - this.#blockedBytes
    this.#blockedBytes = bytes
  }

  #waitFor(bytes: number): Promise<void> {
    this.#hasWaited = true
    this.#wait = new Promise<boolean>((end) => {
      if (this.#mayWait) this.#budget.enqueue({ share: this, bytes, end })
      else end(false)
    }).then((isGranted) => {
      this.#wait = undefined
      if (!isGranted) throw new HttpError(503, this.#budget.options.refusal)
    })
    return this.#wait
  }
}
