// Removes the expired fields of hashes. Each hash in which fields expire has a *timer* in the system space
// (structures/subkeys.ts), so the hashes that are due are one range of keys. A database (local-passes.ts) or its
// server runs the steps as decisions.
import { isCorruption } from '../../base/errors.ts'
import { CacheMiss, type Entry } from '../../base/source.ts'
import type { CrashGuard, Work } from '../../disk/crash-guard.ts'
import type { Workspace } from '../../engine/write/workspace/workspace.ts'
import { endsWithFields, trailerOf } from '../structures/field-expiry/trailer.ts'
import { StoredHash } from '../structures/hash.ts'
import { sizeOf } from '../structures/head.ts'
import { allTimers, ownerOf, timeOfTimer, timerKey } from '../structures/subkeys.ts'
import { RemovalStore } from './removal-store.ts'

export interface RemovalHost {
  readonly workspace: Workspace
  readonly systemSpace: number
  /** It is needed only if indexes may cover the hashes. */
  readonly work?: Work | undefined
  /** @see CollectionStore.leadMs */
  readonly leadMs: number
  /** The number of a space in the workspace; 'unknown' if the key must not be changed at present. */
  spaceOf(name: string, key: Buffer): number | undefined | 'unknown'
  /** The head at a key even if it has expired, unless a compaction has dropped it. */
  expiredHead?(space: number, key: Buffer): Entry | undefined
  /** `isLast`: the key has gone with these fields. */
  onRemoved?(space: number, key: Buffer, count: number, isLast: boolean): void
}

export interface RemovalStep {
  /** Where the next step continues; undefined if no further timer is due. */
  readonly next: Uint8Array | undefined
  /** No later timer is due before this time. */
  readonly dueMs: number
}

/** The work of a step, in units of about a microsecond. */
export const removalUnits = 2_000
const timerUnits = 12
const timersMax = 128
const fieldsMax = 512

export const removalWorkOf = (crashGuard: CrashGuard): Work => crashGuard.of('The removal of expired fields')

/** It throws a CacheMiss only before it has written. */
export function removalStep(host: RemovalHost, from: Uint8Array): RemovalStep {
  const { workspace, systemSpace, leadMs } = host
  if (host.work?.stopReason() !== undefined) return { next: undefined, dueMs: Number.POSITIVE_INFINITY }
  const nowMs = workspace.nowMs + leadMs
  const limits = { entriesMax: timersMax, bytesMax: 2 ** 18 }
  const { entries, rest } = workspace.page(systemSpace, { gte: from, lt: allTimers.lt }, limits)
  const store = new RemovalStore(host, removalUnits)
  const endAt = (next: Uint8Array | undefined): RemovalStep => {
    const dueMs = next === undefined ? Number.POSITIVE_INFINITY : timeOfTimer(next)
    return { next: dueMs <= nowMs ? next : undefined, dueMs }
  }
  let unfinished: Buffer | undefined
  for (const [i, [timer, value]] of entries.entries()) {
    if (timeOfTimer(timer) > nowMs || store.isSliceOver) return endAt(unfinished ?? timer)
    const savepoint = workspace.savepoint()
    try {
      if (serveTimer(host, store, timer, value)) unfinished ??= timer
    } catch (error) {
      workspace.rollback(savepoint)
      if (error instanceof CacheMiss && i > 0) return endAt(unfinished ?? timer)
      // A damaged hash must not hold up the others. Its reads and `verify` report it.
      if (!isCorruption(error)) throw error
    }
  }
  return endAt(unfinished ?? rest?.gte)
}

/** Returns whether the hash has more expired fields. */
function serveTimer(host: RemovalHost, store: RemovalStore, timer: Buffer, value: Buffer): boolean {
  const { spaceName, key } = ownerOf(timer, value)
  const space = host.spaceOf(spaceName, key)
  store.spend(timerUnits)
  if (space === 'unknown') return false
  if (space !== undefined) {
    store.space = space
    store.spaceName = spaceName
    const entry = store.get(key, false)
    const head = entry === undefined ? host.expiredHead?.(space, key) : entry.isTyped && store.get(key)
    if (head !== undefined && trailerOf(head)?.timer.equals(timer) === true) {
      host.work?.visit(`${timer.toString('hex')} ${sizeOf(head.value)}`)
      if (entry !== undefined) return removeFrom(host, space, key, new StoredHash(store, key, head))
      if (endsWithFields(head) && (head.expiresAt as number) <= store.nowMs + store.leadMs)
        host.onRemoved?.(space, key, sizeOf(head.value), true)
    }
  }
  store.delSubkey(timer)
  return false
}

function removeFrom(host: RemovalHost, space: number, key: Buffer, hash: StoredHash): boolean {
  hash.removeExpired(fieldsMax)
  hash.save()
  const count = hash.takeRemovedCount()
  hash.store.spend(timerUnits + count)
  if (count > 0) host.onRemoved?.(space, key, count, !hash.exists)
  return hash.hiddenCount > 0
}

export interface RemovalPassHost {
  /** Runs `removalStep` as a decision, and stores its writes. Undefined: it may not run at present. */
  decide(from: Uint8Array): Promise<RemovalStep | undefined>
  /** A number that changes with each write. */
  logPosition(): number
  /** On the clock of the timers. */
  nowMs(): number
}

/** The pause between two passes. */
export const removalPauseMs = 100
/** A timer may be stored this long after its time, and still be found by the next pass. */
const overlapMs = 500
/** The interval of the passes that begin at the first timer, and so find those that were stored later still. */
const wholePassMs = 10_000

/** The repeated pass over the due timers. Most begin where the last one has ended, behind its tombstones. */
export class RemovalPass {
  readonly #host: RemovalPassHost
  #next: Uint8Array | undefined
  #dueMs = 0
  /** The beginnings of the last pass, and of the last whole one. */
  #last = { position: -1, atMs: 0 }
  #lastWhole: { position: number; atMs: number } | undefined

  constructor(host: RemovalPassHost) {
    this.#host = host
  }

  /** The time of the timer at which the last step has ended. */
  get dueMs(): number {
    return this.#dueMs
  }

  /** Makes a step if one is needed. Resolves to whether the next one should follow at once. */
  async step(): Promise<boolean> {
    const from = this.#next ?? this.#begin()
    if (from === undefined) return false
    this.#next = from
    const step = await this.#host.decide(from)
    if (step === undefined) return false
    this.#next = step.next
    this.#dueMs = step.dueMs
    return step.next !== undefined
  }

  /** The time before which no step is needed, unless something is written; undefined if one is needed in any case. */
  get idleUntilMs(): number | undefined {
    const position = this.#host.logPosition()
    const whole = this.#lastWhole
    if (this.#next !== undefined || whole === undefined || position !== this.#last.position) return undefined
    return whole.position === position ? this.#dueMs : Math.min(this.#dueMs, whole.atMs + wholePassMs)
  }

  /** Makes the next pass a whole one. */
  restart(): void {
    this.#lastWhole = undefined
  }

  #begin(): Uint8Array | undefined {
    const now = { position: this.#host.logPosition(), atMs: this.#host.nowMs() }
    const last = this.#last
    const whole = this.#lastWhole
    const isWhole =
      whole === undefined || (whole.position !== now.position && Math.abs(now.atMs - whole.atMs) >= wholePassMs)
    if (!isWhole && last.position === now.position && now.atMs < this.#dueMs) return undefined
    this.#last = now
    if (isWhole) this.#lastWhole = now
    return isWhole ? allTimers.gte : timerKey(Math.min(last.atMs, now.atMs) - overlapMs)
  }
}
