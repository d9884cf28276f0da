// Writes: groups the writes and decisions of a ClientStore. While one group is being written, the next one is
// collected.
//
//   write, decide ─▶ waiting ─▶ (previous group done) read all entries ─▶ run the decisions in order ─▶ APPLY
//
// A group is one APPLY, which the server executes atomically, so the order of the calls is kept. Within a group, a
// workspace shows each decision the writes of the earlier ones.
import type { Source } from '../../lib/internal/base.ts'
import { Workspace, type Write } from '../../lib/internal/workspace.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { runDecision, writeDecision } from '../core/store/decisions.ts'
import { type Decision, type DecisionOutcome, type Key, keyBytesMax, type StoreOperation } from '../core/store/store.ts'
import { appliedOf, type Entries } from './answers.ts'
import { type Deciding, decide } from './decide.ts'
import { ClientError } from './errors.ts'
import { boundsOf } from './ranges.ts'

interface Waiting {
  readonly decision: Decision
  /** The operations of a plain write, which does not read entries; undefined for a decision. */
  readonly operations: readonly StoreOperation[] | undefined
  readonly sync: boolean
  readonly bytes: number
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

const groupMax = 1_000
const groupBytesMax = 2 ** 20

export class Writes {
  readonly #deciding: Deciding
  #waiting: Waiting[] = []
  #running: Promise<void> | undefined

  constructor(deciding: Deciding) {
    this.#deciding = deciding
  }

  write(operations: readonly StoreOperation[], sync: boolean): Promise<void> {
    if (operations.length === 0) return Promise.resolve()
    return this.#add(writeDecision(operations), operations, sync) as Promise<void>
  }

  decide<Result>(decision: Decision<Result>, sync: boolean): Promise<Result> {
    return this.#add(decision, undefined, sync) as Promise<Result>
  }

  /** Resolves when no write is waiting or running. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running
  }

  #add(decision: Decision, operations: readonly StoreOperation[] | undefined, sync: boolean): Promise<unknown> {
    const fault = keyFault(decision.keys) ?? keyFault(operations?.flatMap(keysOf) ?? [])
    if (fault !== undefined) return Promise.reject(fault)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ decision, operations, sync, bytes: sizeOf(operations ?? []), resolve, reject })
      this.#running ??= this.#run()
    })
  }

  async #run(): Promise<void> {
    // Waits for the end of this turn, so that all its calls join the group.
    await new Promise<void>((resolve) => setImmediate(resolve))
    while (this.#waiting.length > 0) await this.#runGroup(this.#take())
    this.#running = undefined
  }

  #take(): readonly Waiting[] {
    let count = 0
    for (let bytes = 0; count < this.#waiting.length && count < groupMax && bytes < groupBytesMax; count++) {
      bytes += this.#waiting[count]?.bytes ?? 0
    }
    const group = this.#waiting.slice(0, count)
    this.#waiting = this.#waiting.slice(count)
    return group
  }

  /** Settles all calls of the group. It never rejects. */
  async #runGroup(group: readonly Waiting[]): Promise<void> {
    try {
      const outcomes = await this.#outcomes(group)
      for (const [i, outcome] of outcomes.entries()) {
        if ('error' in outcome) group[i]?.reject(outcome.error)
        else group[i]?.resolve(outcome.result)
      }
    } catch (error) {
      // If the server refuses one call, the whole group fails. Each call is then sent alone, so that only the refused
      // one rejects.
      if (group.length > 1 && isRefusal(error)) for (const one of group) await this.#runGroup([one])
      else for (const { reject } of group) reject(error)
    }
  }

  async #outcomes(group: readonly Waiting[]): Promise<readonly DecisionOutcome[]> {
    const sync = group.some((waiting) => waiting.sync)
    const plain = group.flatMap(({ operations }) => operations ?? [])
    if (group.every(({ operations }) => operations !== undefined)) {
      const words = plain.flatMap(wordsOf)
      const request = ['APPLY', ...(sync ? ['SYNC'] : []), ...words]
      if (words.length > 0) appliedOf(await this.#deciding.send(request, false, {}))
      return group.map(() => ({ result: undefined }))
    }
    const keys = distinct(group.flatMap(({ decision }) => decision.keys))
    return decide(
      this.#deciding,
      keys,
      (seen) => {
        const workspace = new Workspace(sourceOf(keys, seen))
        const result = group.map(({ decision }) => runDecision(workspace, decision) as DecisionOutcome)
        return { words: workspace.writes.flatMap(wordsOf), result }
      },
      { sync }
    )
  }
}

function sourceOf(keys: readonly Key[], { nowMs, entries }: Entries): Source {
  const named = new Map(keys.map((key, i) => [latin1(key), entries[i]]))
  const refuse = (): never => {
    throw new Error('A decision over a remote server reads only the keys that it has named.')
  }
  const get = (_: number, key: Key) => (named.has(latin1(key)) ? named.get(latin1(key)) : refuse())
  return { nowMs, get, page: refuse, prefetch: refuse, forget: refuse }
}

function wordsOf(operation: StoreOperation | Write): readonly RequestArgument[] {
  if (operation.type === 'del') return ['DEL', operation.key]
  if (operation.type === 'deleteRange') {
    // In requests an empty end means "no end", but here it means an empty range.
    return operation.range.lt?.length === 0 ? [] : ['DELRANGE', ...boundsOf(operation.range)]
  }
  if (operation.type === 'run') throw new TypeError('A decision over a remote server cannot write a collection.')
  const { key, value, expiresAt } = operation
  return expiresAt === undefined ? ['PUT', key, value] : ['PUTPXAT', key, value, expiresAt]
}

const keysOf = (operation: StoreOperation): readonly Key[] => (operation.type === 'deleteRange' ? [] : [operation.key])

function keyFault(keys: readonly Key[]): ClientError | undefined {
  if (keys.every(({ length }) => length <= keyBytesMax)) return undefined
  return new ClientError('TOO_LARGE', `A key has at most ${keyBytesMax} bytes.`)
}

function sizeOf(operations: readonly StoreOperation[]): number {
  let bytes = 0
  for (const operation of operations)
    if (operation.type === 'put') bytes += operation.key.length + operation.value.length
  return bytes
}

const latin1 = (key: Key): string => Buffer.from(key).toString('latin1')

const distinct = (keys: readonly Key[]): readonly Key[] => [...new Map(keys.map((key) => [latin1(key), key])).values()]

/** Whether the server rejected the content of a request, and therefore wrote nothing. */
const isRefusal = (error: unknown): boolean =>
  error instanceof ClientError && (error.code === 'DENIED' || error.code === 'TOO_LARGE' || error.reply === 'CROSSSLOT')
