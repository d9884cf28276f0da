// OwnerCalls: runs a request of an attached thread through the owner's write path, which creates spaces and maintains
// indexes as it does for the owner's own writes.

import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { CacheMiss, putFlags } from '../../base/source.ts'
import { Batch } from '../../bytes/batch.ts'
import { type LoggedOperation, operationsOf } from '../../bytes/batch-reader.ts'
import { msgpackCounterCodec } from '../../bytes/encodings.ts'
import type { CollectionRequest } from '../../collections/api/backend.ts'
import { knownTypeOf } from '../../collections/structures/head.ts'
import type { ConditionalWrites } from '../../components/open-mode.ts'
import type { Time } from '../../engine/log/time.ts'
import { weightOf } from '../../engine/read/turn.ts'
import type { Target } from '../../engine/write/claims.ts'
import type { SpaceKey } from '../../engine/write/conditional.ts'
import type { Decisions } from '../../engine/write/decisions.ts'
import { never } from '../../engine/write/expiry.ts'
import { isPlain, type KnownSpace, type Spaces } from '../../engine/write/spaces/spaces.ts'
import type { Writer } from '../../engine/write/writer.ts'
import { type Operands, operandsAtOnce, receivedRequest, sentAnswer } from './collection-messages.ts'
import { type ExistenceContext, existenceAt } from './existence.ts'
import { type Call, type Requests, receivedCheck } from './messages.ts'

interface WaitLimits {
  readonly waitMs: number
  readonly signal: AbortSignal
  readonly onIdle: ((isIdle: boolean) => void) | undefined
}

export interface OwnerCallsContext extends ExistenceContext {
  readonly writer: Writer
  readonly spaces: Spaces
  readonly conditional: ConditionalWrites
  readonly decisions: Decisions
  readonly time: Time
  readonly collections: {
    write(space: KnownSpace, request: CollectionRequest, sync: boolean): Promise<unknown>
    wait(space: KnownSpace, request: CollectionRequest, sync: boolean, limits: WaitLimits): Promise<unknown>
  }
  checkWritable(): void
}

export interface ReceivedRequest {
  readonly call: Exclude<Call, { type: 'endWait' | 'singles' }>
  readonly sync: boolean
  readonly isShrinking: boolean
  readonly names: Requests['names']
  readonly payload: Uint8Array
}

/** Returns the error to answer if the sender must not store this value in the space, or a hash. */
export type Refusals = (space: KnownSpace, written: LoggedOperation | 'hash') => Error | undefined

/** The operations of a request with the owner's ids, and their spaces. */
interface Copied {
  readonly batch: Batch
  readonly spaces: ReadonlySet<KnownSpace>
}

export type CommitCall = Extract<Call, { type: 'commit' }>

/** Undefined after a conflict. */
export type Committed = { readonly done: Promise<void> } | undefined

type Put = Extract<LoggedOperation, { type: 'put' }> & { readonly value: Uint8Array }
type Del = Extract<LoggedOperation, { type: 'del' }>

const sliceBytes = 256 << 10
/** Room for the frame of a batch and for what the owner adds: the names of new spaces, and a few index entries. */
const spareBytes = 16 << 10

export class OwnerCalls {
  readonly #context: OwnerCallsContext
  #spacesById = new Map<number, KnownSpace>()

  constructor(context: OwnerCallsContext) {
    this.#context = context
  }

  /** May throw instead of rejecting. */
  run(
    request: ReceivedRequest,
    copied: Copied | undefined,
    operands?: Operands,
    limits?: WaitLimits
  ): Promise<unknown> {
    const { writer, spaces, conditional } = this.#context
    const { call, sync } = request
    this.#context.checkWritable()
    if (call.type === 'write')
      return call.reportsExistence ? this.#delMany(request, copied) : this.#write(request, copied)
    assert(call.type !== 'commit', 'a commit is run by `commit`')
    if (call.type === 'collection') {
      const { space, ...bytes } = operands ?? operandsAtOnce(request.payload)
      const { collections } = this.#context
      const given = [this.#spaceOf(space, request), { ...receivedRequest(call.request), ...bytes }, sync] as const
      const written = limits === undefined ? collections.write(...given) : collections.wait(...given, limits)
      return written.then(sentAnswer)
    }
    if (call.type === 'drop') return spaces.drop(call.name, sync)
    // A write that began before the thread attached does not tell it of new spaces, so it has to end first.
    if (call.type === 'attach') return Promise.resolve(writer.drain()).then(noop)
    const [first, second] = [...operationsOf(request.payload, true)] as [Put | Del, Put]
    const place = { space: this.#spaceOf(first.space, request), key: first.key }
    if (call.type === 'increment') {
      const { by, isMsgpack, expiresAtMs } = call
      return conditional.increment(
        place,
        { by, codec: isMsgpack ? msgpackCounterCodec() : undefined, expiresAtMs },
        sync
      )
    }
    if (call.type === 'expireAt') return conditional.expireAt(place, call.timeMs, sync)
    const expected = call.expected === 'value' ? { value: second.value } : call.expected
    if (first.type === 'del') return conditional.delIf(place, expected, sync)
    return conditional.putIf(place, expected, first.value, first.expiresAt ?? never, sync)
  }

  async checkNotRefused(request: ReceivedRequest, refusals: Refusals): Promise<void> {
    const { call } = request
    const { type } = call
    if (call.type === 'collection') {
      const { name, type } = receivedRequest(call.request)
      if (type !== 'hash' || (name !== 'add' && name !== 'increment')) return
      const refusal = refusals(this.#spaceOf(operandsAtOnce(request.payload).space, request), 'hash')
      if (refusal !== undefined) throw refusal
    }
    if (type !== 'write' && type !== 'commit' && type !== 'writeIf' && type !== 'increment') return
    for (const operation of operationsOf(request.payload, true)) {
      const isPut = type === 'increment' || (operation.type === 'put' && !operation.isTyped)
      const isHash = operation.type === 'put' && !isPut && knownTypeOf(operation.value as Uint8Array) === 'hash'
      const written = isPut ? operation : 'hash'
      const refusal = isPut || isHash ? refusals(this.#spaceOf(operation.space, request), written) : undefined
      if (refusal !== undefined) throw refusal
      // Its second operation only carries the expected value.
      if (type === 'writeIf') return
      const pause = this.#context.turn.spend(1)
      if (pause !== undefined) await pause
    }
  }

  /** Writes a put or a delete. Those of one log record share their promise. */
  single(operation: LoggedOperation, sync: boolean, refusals?: Refusals): Promise<void> {
    const { writer, spaces } = this.#context
    try {
      this.#context.checkWritable()
      const space = this.#storedSpace(operation.space)
      const refusal = operation.type === 'put' ? refusals?.(space, operation) : undefined
      if (refusal !== undefined) throw refusal
      if (operation.type === 'put' && isPlain(space))
        return writer.put(space.id, operation.key, operation.value as Uint8Array, sync, operation.expiresAt ?? never)
      return spaces.write((batch, into) => {
        into(space)
        addOperation(batch, space.id, operation)
      }, sync)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Prepares a long batch without holding the event loop. */
  async copy(request: ReceivedRequest): Promise<Copied> {
    // A batch that grows would be copied at once.
    const copied = { batch: new Batch(request.payload.length + spareBytes), spaces: new Set<KnownSpace>() }
    copied.batch.beginBatch()
    for (const operation of operationsOf(request.payload, true)) {
      const space = this.#spaceOf(operation.space, request)
      copied.spaces.add(space)
      const valueBytes = operation.type === 'put' ? (operation as Put).value.length : 0
      if (valueBytes > sliceBytes) await this.#copyLong(copied.batch, space.id, operation as Put, request.isShrinking)
      else addOperation(copied.batch, space.id, operation, request.isShrinking)
      const pause = this.#context.turn.spend(1 + weightOf(valueBytes))
      if (pause !== undefined) await pause
    }
    return copied
  }

  async #copyLong(batch: Batch, space: number, put: Put, isShrinking: boolean): Promise<void> {
    const target = batch.putUnfilled(space, put.key, put.value.length, put.expiresAt, flagsOf(put, isShrinking))
    for (let at = 0; at < target.length; at += sliceBytes) {
      target.set(put.value.subarray(at, at + sliceBytes), at)
      await this.#context.turn.spend(weightOf(sliceBytes))
    }
  }

  #write(request: ReceivedRequest, copied: Copied | undefined): Promise<void> {
    const { spaces } = this.#context
    if (copied !== undefined) return spaces.write((_, into) => copied.spaces.forEach(into), request.sync, copied.batch)
    return spaces.write((batch, into) => {
      for (const operation of operationsOf(request.payload, true)) {
        const space = this.#spaceOf(operation.space, request)
        into(space)
        addOperation(batch, space.id, operation, request.isShrinking)
      }
    }, request.sync)
  }

  // A decision could wait for the disk, and then delete what a later request has stored.
  async #delMany(request: ReceivedRequest, copied: Copied | undefined): Promise<string> {
    const { blocked } = this.#context.spaces
    const again = (): Promise<string> => this.#delMany(request, copied)
    const gated = blocked.isGated ? blocked.beforeWrite(this.#targetOf(request), again) : undefined
    if (gated !== undefined) return gated
    const before = this.#context.snapshot(this.#delMany)
    try {
      await this.#write(request, copied)
      return await existenceAt(this.#context, before, this.#deletedKeys(request))
    } finally {
      before.close()
    }
  }

  /** REQUIRES: the request deletes keys of one space. */
  #targetOf(request: ReceivedRequest): Target | undefined {
    const places = [...this.#deletedKeys(request)]
    return places[0] && { space: places[0].space, keys: places.map(({ key }) => key) }
  }

  *#deletedKeys(request: ReceivedRequest): Generator<SpaceKey> {
    for (const operation of operationsOf(request.payload))
      if (operation.type === 'del') yield { space: this.#spaceOf(operation.space, request), key: operation.key }
  }

  /** Resolves when the checks are made. May throw instead of rejecting. */
  commit(request: ReceivedRequest, call: CommitCall, copied: Copied | undefined): Promise<Committed> {
    const { decisions, time } = this.#context
    this.#context.checkWritable()
    return decisions.run(undefined, (tier): CacheMiss | Committed => {
      const checks = call.checks.map((check) => receivedCheck(check, this.#idOf(check[0], request)))
      // An entry that had expired for the sender is no conflict, even if the clock of the owner is behind.
      const failed = time.preview(call.timeMs, () => decisions.firstFailed(checks, tier))
      if (failed instanceof CacheMiss) return failed
      return failed === undefined ? { done: this.#write(request, copied) } : undefined
    })
  }

  // A check may also concern the space of an index, or the system space.
  #idOf(id: number, request: ReceivedRequest): number {
    return id in request.names ? this.#spaceOf(id, request).id : id
  }

  #spaceOf(id: number, { names }: ReceivedRequest): KnownSpace {
    const name = names[id]
    return name === undefined ? this.#storedSpace(id) : this.#context.spaces.of(name)
  }

  #storedSpace(id: number): KnownSpace {
    const { spaces } = this.#context
    if (id === spaces.default.id) return spaces.default
    if (id === spaces.system.id) return spaces.system
    if (!this.#spacesById.has(id)) this.#spacesById = new Map(spaces.some(spaces.count).map((one) => [one.id, one]))
    const space = this.#spacesById.get(id)
    if (space !== undefined) return space
    throw new VarveError('VARVE_CLOSED', 'The space was dropped. db.space(name) gives a new one of that name.')
  }
}

const flagsOf = ({ isTyped }: Pick<Put, 'isTyped'>, isShrinking: boolean): number =>
  (isTyped ? putFlags.typed : 0) | (isShrinking ? putFlags.shrinking : 0)

export function addOperation(batch: Batch, space: number, operation: LoggedOperation, isShrinking = false): void {
  if (operation.type === 'put') {
    const flags = flagsOf(operation, isShrinking)
    batch.put(space, operation.key, operation.value as Uint8Array, operation.expiresAt, flags)
  }
  // Only feeds get an expiry in this way, and they do not read its time.
  else if (operation.type === 'del' && operation.hasExpired) batch.expire(space, operation.key, 1)
  else if (operation.type === 'del') batch.del(space, operation.key)
  else batch.deleteRange(space, operation.range.gte, operation.range.lt ?? null)
}
