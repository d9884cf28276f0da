// Runs rounds of writes in separate processes, and checks the database afterwards.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Database } from '../../../lib/database/database.ts'
import type { OpenOptions } from '../../../lib/index.ts'
import { checkCollections } from '../../../lib/repair/collections/check.ts'
import { isInstrumented } from '../../support/campaign.ts'
import { emptyState, operationsBetween, stateIn } from '../../support/collection-workload.mjs'
import { tracked } from '../../support/varve.ts'
import { collectionWriter, seedFrom, writesOf } from './workload.mjs'

const program = fileURLToPath(new URL('writer.mjs', import.meta.url))

// A process without output for this long counts as hung and is killed.
const silenceMsMax = isInstrumented ? 60_000 : 20_000

export interface Plan {
  readonly directory: string
  readonly seed: number
  readonly round: number
  readonly writers: number
  /** Number of the first writer. Default: 0. */
  readonly firstWriter?: number
  /** Concurrent writes per writer. */
  readonly window: number
  /** The share of writes with { sync: true }. */
  readonly syncShare: number
  /** The process closes the database after this many writes; 0 means never. */
  readonly writes: number
  /** A further writer changes collections. */
  readonly hasCollections?: boolean
  readonly options: OpenOptions
}

interface Heard {
  /** The acknowledged writes of one writer: their number, the last one, and the last synced one. */
  readonly count: number
  readonly last: number
  readonly durable: number
}

const nothing: Heard = { count: 0, last: 0, durable: 0 }

/** A writing process and its output. */
export class WritingProcess {
  readonly plan: Plan
  readonly #child: ChildProcess
  readonly #lines: AsyncIterable<string>
  readonly #heard = new Map<number, Heard>()
  readonly ended: Promise<unknown>
  readonly errors: { readonly writer: number; readonly code: string }[] = []
  /** All other output lines, for example "open", "closed" or "stopped 0 VARVE_POISONED". */
  readonly said: string[] = []
  acknowledged = 0
  acknowledgedAfterError = 0
  /** After a power cut, acknowledgements do not mean that data is on disk. */
  isPowerOff = false

  /** `under` is a command that runs the process, for example strace with its options. */
  constructor(plan: Plan, under: readonly string[] = []) {
    this.plan = plan
    const [command = process.execPath, ...args] = [...under, process.execPath, program, JSON.stringify(plan)]
    this.#child = tracked(spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] }))
    this.ended = once(this.#child, 'close')
    this.#lines = createInterface({ input: this.#child.stdout as NodeJS.ReadableStream })
  }

  readonly heard = (writer: number): Heard => this.#heard.get(writer) ?? nothing

  /** Reads the output until the process ends, and calls `each` after every line. */
  async listen(each: () => void): Promise<void> {
    let isStuck = false
    const guard = setTimeout(() => {
      isStuck = true
      this.kill()
    }, silenceMsMax)
    for await (const line of this.#lines) {
      guard.refresh()
      this.#take(line)
      each()
    }
    await this.ended
    clearTimeout(guard)
    if (!isStuck) return
    const { said, acknowledged, errors } = this
    throw new Error(`a writing process fell silent: ${JSON.stringify({ said, acknowledged, errors, plan: this.plan })}`)
  }

  #take(line: string): void {
    const [word, writer, number, rest] = line.split(' ')
    if (word === 'ack') {
      const { count, last, durable } = this.heard(Number(writer))
      this.acknowledged++
      if (this.errors.length > 0) this.acknowledgedAfterError++
      this.#heard.set(Number(writer), {
        count: count + 1,
        last: Math.max(last, Number(number)),
        durable: rest === 'sync' && !this.isPowerOff ? Math.max(durable, Number(number)) : durable
      })
    } else if (word === 'error') this.errors.push({ writer: Number(writer), code: String(rest) })
    else this.said.push(line)
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}

/** Expected: the state of each writer's keys, carried from round to round. */
export class Expected {
  readonly #states = new Map<number, ReadonlyMap<string, string>>()
  #collections: object = emptyState
  /** Number of operations on collections that were found in all checks. */
  collectionOperations = 0
  /** Number of acknowledged writes that were lost in all checks. Only unsynced writes may be lost. */
  lost = 0

  /**
   * Compares a database with the possible results of the rounds since the last check. The keys of each writer must have
   * the state after one of its writes, at or after the last write that must be there; this state is the start of the
   * next round. Keys of other writers must not have changed. Returns errors as sentences.
   */
  async look(db: Database, promise: Promised, ...rounds: readonly Round[]): Promise<string[]> {
    const found = await statesIn(db)
    const faults: string[] = []
    for (const { plan, ...round } of rounds) {
      const firstWriter = plan.firstWriter ?? 0
      for (let writer = firstWriter; writer < firstWriter + plan.writers; writer++) {
        const state = found.get(writer) ?? new Map<string, string>()
        faults.push(...this.#lookAt(state, promise, plan, writer, round.heard(writer)))
        this.#states.set(writer, state)
        found.delete(writer)
      }
      if (plan.hasCollections)
        faults.push(...(await this.#lookAtCollections(db, promise, plan, round.heard(collectionWriter))))
    }
    for (const [writer, state] of found) {
      if (writer < 0 || sameState(this.#states.get(writer) ?? new Map(), state)) continue
      faults.push(`the keys of writer ${writer}, which did not write, have changed`)
    }
    return faults
  }

  async #lookAtCollections(db: Database, promise: Promised, plan: Plan, heard: Heard): Promise<string[]> {
    const { damaged } = await checkCollections(db)
    if (damaged.length > 0) return damaged.map(({ error }) => error)
    const found = await stateIn(db, 'c/')
    const came = operationsBetween(this.#collections, found, seedFrom(plan.seed, plan.round), heard.count + 2)
    const least = promise === 'acknowledged' ? heard.last : heard.durable
    this.#collections = found
    this.collectionOperations += came
    if (came < 0) return [`round ${plan.round}: the collections have no state of whole operations`]
    return came < least ? [`round ${plan.round}: the collections came to ${came}, but ${least} must be there`] : []
  }

  #lookAt(state: ReadonlyMap<string, string>, promise: Promised, plan: Plan, writer: number, heard: Heard): string[] {
    const { count, last, durable } = heard
    const least = promise === 'acknowledged' ? last : durable
    // Writes that were running, or were acknowledged without the line being read, may be there too.
    const most = count + 2 * plan.window
    const came = cameTo(state, this.#states.get(writer) ?? new Map(), { ...plan, writer }, most)
    const furthest = Math.max(0, ...came)
    this.lost += Math.max(0, last - furthest)
    const who = `round ${plan.round}, writer ${writer}`
    if (came.length === 0) return [`${who}: no state of its first ${most} writes, ${last} acknowledged`]
    return furthest < least ? [`${who}: came to ${furthest}, but ${least} must be there`] : []
  }
}

export interface Round {
  readonly plan: Plan
  readonly heard: (writer: number) => Heard
}

/** Which writes must be there: all acknowledged ones, or only those acknowledged as synced. */
export type Promised = 'acknowledged' | 'durable'

/** Returns the numbers of all writes after which the writer's keys have the found state. */
function cameTo(
  found: ReadonlyMap<string, string>,
  before: ReadonlyMap<string, string>,
  plan: Plan & { readonly writer: number },
  most: number
): number[] {
  const state = new Map(before)
  const matches = sameState(found, state) ? [0] : []
  for (const { number, operations } of writesOf(plan)) {
    if (number > most) break
    for (const { type, key, value } of operations) {
      if (type === 'put') state.set(key, value as string)
      else state.delete(key)
    }
    if (sameState(found, state)) matches.push(number)
  }
  return matches
}

function sameState(a: ReadonlyMap<string, string>, b: ReadonlyMap<string, string>): boolean {
  if (a.size !== b.size) return false
  for (const [key, value] of a) if (b.get(key) !== value) return false
  return true
}

async function statesIn(db: Database): Promise<Map<number, Map<string, string>>> {
  const states = new Map<number, Map<string, string>>()
  const reads: [string, string][] = []
  for await (const [key, value] of db.iterator()) {
    const writer = Number(/^w(\d+)\//.exec(key)?.[1] ?? -1)
    if (!states.has(writer)) states.set(writer, new Map())
    states.get(writer)?.set(key, value)
    reads.push([key, value])
  }
  // Scans and point reads must return the same values.
  const values = await db.getMany(reads.map(([key]) => key))
  reads.forEach(([key, value], i) => {
    if (values[i] !== value) throw new Error(`scan and getMany differ at ${key}`)
  })
  return states
}
