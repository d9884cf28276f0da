// Pins: tracks all open snapshots and iterators. Flush and compaction keep the entries that these can see.
//
// The holder is the Snapshot or Iterator object of the user. It is referenced strongly at first, because most holders
// are closed soon, and registering each with the garbage collector is expensive. Later it is referenced weakly, and if
// it is collected without having been closed, its pin is released. The stack of the opening call is recorded only for
// the first pins of each second, because that takes half as long as reading ten entries. While there are pins to check,
// a timer runs once a second. It
//   - makes references to holders weak,
//   - moves iterators with an old view to the current one, so that they do not keep files and memtables,
//   - reports pins that exceed the age limit, once each.

import type { Emit } from '../../base/events.ts'
import { Alarm } from '../tree/alarm.ts'
import type { KeptView } from './kept-view.ts'

/** The object behind a pin: a snapshot or an iterator. */
export interface Pinned {
  /** Closes the object if its user did not. */
  release(): void
  /** Moves to the current view if the object's own view is older than `beforeMs`. */
  refresh?(beforeMs: number): 'fresh' | 'stale' | 'refreshed'
  /** Called before all tables are replaced. The object continues to read `view`, which shows the old tables. */
  keep(view: KeptView): void
}

export interface Pin {
  readonly kind: 'snapshot' | 'iterator'
  readonly sequence: number
  /** The time against which the expiry of entries is checked. */
  readonly timeMs: number
  readonly openedMs: number
  readonly openedTick: number
  readonly pinned: Pinned
  readonly opener: { readonly stack?: string } | undefined
  holder: object | undefined
  isWeak: boolean
  isReported: boolean
  /** Number of unanswered calls. The holder is referenced strongly as long as there are any. */
  calls: number
  /** The place among the open pins. */
  index: number
}

/** A state to read: a sequence, and the time against which the expiry of entries is checked. */
export type Point = Pick<Pin, 'sequence' | 'timeMs'>

export interface PinStats {
  readonly count: number
  /** 0 if nothing is open. */
  readonly oldestAgeMs: number
  /** How many were garbage-collected without having been closed. */
  readonly collected: number
}

export interface PinsOptions {
  readonly clock: () => number
  /** 0 turns the report off. */
  readonly ageMsMax: number
  readonly emit: Emit
  /** Called after a pin was removed. */
  readonly onClosed: () => void
  /** Called after iterators have released old views. */
  readonly onRefreshed: () => void
  readonly observer?: PinObserver
}

/** Is told of each pin before it is added or deleted. `at` is the object that was passed to `Pins.add`. */
export interface PinObserver {
  add(pin: Pin, at: Point): void
  delete(pin: Pin): void
}

const tickMs = 1_000
const stacksMax = 100
/** The age at which an iterator moves to a newer view. */
export const viewMsMax = 5_000

export class Pins {
  readonly #options: PinsOptions
  // A Set would allocate a new table in the old generation every few iterators, which causes major garbage collections.
  readonly #live: Pin[] = []
  readonly #alarm = new Alarm(() => this.#tick())
  readonly #holders = new FinalizationRegistry<Pin>((pin) => this.#collect(pin))
  readonly #collected = { snapshot: 0, iterator: 0 }
  #isTicking = false
  #ticks = 0
  #stacks = stacksMax
  /** Returns the pins of attached threads. */
  ofOtherThreads: (() => Point[]) | undefined

  constructor(options: PinsOptions) {
    this.#options = options
  }

  /**
   * Keeps the entries that are visible at `at` until `delete` is called. `opened` is the public method that was called;
   * the recorded stack begins with its caller. Without a holder, the caller must make sure that the pin is deleted.
   */
  add(
    kind: Pin['kind'],
    at: { readonly sequence: number; readonly timeMs: number },
    pinned: Pinned,
    opened: (...options: never[]) => unknown,
    holder?: object
  ): Pin {
    const pin: Pin = {
      kind,
      sequence: at.sequence,
      timeMs: at.timeMs,
      openedMs: this.#options.clock(),
      openedTick: this.#ticks,
      pinned,
      opener: this.#stacks > 0 ? this.#stack(opened) : undefined,
      holder,
      isWeak: false,
      isReported: false,
      calls: 0,
      index: this.#live.length
    }
    this.#options.observer?.add(pin, at)
    this.#live.push(pin)
    if (!this.#isTicking) this.#wake()
    return pin
  }

  #wake(): void {
    this.#isTicking = true
    this.#alarm.clear()
    this.#alarm.set(tickMs)
  }

  #stack(opened: (...options: never[]) => unknown): { readonly stack?: string } {
    this.#stacks--
    const opener = {}
    Error.captureStackTrace(opener, opened)
    return opener
  }

  delete(pin: Pin): void {
    if (this.#live[pin.index] !== pin) return
    this.#options.observer?.delete(pin)
    const last = this.#live.pop() as Pin
    if (last !== pin) this.#live[pin.index] = last
    last.index = pin.index
    pin.holder = undefined
    if (pin.isWeak) this.#holders.unregister(pin)
    this.#options.onClosed()
  }

  #collect(pin: Pin): void {
    if (this.#live[pin.index] !== pin) return
    this.#collected[pin.kind]++
    pin.pinned.release()
    this.delete(pin)
  }

  #tick(): void {
    this.#ticks++
    this.#stacks = stacksMax
    const nowMs = this.#options.clock()
    let nextMs = Number.POSITIVE_INFINITY
    let refreshed = false
    for (const pin of [...this.#live]) {
      if (!this.#weaken(pin)) nextMs = tickMs
      const view = pin.pinned.refresh?.(nowMs - viewMsMax)
      if (view === 'stale') nextMs = tickMs
      if (view === 'refreshed') refreshed = true
      nextMs = Math.min(nextMs, this.#report(pin, nowMs))
    }
    this.#isTicking = nextMs <= tickMs
    if (nextMs !== Number.POSITIVE_INFINITY) this.#alarm.set(Math.max(nextMs, tickMs))
    if (refreshed) this.#options.onRefreshed()
  }

  // Returns false while the holder is too young or has unanswered calls.
  #weaken(pin: Pin): boolean {
    if (pin.holder === undefined) return true
    if (pin.calls > 0 || pin.openedTick + 1 >= this.#ticks) return false
    if (!pin.isWeak) this.#holders.register(pin.holder, pin, pin)
    pin.isWeak = true
    pin.holder = undefined
    return true
  }

  // Returns the milliseconds until the pin exceeds the age limit.
  #report(pin: Pin, nowMs: number): number {
    const { ageMsMax, emit } = this.#options
    if (ageMsMax === 0 || pin.isReported) return Number.POSITIVE_INFINITY
    const ageMs = nowMs - pin.openedMs
    if (ageMs < ageMsMax) return ageMsMax - ageMs
    pin.isReported = true
    // Removes the first line, which is "Error".
    const stack = pin.opener?.stack?.replace(/^.*\n/, '')
    emit('snapshot-old', { kind: pin.kind, sequence: pin.sequence, ageMs, stack })
    return Number.POSITIVE_INFINITY
  }

  /** The view has changed, so iterators may hold an old one. */
  noteView(): void {
    if (this.#live.length > 0 && !this.#isTicking) this.#wake()
  }

  #points(): Point[] {
    return [...this.#live, ...(this.ofOtherThreads?.() ?? [])]
  }

  /** The pinned sequences in ascending order, without duplicates. */
  sequences(): number[] {
    return [...new Set(this.#points().map((pin) => pin.sequence))].sort((a, b) => a - b)
  }

  /** The lowest pinned time. Entries that expire after it must be kept. */
  oldestTimeMs(): number {
    return this.#points().reduce((least, pin) => Math.min(least, pin.timeMs), Number.MAX_SAFE_INTEGER)
  }

  stats(kind: Pin['kind']): PinStats {
    const nowMs = this.#options.clock()
    const pins = this.#live.filter((pin) => pin.kind === kind)
    const oldestAgeMs = pins.reduce((most, pin) => Math.max(most, nowMs - pin.openedMs), 0)
    return { count: pins.length, oldestAgeMs, collected: this.#collected[kind] }
  }

  /** All open snapshots and iterators. */
  live(): Pinned[] {
    return this.#live.map((pin) => pin.pinned)
  }

  close(): void {
    this.#alarm.end()
  }
}

/** Keeps the holder alive until the call is answered. */
export function holdDuring(pin: Pin, holder: object, answer: Promise<unknown>): void {
  pin.calls++
  pin.holder = holder
  const over = (): void => {
    if (--pin.calls === 0 && pin.isWeak) pin.holder = undefined
  }
  answer.then(over, over)
}
