// CrossSlots: counts the requests that use several slots, for `varve shards check`. It computes slots only for the time that
// was asked for. A request counts on the member that executes it. The memory is bounded by the number of commands.
import { randomUUID } from 'node:crypto'
import { type CommandDescription, displayNameOf } from '../protocol/description.ts'
import type { Key } from '../store/store.ts'
import { slotOf } from '../topology/slots.ts'

export interface CrossSlotCount {
  readonly command: string
  count: number
  /** The beginnings of two keys of one request, as latin1 text. */
  readonly examples: (readonly [string, string])[]
}

export interface CrossSlotReport {
  /** Changes whenever the counts begin at 0. */
  readonly id: string
  readonly commands: readonly CrossSlotCount[]
}

const examplesMax = 3
const shownBytesMax = 128

const shown = (key: Key): string => Buffer.from(key.subarray(0, shownBytesMax)).toString('latin1')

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
  #first: { readonly text: string; readonly slot: number } | undefined
  #other: string | undefined

  constructor(counts: Map<string, CrossSlotCount>) {
    this.#counts = counts
  }

  add(keys: readonly Key[]): void {
    for (const key of keys) {
      if (this.#other !== undefined) return
      if (this.#first === undefined) this.#first = { text: shown(key), slot: slotOf(key) }
      else if (slotOf(key) !== this.#first.slot) this.addForeign(key)
    }
  }

  addForeign(key: Key): void {
    this.#other ??= shown(key)
  }

  /** With `db`, the request counts only if this attempt is its last one. */
  end(description: CommandDescription, db?: { afterWrite(call: () => void): void }): void {
    const [first, other] = [this.#first?.text, this.#other]
    if (first === undefined || other === undefined) return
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
