// CrossSlots: counts the requests that use several slots, for `varve shards check`. It computes slots only for the time that
// was asked for. A request counts on the member that executes it. The memory is bounded by the number of commands.

import { randomUUID } from 'node:crypto'
import { type CommandDescription, displayNameOf } from '../protocol/description.ts'
import { beginningOf, printable } from '../protocol/printable.ts'
import type { Key } from '../store/store.ts'
import { type CrossSlotCount, type CrossSlotReport, examplesMax } from '../topology/shards/cross-slots.ts'
import { slotOf } from '../topology/slots.ts'

const shownBytesMax = 128

const shown = (key: Key): string =>
  printable(beginningOf(Buffer.from(key.subarray(0, shownBytesMax + 1)), shownBytesMax))

export class CrossSlots {
  readonly #nowMs: () => number
  #counts = new Map<string, CrossSlotCount>()
  #id = ''
  #untilMs: number | undefined

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Counts for this time from now on, and returns the counts so far. They begin at 0 unless counting is on. */
  countFor(ms: number): CrossSlotReport {
    if (!this.#isOn && ms > 0) [this.#id, this.#counts] = [randomUUID(), new Map()]
    this.#untilMs = ms > 0 ? this.#nowMs() + ms : undefined
    return { id: this.#id, commands: [...this.#counts.values()] }
  }

  /** Has to be called for each attempt of a request. Undefined while counting is off. */
  begin(): UsedSlots | undefined {
    return this.#isOn ? new UsedSlots(this.#counts) : undefined
  }

  get #isOn(): boolean {
    if (this.#untilMs !== undefined && this.#nowMs() >= this.#untilMs) this.#untilMs = undefined
    return this.#untilMs !== undefined
  }
}

/** The keys of one request, with those of its queued commands and of the calls of its scripts. */
export class UsedSlots {
  readonly #counts: Map<string, CrossSlotCount>
  #first: { readonly key: Key; readonly slot: number } | undefined
  #other: string | undefined

  constructor(counts: Map<string, CrossSlotCount>) {
    this.#counts = counts
  }

  add(keys: readonly Key[]): void {
    for (const key of keys) {
      if (this.#other !== undefined) return
      if (this.#first === undefined) this.#first = { key, slot: slotOf(key) }
      else if (slotOf(key) !== this.#first.slot) this.addForeign(key)
    }
  }

  addForeign(key: Key): void {
    this.#other ??= shown(key)
  }

  /** With `db`, the request counts only if this attempt is its last one. */
  end(description: CommandDescription, db?: { afterWrite(call: () => void): void }): void {
    if (this.#first === undefined || this.#other === undefined) return
    const [first, other] = [shown(this.#first.key), this.#other]
    const count = (): void => {
      const command = displayNameOf(description)
      const counted: CrossSlotCount = this.#counts.get(command) ?? { command, count: 0, examples: [] }
      const { examples } = counted
      this.#counts.set(command, counted)
      counted.count++
      if (examples.length < examplesMax && !examples.some(([a, b]) => a === first && b === other))
        examples.push([first, other])
    }
    if (db === undefined) count()
    else db.afterWrite(count)
  }
}
