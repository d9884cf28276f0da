// Finds and deletes orphans: subkeys whose head was overwritten, was deleted without being read, has expired or was
// never written. An orphan stays one, because an id is never used again. The same goes for the timers of hashes.
import { isCorruption } from '../../base/errors.ts'
import { CacheMiss, type Entry } from '../../base/source.ts'
import { trailerOf } from './field-expiry/trailer.ts'
import { idOf } from './head.ts'
import { OrphanPace, type PaceHost } from './orphan-pace.ts'
import type { CollectionStore } from './store.ts'
import {
  allOwners,
  allSubkeysOf,
  allTimers,
  deleteAllSubkeys,
  fewSubkeysMax,
  isTimerKey,
  ownerKey,
  ownerOf,
  timeOfTimer
} from './subkeys.ts'

export type SubkeyStore = Pick<CollectionStore, 'pageSubkeys' | 'deleteSubkeys' | 'delSubkey'>

export interface OrphanStore extends SubkeyStore {
  /** The timers that are due at this time are left to the removal of fields, which reports the end of their hashes. */
  readonly timersDueMs?: number
  /** The entry of a key in the named space; 'unknown' if the caller cannot read that space. */
  entryIn(spaceName: string, key: Buffer, wantsValue: boolean): Entry | undefined | 'unknown'
}

export interface OrphanStep {
  /** The position of the next step; undefined at the end of the pass. */
  readonly next: Uint8Array | undefined
  readonly owners: number
  readonly orphans: number
  /** When the first of the visited collections expires; Infinity if none does. */
  readonly expiresAt: number
}

/**
 * Visits up to `ownersMax` owners and timers. It reads before it deletes, so it may be repeated after a CacheMiss.
 * REQUIRES: no collection is being built in several batches, and no write comes between the reads and the deletes.
 */
export function orphanGcStep(store: OrphanStore, from: Uint8Array | undefined, ownersMax: number): OrphanStep {
  const range = { gte: from ?? allOwners.gte, lt: allTimers.lt }
  const { entries, rest } = store.pageSubkeys(range, { entriesMax: ownersMax, bytesMax: 256 * 2 ** 10 })
  const orphans: Buffer[] = []
  const timers: Buffer[] = []
  let expiresAt = Number.POSITIVE_INFINITY
  for (const [key, value] of entries) {
    const isTimer = isTimerKey(key)
    if (isTimer && timeOfTimer(key) <= (store.timersDueMs ?? 0)) continue
    const owner = ownerOf(key, value)
    let entry = store.entryIn(owner.spaceName, owner.key, false)
    if (entry !== 'unknown' && entry?.isTyped === true) entry = store.entryIn(owner.spaceName, owner.key, true)
    if (entry === 'unknown') continue
    const isOwned =
      entry?.isTyped && (isTimer ? trailerOf(entry)?.timer.equals(key) : idOf(entry.value)?.equals(owner.id))
    if (isOwned === true) expiresAt = Math.min(expiresAt, entry?.expiresAt ?? expiresAt)
    else if (isTimer) timers.push(key)
    else orphans.push(owner.id)
  }
  deleteOrphans(store, orphans)
  for (const timer of timers) store.delSubkey(timer)
  return { next: rest?.gte, owners: entries.length, orphans: orphans.length + timers.length, expiresAt }
}

export function deleteOrphans(store: SubkeyStore, orphans: readonly Buffer[]): void {
  const listed = orphans.map((id) => fewSubkeys(store, id))
  for (const [i, id] of orphans.entries()) {
    const keys = listed[i]
    if (keys === undefined) deleteAllSubkeys(store, id)
    else for (const key of [...keys, ownerKey(id)]) store.delSubkey(key)
  }
}

/** All subkeys; undefined if there are many, or if they are not in memory or damaged. */
function fewSubkeys(store: SubkeyStore, id: Buffer): Buffer[] | undefined {
  try {
    const { entries, rest } = store.pageSubkeys(
      { ...allSubkeysOf(id), values: false },
      { entriesMax: fewSubkeysMax + 1, bytesMax: 2 ** 16 }
    )
    return rest === undefined ? entries.map(([key]) => key) : undefined
  } catch (error) {
    if (error instanceof CacheMiss || isCorruption(error)) return undefined
    throw error
  }
}

/** What an OrphanPass needs of a stand-alone database or of the leader of a cluster. */
export interface OrphanPassHost extends PaceHost {
  /**
   * Runs `orphanGcStep` from a position as a decision, and stores its deletes. Undefined: it may not run at present.
   */
  decide(from: Uint8Array | undefined): Promise<OrphanStep | undefined>
  /** A number that changes with each write. */
  logPosition(): number
  /** On the clock of the `expiresAt` to which `decide` resolves. */
  nowMs(): number
}

/** The repeated pass over all large collections. Its steps follow the writes (`pace`), and a timer of its host. */
export class OrphanPass {
  readonly pace: OrphanPace
  readonly #host: OrphanPassHost
  #stepping: Promise<boolean> | undefined
  #hasStepped = false
  /** Where the running pass continues. */
  #next: Uint8Array | undefined
  /** The `logPosition` at the beginning of the last pass. */
  #begunAt = -1
  /** When the first collection of the last pass expires. */
  #expiresAt = Number.POSITIVE_INFINITY

  constructor(host: OrphanPassHost) {
    this.#host = host
    this.pace = new OrphanPace(host, (start) => {
      if (!this.#hasStepped) this.#next = start
      return this.step()
    })
  }

  get isRunning(): boolean {
    return this.#next !== undefined
  }

  /** Only a write or an expiry makes new orphans, so an idle database needs no further pass. */
  get isDue(): boolean {
    return this.#host.nowMs() >= (this.idleUntilMs ?? Number.NEGATIVE_INFINITY)
  }

  /** The time before which no step is needed, unless something is written; undefined if one is needed in any case. */
  get idleUntilMs(): number | undefined {
    return this.isRunning || this.#host.logPosition() !== this.#begunAt ? undefined : this.#expiresAt
  }

  /**
   * Makes a step, or joins the running one. Resolves to false if the host has put it off. After an error, the pass
   * begins again.
   */
  step(): Promise<boolean> {
    this.#stepping ??= this.#step().finally(() => {
      this.#stepping = undefined
    })
    return this.#stepping
  }

  async #step(): Promise<boolean> {
    this.#hasStepped = true
    const position = this.#host.logPosition()
    try {
      const step = await this.#host.decide(this.#next)
      if (step === undefined) return false
      this.pace.noteStep(step, !this.isRunning)
      if (!this.isRunning) this.#begunAt = position
      this.#expiresAt = this.isRunning ? Math.min(this.#expiresAt, step.expiresAt) : step.expiresAt
      this.#next = step.next
      return true
    } catch (error) {
      this.restart()
      throw error
    }
  }

  restart(): void {
    this.#next = undefined
    this.#begunAt = -1
  }
}
