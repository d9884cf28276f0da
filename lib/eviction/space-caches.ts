// SpaceCaches: the spaces with `maxBytes`, in the thread that owns the database. It is the host of their evictors.

import { noop } from '../base/empty.ts'
import { toVarveError } from '../base/errors.ts'
import { CacheMiss } from '../base/source.ts'
import { timers } from '../base/timers.ts'
import type { CollectionsContext } from '../collections/calls/context.ts'
import { LocalStore, sourceOf } from '../collections/calls/store.ts'
import { deleteSubkeysAt } from '../collections/structures/any.ts'
import { diskNeeded, type Tier, tiers } from '../engine/read/reader.ts'
import type { CloseDeadline } from '../engine/tree/close-deadline.ts'
import type { KeyCheck } from '../engine/write/checks.ts'
import type { KnownSpace } from '../engine/write/spaces/spaces.ts'
import { Workspace } from '../engine/write/workspace/workspace.ts'
import { addWrite } from '../engine/write/workspace/write-set.ts'
import type { Evictor } from './evictor.ts'
import type { CacheStats } from './stats.ts'
import type { CacheBounds, EvictionContext, EvictorOptions, Victim } from './types.ts'

type SpaceCachesContext = EvictionContext &
  CollectionsContext & {
    readonly shortRun: { readonly remainingMs: number; warn(text: string): void }
    readonly closeDeadline: CloseDeadline
    addEvictor(options: EvictorOptions): Evictor
  }

interface Removal {
  readonly keys: number
  /** A promise that resolves when the deletes are applied. It waits neither for a sync nor for backpressure. */
  readonly applied: Promise<unknown>
}

const closeMsMax = 1_000
/** The number of victims in one decision, if any has subkeys. Their deletion takes about a millisecond. */
const collectionsAtOnce = 8

const allSettled = (evictors: readonly Evictor[]): Promise<unknown> => Promise.all(evictors.map((one) => one.settled()))

export class SpaceCaches implements CacheBounds {
  readonly #context: SpaceCachesContext
  readonly #evictors = new Map<KnownSpace, Evictor>()

  constructor(context: SpaceCachesContext) {
    this.#context = context
  }

  setBound(space: KnownSpace, maxBytes: number): void {
    const bound = { maxBytes, policy: 'allkeys-lru' } as const
    if (maxBytes === Number.POSITIVE_INFINITY) this.#end(space)
    else if (this.#evictors.has(space)) this.#evictors.get(space)?.configure(bound)
    else {
      this.#endDropped()
      const evictor = this.#context.addEvictor({
        ...bound,
        spaces: [space.name],
        delaysPuts: true,
        seesReads: true,
        keysMin: 0,
        mayEvict: () => space.state !== 'dropped' && this.#context.writer.failure === undefined,
        remove: (victims) => this.#remove(space, victims)
      })
      this.#evictors.set(space, evictor)
    }
  }

  noteDrop(_name: string, dropped: Promise<void>): void {
    void dropped.then(() => this.#endDropped(), noop)
  }

  stats(): CacheStats[] {
    this.#endDropped()
    return [...this.#evictors].map(([{ name }, { maxBytes, liveBytes, evictedKeys }]) => ({
      space: name,
      maxBytes,
      liveBytes,
      evictedKeys
    }))
  }

  /**
   * Waits up to `closeMsMax` for the evictors to finish. Otherwise a short-lived process would never evict. A short run
   * waits longer for a cache that has outgrown its bound, because each run has to read all of its keys first.
   */
  async close(): Promise<void> {
    const { writer, shortRun, closeDeadline } = this.#context
    await writer.drain()?.catch(noop)
    if (writer.counts.records === 0) return
    const evictors = [...this.#evictors.values()]
    const endMs = timers.monotonicMs() + closeMsMax
    await closeDeadline.wait(allSettled(evictors), () =>
      Math.min(endMs - timers.monotonicMs(), closeDeadline.remainingMs())
    )
    const outgrown = shortRun.remainingMs > 0 ? evictors.filter((evictor) => evictor.hasOutgrownBound) : []
    if (outgrown.length === 0 || (await closeDeadline.wait(allSettled(outgrown), () => shortRun.remainingMs))) return
    for (const [{ name }, evictor] of this.#evictors) {
      if (!outgrown.includes(evictor) || evictor.evictedKeys > 0) continue
      shortRun.warn(
        `The space '${name}' exceeds its maxBytes, and reading its keys for the eviction takes longer than close waits. Await db.drain(), or give close a longer timeoutMs.`
      )
    }
  }

  #end(space: KnownSpace): void {
    this.#evictors.get(space)?.close()
    this.#evictors.delete(space)
  }

  #endDropped(): void {
    for (const space of this.#evictors.keys())
      if (space.state === 'dropped' && this.#context.spaces.idOf(space.name) !== 'unknown') this.#end(space)
  }

  async #remove(space: KnownSpace, victims: readonly Victim[]): Promise<number> {
    const { scheduler, decisions, turn, emit } = this.#context
    const size = victims.some(({ hasSubkeys }) => hasSubkeys) ? collectionsAtOnce : victims.length
    const evictor = this.#evictors.get(space)
    const chosenBy = evictor?.maxBytes
    // Victims are spared if the bound changes before their turn.
    const isDue = (): boolean => this.#evictors.get(space) === evictor && evictor?.maxBytes === chosenBy
    let removed = 0
    try {
      await scheduler.backpressureEnd()
      for (let at = 0; at < victims.length; at += size) {
        const removal = await decisions.run([space], (tier) =>
          isDue() ? this.#decide(space, victims.slice(at, at + size), tier) : undefined
        )
        await removal?.applied
        removed += removal?.keys ?? 0
        await turn.spend(2 * size)
      }
      return removed
    } catch (error) {
      if (!this.#context.isClosed) emit('background-error', { what: 'eviction', error: toVarveError(error) })
      throw error
    }
  }

  #decide(space: KnownSpace, victims: readonly Victim[], tier: Tier): Removal | CacheMiss | undefined {
    const { spaces, writer } = this.#context
    if (space.state === 'dropped') return undefined
    const unchanged = this.#unchanged(space, victims, tier)
    if (unchanged instanceof CacheMiss) return unchanged
    if (unchanged.length === 0) return undefined
    if (space.derived !== undefined) this.#evictors.get(space)?.noteRemoval(unchanged)
    const heads = unchanged.filter(({ hasSubkeys }) => hasSubkeys)
    const subkeys = heads.length === 0 ? undefined : this.#withoutSubkeys(space, heads, tier)
    if (subkeys instanceof CacheMiss) return subkeys
    const written = spaces.write((batch, into) => {
      into(space)
      for (const { key } of unchanged) batch.del(space.id, key)
      for (const write of subkeys?.writes ?? []) addWrite(batch, write.space, write)
    }, false)
    return { keys: unchanged.length, applied: Promise.race([written, writer.drain()]) }
  }

  #unchanged(space: KnownSpace, victims: readonly Victim[], tier: Tier): Victim[] | CacheMiss {
    const { checker } = this.#context.decisions
    const missed: KeyCheck[] = []
    const isCertain = this.#evictors.get(space)?.unchangedTest()
    const unchanged = victims.filter((victim) => {
      if (isCertain?.(victim) === true) return true
      const { key, sequence } = victim
      const check = { type: 'key', space: space.id, key, expected: { sequence } } as const
      const holds = checker.holds(check, tier)
      if (holds === diskNeeded) missed.push(check)
      return holds === true
    })
    if (missed.length === 0) return unchanged
    return new CacheMiss(() => Promise.all(missed.map((check) => checker.fetch(check))).then(noop))
  }

  #withoutSubkeys(space: KnownSpace, heads: readonly Victim[], tier: Tier): Workspace | CacheMiss {
    const workspace = new Workspace(
      sourceOf(this.#context, undefined, tier === tiers.mayBlock ? 'blocking' : undefined)
    )
    const store = new LocalStore(this.#context, space, workspace)
    try {
      for (const { key } of heads) deleteSubkeysAt(store, key)
      return workspace
    } catch (error) {
      if (error instanceof CacheMiss) return error
      throw error
    }
  }
}
