// BlockedWrites: delays writes before they reach the Writer. Unlike the write queue, which delays all later reads
// and writes, it delays only those of the spaces or keys concerned. There are two causes:
//
// - A space has a *guard* while a unique index of it is built, because the index cannot detect a duplicate until it
//   is complete. A batch with a put that touches the space is blocked.
// - *Sliced work* is a long call of a collection, which runs over many turns of the event loop (`runSliced`). It *claims* its
//   keys, and a batch that touches one of them is blocked.
//
// 1. Blocked writes and sliced work form one chain of promises, and run in the order of their calls.
// 2. A batch is also blocked if it touches a space that has a blocked write. So the writes of a space keep their order.
// 3. A read of a key waits for the blocked writes and the sliced work on that key (`blockedAt`).
// 4. Writes within `pass` are never blocked. Sliced work writes in this way. So does a decision, which must write at
//    once, and therefore waits before it reads (`inOrder`).
//
// For example, while `clear({ limit: 50_000 })` deletes in one space, a get in that space waits, but a put into another does not.
//
// Before all of this, a transaction may hold a call (transactions/write-gate.ts). Its gate is private to this class, so a batch
// enters by `write`, and a read-modify-write by `inOrder`. A call that orders itself among the blocked writes uses `beforeWrite` or
// `afterHeldWrites`, which ask only the gate. The Writer and its queue come after that. The reads of spaces enter by read-order.ts.

import { assert } from '../../base/assert.ts'
import { noop } from '../../base/empty.ts'
import { wouldBlock } from '../../base/errors.ts'
import { textOf } from '../../base/key-text.ts'
import { timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import { textOfKey } from '../../bytes/codec.ts'
import type { Bounds } from '../read/bounds.ts'
import type { Turn } from '../read/turn.ts'
import { type Blockable, type Blocked, blockedAt, isWriteBehind, lastWriteOf, type Target } from './claims.ts'
import type { Note, WriteGate } from './transactions/write-gate.ts'

/** The keys of one blocked write, or of sliced work. */
type Claims = Map<Blockable, string[]>

/** The cost of submitting an operation, in point reads. */
const operationWeight = 8

export class BlockedWrites {
  /** Whether a transaction conflicts with plain writes, and may hold some. Only `useGate` changes it. */
  isGated = false
  /** Precedes the work of `runSlicedCall`, and throws if that has waited too long since its call. */
  checkWait: (calledMs: number) => void = noop
  readonly #turn: Turn
  #gate: WriteGate | undefined
  readonly #guards = new Map<Promise<void>, Blockable>()
  /** The end of the chain; undefined if nothing is blocked, and no sliced work runs. */
  #last: Promise<void> | undefined
  /** The last sliced work. */
  #sliced: { readonly last: Promise<void>; readonly claims: Claims; isJoinable: boolean } | undefined
  #isPassing = false

  constructor(turn: Turn) {
    this.#turn = turn
  }

  /** Whether a write might be blocked. If not, its caller can skip `write` and use the Writer directly. */
  get isActive(): boolean {
    return (this.#guards.size > 0 || this.#last !== undefined || this.isGated) && !this.#isPassing
  }

  get isPassing(): boolean {
    return this.#isPassing
  }

  /** Blocks the puts into a space until `build` has settled. */
  guard(space: Blockable, build: Promise<unknown>): void {
    const ended: Promise<void> = build.then(noop, noop).then(() => void this.#guards.delete(ended))
    this.#guards.set(ended, space)
  }

  /** Ends all guards. */
  unguard(): void {
    assert(this.#guards.size === 0 || this.#last === undefined, 'guards are removed only while no write is blocked')
    this.#guards.clear()
  }

  /** Resolves when a guard of the spaces has ended; undefined if there is none. Default: all spaces. */
  guardOf(spaces?: readonly Blockable[]): Promise<void> | undefined {
    if (this.#guards.size === 0) return undefined
    for (const [ended, space] of this.#guards) if (spaces?.includes(space) ?? true) return ended
    return undefined
  }

  /**
   * Resolves when the blocked writes of the spaces have been submitted; undefined if there are none. Default: all
   * spaces.
   */
  lastOf(spaces?: readonly Blockable[]): Promise<void> | undefined {
    if (this.#last === undefined) return undefined
    if (spaces?.some(({ blocked }) => blocked !== undefined) === false) return undefined
    if (this.#sliced !== undefined) this.#sliced.isJoinable = false
    return this.#last
  }

  /**
   * Precedes a flush or a copy, which has to contain the earlier writes. Resolves when they have been submitted, but does
   * not wait for the build of a unique index.
   */
  beforeFlush(): Promise<void> | undefined {
    this.force()
    return this.#guards.size === 0 ? this.lastOf() : undefined
  }

  /** Resolves when the sliced work has ended; undefined if there is none. */
  get slicedWork(): Promise<void> | undefined {
    return this.#sliced && this.lastOf()
  }

  /**
   * Runs `work` after the blocked writes, and resolves when it has ended. It has to write within `pass`, or its writes
   * would wait for the work itself.
   */
  runSliced(work: () => Promise<void>): Promise<void> {
    const claims: Claims = new Map()
    const last = this.#add(claims, Promise.resolve(this.#last).then(work))
    this.#sliced = { last, claims, isJoinable: true }
    return last
  }

  /**
   * Whether the caller of `runSliced` may add further calls to its work; `last` is what `runSliced` has returned. It may not once
   * anything waits for the work, because the added calls would overtake that.
   */
  isJoinable(last: Promise<void>): boolean {
    return last === this.#last && this.#sliced?.isJoinable === true
  }

  /** Lets reads and writes of the keys wait for the work of the last `runSliced`. */
  claim({ space, keys }: Target): void {
    const sliced = this.#sliced
    assert(sliced !== undefined && this.isJoinable(sliced.last), 'keys are claimed only for work that is joinable')
    const blocked = this.#claim(sliced.claims, space, keys?.map(textOfKey) ?? [])
    if (keys === undefined) blocked.range = blocked.last
  }

  /** `runSliced` and `claim` for one call. Resolves to its result. */
  runSlicedCall<Result>(target: Target, work: () => Promise<Result>): Promise<Result> {
    const gated = this.beforeWrite(target, () => this.runSlicedCall(target, work))
    if (gated !== undefined) return gated
    const calledMs = timers.monotonicMs()
    const begin = async (): Promise<Result> => {
      this.checkWait(calledMs)
      return work()
    }
    return new Promise((resolve, reject) => {
      void this.runSliced(() => begin().then(resolve, reject))
      this.claim(target)
    })
  }

  /**
   * `write` for a call that reads before it writes. `begin` is called at once, or after the blocked writes and the guards
   * that concern the target. It has to take its place in the order of the Writer before it returns. The result
   * `false` of a target that is not open means that it has written nothing.
   */
  inOrder<Result>(target: Target, begin: () => Promise<Result>): Promise<Result> {
    if (!this.isActive) return begin()
    const note = this.noteLater()
    if (note === undefined) return this.#inOrder(target, begin)
    return this.#inOrder(target, begin).then((result) => {
      if (result === false) note((written) => written.remove(target))
      return result
    })
  }

  #inOrder<Result>(target: Target, begin: () => Promise<Result>): Promise<Result> {
    const gated = this.beforeWrite(target, () => this.inOrder(target, begin))
    if (gated !== undefined) return gated
    const { space, keys, isOpen } = target
    const guard = (): Promise<void> | undefined => this.guardOf(isOpen ? undefined : [space])
    const isBehind = isOpen ? this.#last !== undefined : isWriteBehind(target)
    if (!isBehind && guard() === undefined) return begin()
    const claims: Claims = new Map()
    const answer = this.#block(claims, 1, guard, begin)
    const blocked = this.#claim(claims, space, keys?.map(textOfKey) ?? [])
    // A build may take minutes. It must not stop a whole space that has nothing to do with it.
    if (isOpen && this.guardOf() !== undefined) return answer
    blocked.write = blocked.last
    if (isOpen || keys === undefined) blocked.range = blocked.last
    return answer
  }

  /**
   * Returns undefined if a read of the target may begin at once. Otherwise it calls `read` after the earlier writes that
   * concern it. With `isDue`, that must not ask again, or it would also wait for later writes.
   */
  beforeRead<Result>(target: Target, read: (isDue: boolean) => Promise<Result>): Promise<Result> | undefined {
    const held = this.afterHeldWrites(target, () => read(false))
    if (held !== undefined) return held
    const last = lastWriteOf(target)
    if (last !== undefined && last === this.#sliced?.last) this.#sliced.isJoinable = false
    return last?.then(() => read(true))
  }

  /**
   * `beforeRead` for a read that orders itself among the blocked writes, or need not see them. Without a target it waits for
   * all writes that transactions hold.
   */
  afterHeldWrites<Result>(target: Target | undefined, read: () => Promise<Result>): Promise<Result> | undefined {
    return this.#gate?.read(target, read)
  }

  /**
   * Precedes a write that orders itself among the blocked writes. Returns undefined unless a transaction holds it, and otherwise
   * calls `submit` later. Without a target, the write may concern any key.
   */
  beforeWrite<Result>(target: Target | undefined, submit: () => Promise<Result>): Promise<Result> | undefined {
    return this.#gate?.write(target, submit)
  }

  /** Precedes a call that cannot wait. Submits the held writes if the call has to see one. Default: any key of any space. */
  force(space?: Blockable, key?: string | Uint8Array): void {
    this.#gate?.force(space && { space, keys: key === undefined ? undefined : [key] })
  }

  /** `force` for a range. */
  forceIn(space: Blockable, bounds: Bounds): void {
    this.#gate?.forceIn(space, bounds)
  }

  /** For a write whose keys are known only later: returns the function that reports them to the transaction that makes it. */
  noteLater(): Note | undefined {
    return this.#gate?.noteLater()
  }

  useGate(gate: WriteGate | undefined): void {
    this.#gate = gate
    this.isGated = gate !== undefined
  }

  /** Ends the holds of transactions, because the database closes. */
  endHolds(): void {
    this.#gate?.close()
  }

  /** Runs `work`, whose writes are not blocked. */
  pass<Result>(work: () => Result): Result {
    const wasPassing = this.#isPassing
    this.#isPassing = true
    try {
      return work()
    } finally {
      this.#isPassing = wasPassing
    }
  }

  /** Lets `fill` write the operations and return their spaces, and passes both to `submit`, at once or later. */
  write<Space extends Blockable>(
    fill: (batch: Batch) => readonly Space[],
    submit: (batch: Batch, spaces: readonly Space[]) => Promise<void>,
    prepared: Batch | undefined
  ): Promise<void> {
    const batch = prepared ?? new Batch(512)
    if (prepared === undefined) batch.beginBatch()
    const spaces = fill(batch)
    const gated = this.#gate?.writeBatch(batch, spaces, () => this.write(() => spaces, submit, batch))
    if (gated !== undefined) return gated
    const guard = (): Promise<void> | undefined => (batch.puts > 0 ? this.guardOf(spaces) : undefined)
    const pass = (): Promise<void> => this.pass(() => submit(batch, spaces))
    if (guard() === undefined && !isBehind(batch, spaces)) return pass()
    const claims: Claims = new Map()
    const written = this.#block(claims, batch.operations, guard, pass)
    this.#claimBatch(claims, batch, spaces)
    return written
  }

  /** Appends a blocked write to the chain. */
  #block<Result>(
    claims: Claims,
    operations: number,
    guard: () => Promise<void> | undefined,
    submit: () => Promise<Result>
  ): Promise<Result> {
    const submitted = Promise.resolve(this.#last).then(async () => {
      await this.#turn.spend(operations * operationWeight)
      for (let waiting = guard(); waiting !== undefined; waiting = guard()) await waiting
      // If each caller were answered at once, concurrent loops of writes would never let the chain end.
      const rest = this.#sliced === undefined && this.#guards.size === 0 ? this.#last : undefined
      return { written: submit().finally(() => rest) }
    })
    void this.#add(claims, submitted)
    return submitted.then(({ written }) => written)
  }

  /** Throws if `write` would block the batch. A synchronous write cannot wait for the chain. */
  checkUnblocked(batch: Batch, spaces: readonly Blockable[]): void {
    if (batch.puts > 0 && this.guardOf(spaces) !== undefined)
      throw wouldBlock('A synchronous put cannot wait for the build of a unique index.')
    if (isBehind(batch, spaces))
      throw wouldBlock('A synchronous write cannot wait for an earlier write that is blocked, or runs in slices.')
    this.#gate?.note((written) => written.addBatch(batch, spaces))
  }

  /** Appends to the chain. The claims are released when `submitted` settles. */
  #add(claims: Claims, submitted: Promise<unknown>): Promise<void> {
    const end = (): void => {
      if (this.#last === last) this.#last = undefined
      if (this.#sliced?.last === last) this.#sliced = undefined
      for (const [space, keys] of claims) release(space, keys, last)
    }
    const last: Promise<void> = submitted.then(end, end)
    this.#last = last
    return last
  }

  /** Records the last element of the chain as the newest writer of these keys. */
  #claim(claims: Claims, space: Blockable, keys: readonly string[]): Blocked {
    const last = this.#last as Promise<void>
    space.blocked ??= { last, keys: new Map(), range: undefined, write: undefined }
    space.blocked.last = last
    const claimed = claims.get(space) ?? []
    claims.set(space, claimed)
    for (const key of keys) {
      if (space.blocked.keys.get(key) !== last) claimed.push(key)
      space.blocked.keys.set(key, last)
    }
    return space.blocked
  }

  /** Claims the keys of a batch for the last element of the chain. */
  #claimBatch(claims: Claims, batch: Batch, spaces: readonly Blockable[]): void {
    const last = this.#last
    for (const space of spaces) this.#claim(claims, space, []).write = last
    for (const operation of operationsOf(batch.openPayload())) {
      const space = spaces.find(({ id }) => id === operation.space) as Blockable
      if (operation.type === 'deleteRange') this.#claim(claims, space, []).range = last
      else this.#claim(claims, space, [textOf(operation.key)])
    }
  }
}

function release(space: Blockable, keys: readonly string[], ended: Promise<void>): void {
  const blocked = space.blocked as Blocked
  if (blocked.last === ended) space.blocked = undefined
  else for (const key of keys) if (blocked.keys.get(key) === ended) blocked.keys.delete(key)
  if (blocked.range === ended) blocked.range = undefined
  if (blocked.write === ended) blocked.write = undefined
}

/** Whether the batch has to wait for an earlier blocked write, or for sliced work. */
function isBehind(batch: Batch, spaces: readonly Blockable[]): boolean {
  if (spaces.every(({ blocked }) => blocked === undefined)) return false
  if (spaces.some(({ blocked }) => blocked?.write !== undefined)) return true
  for (const operation of operationsOf(batch.openPayload())) {
    const space = spaces.find(({ id }) => id === operation.space)
    if (space?.blocked === undefined) continue
    if (operation.type === 'deleteRange' || blockedAt(space, operation.key) !== undefined) return true
  }
  return false
}
