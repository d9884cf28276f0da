// Catalog: the indexes that a client has declared, and the requests that concern them.
//
// A declaration is sent like a write, so later calls follow it without waiting for its reply. If it has failed, the reads
// of its index reject with that error, and each of them sends it again. So do writes, if the index is unique.
import { messageOf, noop, sleep } from '../../../lib/internal/base.ts'
import {
  declarationOf,
  type FieldDeclaration,
  type IndexFields,
  type IndexOptions,
  type IndexStatus
} from '../../../lib/internal/client.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import type { CallOptions } from '../call.ts'
import { aborted, ClientError, invalid, isTransient } from '../errors.ts'
import type { Router } from '../router.ts'
import { HeldWrites } from './held-writes.ts'
import { statusesOf } from './replies.ts'
import { checked, checkedName, createRequestOf } from './requests.ts'

export interface Declared {
  readonly declaration: FieldDeclaration
  /** The last attempt; undefined once it has failed. */
  stored: Promise<void> | undefined
  /** Whether some call of the program learns of a failure. */
  isObserved: boolean
  /** This client has dropped or replaced the index. */
  isGone: boolean
}

const pollMsMin = 2
const pollMsMax = 200

export const droppedError = (name: string): ClientError =>
  new ClientError(
    'CLOSED',
    `The index '${name}' was dropped or replaced. Call index('${name}', …) again to get the present one.`
  )

export class Catalog {
  readonly router: Router
  readonly #declared = new Map<string, Declared>()

  constructor(router: Router) {
    this.router = router
  }

  /** The names of the indexes that this client has declared. */
  indexes(): string[] {
    return [...this.#declared.keys()]
  }

  declare(name: string, fields: IndexFields, options: IndexOptions): Declared {
    if (typeof fields === 'function') {
      throw invalid(
        `The index '${name}' has a function, which a server cannot run. Store its result in a field of the value, and name that field.`
      )
    }
    const kind = this.router.settings.valueEncoding
    const declaration = checked(() => declarationOf(name, fields, options, { name: kind, kind }))
    if (JSON.stringify(this.#declared.get(name)?.declaration) !== JSON.stringify(declaration)) this.#forget(name)
    const declared = this.#declared.get(name) ?? { declaration, stored: undefined, isObserved: false, isGone: false }
    this.#declared.set(name, declared)
    void this.#store(name, declared)
    return declared
  }

  async drop(name: string, options: CallOptions): Promise<void> {
    this.#forget(name)
    await this.#send(['VARVE.INDEX', 'DROP', checkedName(name)], false, options)
  }

  /** Sends a read that uses these indexes. */
  async read(args: readonly RequestArgument[], names: readonly string[], options: CallOptions): Promise<ReplyValue> {
    if (!names.some((name) => this.#declared.has(name))) return this.router.send(args, true, options)
    const stored = Promise.all(names.map((name) => this.#whenStored(name)))
    stored.catch(noop)
    const reply = await this.#send(args, true, options).catch(async (error: ClientError) => {
      // The failure of a declaration explains a refusal better. A timeout or an abort must not wait for it.
      if (error.reply !== undefined) await stored
      throw error
    })
    await stored
    return reply
  }

  async statuses(names: [] | [string], options: CallOptions = {}): Promise<IndexStatus[]> {
    return statusesOf(await this.read(['VARVE.INDEX', 'LIST', ...names], names, options))
  }

  /** Resolves when the build has ended, and the earlier writes are executed. */
  built(name: string, options: CallOptions): Promise<IndexStatus> {
    return this.#poll(() => this.statuses([name], options), noop, options.signal)
  }

  /** Reports the status until the build has ended, also while writes wait for that. */
  watch(name: string, onStatus: (status: IndexStatus) => void): Promise<IndexStatus> {
    const ask = async (): Promise<IndexStatus[]> => {
      await this.#whenStored(name)
      return this.#statusAhead(name)
    }
    return this.#poll(ask, onStatus)
  }

  #statusAhead(name: string): Promise<IndexStatus[]> {
    return this.router.readAhead(['VARVE.INDEX', 'LIST', name]).then(statusesOf)
  }

  /** It outlasts a time without a leader of up to `timeoutMs`. */
  async #poll(
    ask: () => Promise<IndexStatus[]>,
    onStatus: (status: IndexStatus) => void,
    signal?: AbortSignal
  ): Promise<IndexStatus> {
    const { environment, timeoutMs } = this.router.settings
    let answeredMs = environment.monotonicMs()
    for (let pauseMs = pollMsMin; ; pauseMs = Math.min(2 * pauseMs, pollMsMax)) {
      const [status] = await ask().catch((error: ClientError) => {
        const mayRetry = error.code !== 'NOT_LEADER' && (isTransient(error) || error.code === 'UNREACHABLE')
        if (mayRetry && environment.monotonicMs() - answeredMs < timeoutMs) return []
        throw error
      })
      if (status !== undefined) {
        answeredMs = environment.monotonicMs()
        onStatus(status)
        if (status.state !== 'building') return status
      }
      if (await sleep(environment, pauseMs, signal)) throw aborted(signal)
    }
  }

  #forget(name: string): void {
    const declared = this.#declared.get(name)
    if (declared !== undefined) declared.isGone = true
    this.#declared.delete(name)
    this.router.held?.removeBuild(name)
  }

  #whenStored(name: string): Promise<void> | undefined {
    const declared = this.#declared.get(name)
    if (declared === undefined) return undefined
    declared.isObserved = true
    return declared.stored ?? this.#store(name, declared)
  }

  #store(name: string, declared: Declared): Promise<void> {
    const stored = this.#create(name, declared.declaration)
    const { unique } = declared.declaration
    const holdsWrites = unique === true && declared.stored === undefined
    if (holdsWrites) this.#holdWrites(name, declared, stored)
    declared.stored = stored
    stored.catch((error: ClientError) => {
      if (declared.stored === stored || holdsWrites) declared.stored = undefined
      if (holdsWrites && !declared.isGone) this.router.held?.noteFailure(name, error)
      if (!unique && !declared.isObserved)
        process.emitWarning(`varve: The index '${name}' was not declared. ${messageOf(error)}`)
    })
    return stored
  }

  #holdWrites(name: string, declared: Declared, stored: Promise<void>): void {
    const { router } = this
    const watch = (): Promise<unknown> => stored.then(() => this.#poll(() => this.#statusAhead(name), noop))
    router.held ??= new HeldWrites(router.settings)
    router.held.addBuild(name, router.lastWrite, { watch, declareAgain: () => void this.#store(name, declared) })
  }

  // A client that may not write can still declare what is stored, as a read-only database can. The list is asked for at
  // once, because the program may close the client before the refusal arrives.
  async #create(name: string, declaration: FieldDeclaration): Promise<void> {
    const created = this.#send(createRequestOf(name, declaration), false, {})
    const listed = this.#send(['VARVE.INDEX', 'LIST', name], true, {})
      .then(statusesOf)
      .catch(() => [])
    try {
      await created
    } catch (error) {
      if ((await listed)[0]?.declaration !== JSON.stringify(declaration)) throw error
    }
  }

  async #send(args: readonly RequestArgument[], isRead: boolean, options: CallOptions): Promise<ReplyValue> {
    return this.router.send(args, isRead, options)
  }
}
