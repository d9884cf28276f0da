// CrossSlots: counts the requests that shards would refuse or divide, for `varve shards check`. It computes slots only for the time that
// was asked for. A request counts on the member that executes it. The memory is bounded by the number of commands.

import { randomUUID } from 'node:crypto'
import { type Arguments, type CommandDescription, displayNameOf, keysOf } from '../../base/protocol/description.ts'
import { beginningOf, printable } from '../../base/protocol/printable.ts'
import { forOneShard } from '../../base/protocol/shard-scopes.ts'
import {
  addExample,
  type CrossSlotCount,
  type CrossSlotReport,
  type Obstacle
} from '../../base/topology/shards/cross-slots.ts'
import { slotOf } from '../../base/topology/slots.ts'
import type { Key } from '../store/store.ts'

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
    if (!this.isOn() && ms > 0) [this.#id, this.#counts] = [randomUUID(), new Map()]
    this.#untilMs = ms > 0 ? this.#nowMs() + ms : undefined
    return { id: this.#id, commands: [...this.#counts.values()] }
  }

  /** Has to be called for each attempt of a request. Undefined while counting is off. */
  begin(): UsedSlots | undefined {
    return this.isOn() ? new UsedSlots(this.#counts) : undefined
  }

  isOn(): boolean {
    if (this.#untilMs !== undefined && this.#nowMs() >= this.#untilMs) this.#untilMs = undefined
    return this.#untilMs !== undefined
  }
}

/** Finds what keeps a request from working with shards, apart from the slots of its keys. */
export type ObstaclesIn = (args: Arguments) => Iterable<readonly [Obstacle, ...Key[]]>

interface Request {
  readonly command: CommandDescription & { readonly obstaclesIn?: ObstaclesIn; readonly acrossShards?: unknown }
  readonly args: Arguments
}

/** The channels of these two commands have slots like keys. */
const slottedIn = ({ command, args }: Request): readonly Key[] =>
  command.name === 'SSUBSCRIBE' ? args : command.name === 'SPUBLISH' ? args.slice(0, 1) : keysOf(command, args)

/** varve/client sends these to several shards. */
const divided: ReadonlySet<string> = new Set(['CHANGES', 'DELRANGE', 'PAGE'])

/** The keys of one request, with those of its queued commands and of the calls of its scripts. */
export class UsedSlots {
  readonly #counts: Map<string, CrossSlotCount>
  #first: { readonly key: Key; readonly slot: number } | undefined
  readonly #obstacles = new Map<Obstacle, readonly string[]>()
  #commands = 0

  constructor(counts: Map<string, CrossSlotCount>) {
    this.#counts = counts
  }

  add(request: Request, isInScript = false): void {
    const { name, obstaclesIn } = request.command
    const keys = slottedIn(request)
    if (isInScript && this.#first === undefined && keys.length > 0) this.note('undeclared', keys)
    this.addKeys(keys)
    if (++this.#commands > 1 && request.command.acrossShards !== undefined) this.note('notAlone')
    if (name.startsWith('SENTINEL')) this.note('sentinel')
    else if (divided.has(name)) this.note('divided')
    else if (forOneShard.has(name)) this.note('oneShard')
    for (const [cause, ...examples] of obstaclesIn?.(request.args) ?? []) this.note(cause, examples)
  }

  addKeys(keys: readonly Key[]): void {
    for (const key of keys) {
      if (this.#obstacles.has('slots')) return
      if (this.#first === undefined) this.#first = { key, slot: slotOf(key) }
      else if (slotOf(key) !== this.#first.slot) this.addForeign(key)
    }
  }

  addForeign(key: Key): void {
    if (this.#first !== undefined) this.note('slots', [this.#first.key, key])
  }

  note(cause: Obstacle, keys: readonly Key[] = []): void {
    if (!this.#obstacles.has(cause)) this.#obstacles.set(cause, keys.slice(0, 2).map(shown))
  }

  /** With `db`, the request counts only if this attempt is its last one. */
  end(description: CommandDescription, db?: { afterWrite(call: () => void): void }): void {
    if (this.#obstacles.size === 0) return
    const count = (): void => {
      const command = displayNameOf(description)
      for (const [obstacle, keys] of this.#obstacles) {
        // `getMany` of varve/client sends one ENTRIES for each slot.
        const cause = description.name === 'ENTRIES' ? 'divided' : obstacle
        const name = `${command} ${cause}`
        const counted = this.#counts.get(name) ?? { command, cause, count: 0, examples: [] }
        this.#counts.set(name, counted)
        counted.count++
        addExample(counted, keys)
      }
    }
    if (db === undefined) count()
    else db.afterWrite(count)
  }
}
