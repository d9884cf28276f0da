// ShortRun: makes a series of short runs finish the background work that each of them would only begin and cancel.
//
// A *run* lasts from `open` to `close` or to the end of the process. A run that is never activated waits for nothing.
//
// - The close of any run finishes the builds of the indexes that the run has declared.
// - The close of a short run that writes does what an idle database would do. A first run leaves that to the second.
// - A run without a close cannot do so. So the first write waits if earlier runs have left flushes or compactions.
//
// Compactions get an allowance that follows from the writes of the run, and passes get a number of steps. All work
// ends at the deadline of the close (engine/tree/close-deadline.ts).

import native from '#native'
import { noop } from '../base/empty.ts'
import { timers } from '../base/timers.ts'
import type { OrphanGc } from '../collections/calls/orphan-gc.ts'
import { startTask } from '../disk/tasks.ts'
import type { IdleMaintenance } from '../engine/compaction/idle-maintenance.ts'
import { shortRunMsMax } from '../engine/compaction/scheduler.ts'
import type { CloseDeadline } from '../engine/tree/close-deadline.ts'
import { type Declarations, IndexedSpace } from '../indexes/local/indexed-space.ts'
import type { IndexContext } from '../indexes/local/store.ts'
import { logWarning } from '../indexes/local/store.ts'
import type { Recovered } from './recovery.ts'
import { freezeBeforeClose, type ShrinkingContext } from './shrinking.ts'

type ShortRunContext = IndexContext &
  ShrinkingContext & {
    readonly recovered: Recovered
    readonly closeDeadline: CloseDeadline
    readonly idleMaintenance: IdleMaintenance
    readonly orphanGc: OrphanGc
    readonly declarations: Declarations | undefined
  }

/** The share of a close's time for indexes and caches. They may use it up in each run, and other work needs some too. */
const indexShare = 0.8
/** The bytes that compactions may read, for each byte that the run has written, and in all. */
const allowance = { perByte: 16, least: 64 << 20, most: 1 << 30 } as const
/** The most steps of one pass. A step takes a few milliseconds. */
const passStepsMax = 1_000
/** Work is overdue if level 0 and the log have the writes of this many earlier runs. One crash does not cause that. */
const overdueRuns = 2

const slowBuildText = (name: string): string =>
  `The build of the index '${name}' takes longer than close waits, and starts over in each run that writes. Await index.ready in one run, give close a longer timeoutMs, or use an index by field.`

export class ShortRun {
  /** Whether the program has called a write. Background work does not count. */
  hasWritten = false
  /** Is set if another process continues the work. */
  hasSuccessor = false
  /** The number of running calls of `compact`. Their merges may be of any size, so `close` has to cancel them. */
  requestedCompactions = 0
  /** Further passes that `close` continues. Each makes at most the given number of steps. */
  readonly passes: ((stepsMax: number) => Promise<void>)[] = []
  readonly #components: ShortRunContext
  readonly #openedMs = timers.monotonicMs()
  #isFinishing = false
  #finishesBuilds = false

  constructor(components: ShortRunContext) {
    this.#components = components
  }

  /** Whether background work continues although the database is closing. */
  get isFinishing(): boolean {
    return this.#canFinish && !this.#components.closeDeadline.hasPassed
  }

  get #canFinish(): boolean {
    return this.#isFinishing && this.#canWrite
  }

  get #canWrite(): boolean {
    const { scheduler, writer, health } = this.#components
    return !scheduler.gaveUp && (writer.failure ?? health.writeRefusal) === undefined
  }

  /** On a full disk only the work goes on that frees space. */
  get canPut(): boolean {
    return this.#canWrite && this.#components.health.refusal === undefined
  }

  /** How much longer `close` waits for the builds of declared indexes. */
  get buildMs(): number {
    return this.#finishesBuilds && this.canPut ? this.#components.closeDeadline.remainingMs(indexShare) : 0
  }

  /** How much longer `close` waits for caches, and for other work on indexes. */
  get remainingMs(): number {
    return this.#isFinishing ? this.buildMs : 0
  }

  /** Reports work that no short run will finish. */
  warn(text: string): void {
    try {
      logWarning(this.#components.settings, text)
    } catch {
      // The program may have closed its logger already, and the database still has to close.
    }
  }

  /** The sequence after which each run has begun, including this one. Runs without writes are left out. */
  get #starts(): number[] {
    const { manifest, version } = this.#components.recovered
    const isOwner = manifest !== undefined && version.member === undefined
    return isOwner ? (version.lineage?.sessions ?? []).map(([, after]) => after) : []
  }

  /** Lets the first writers wait if work is overdue. It has to precede all writes. */
  begin(): void {
    const { tree, scheduler, writer } = this.#components
    const { levels, flushed } = tree.version
    const merged = Math.min(flushed.sequence, ...(levels[0] ?? []).map(({ sequenceFirst }) => sequenceFirst - 1))
    const ends = this.#starts.slice(1)
    if (ends.filter((end) => end > merged).length < overdueRuns) return
    if (scheduler.hasWork || native.memtableStats(tree.memtable).bytes >= tree.memtableSize.bytes)
      writer.backpressure.overdueBytes = allowance.most
  }

  /** Decides whether background work continues. It has to run in the turn in which the database begins to close. */
  beginClosing(): void {
    const { scheduler, activation, skipsUnbuiltIndexes: isServed } = this.#components
    const isShort = timers.monotonicMs() - this.#openedMs < shortRunMsMax
    const hasPredecessor = (this.#starts.at(-1) ?? 0) > 0
    this.#finishesBuilds = activation.isActive && !isServed && !this.hasSuccessor
    this.#isFinishing = this.#finishesBuilds && isShort && this.hasWritten && hasPredecessor
    // Work that fails is not repeated, and nothing waits for it.
    if (this.#isFinishing) scheduler.end()
  }

  /** Never rejects: the next run tries again what has failed. */
  async finish(): Promise<void> {
    if (this.#finishesBuilds) await this.#finishBuilds().catch(noop)
    if (this.#canFinish) await this.#finish().catch(noop)
    this.#isFinishing = this.#finishesBuilds = false
  }

  async #finishBuilds(): Promise<void> {
    const components = this.#components
    const { declarations, spaces, closeDeadline } = components
    const builds = declarations?.unbuilt ?? (spaces.hasAnyDerived ? IndexedSpace.unbuilt(components) : [])
    if (builds.length === 0) return
    const ended = Promise.allSettled(builds.map(({ built }) => built))
    const hasEnded = await closeDeadline.wait(ended, () => this.buildMs)
    if (declarations !== undefined) {
      // If this process is the owner, its files close next, and must not get the whole time again.
      if (!hasEnded && this.canPut) closeDeadline.limit(closeDeadline.remainingMs())
    } else if (this.canPut && spaces.blocked.lastOf() === undefined) {
      for (const { definition } of builds.filter(({ startsOver }) => startsOver))
        this.warn(slowBuildText(definition.name))
    }
  }

  async #finish(): Promise<void> {
    const components = this.#components
    const { writer, scheduler, idleMaintenance, orphanGc, spaces, health, closeDeadline } = components
    await writer.drain()
    // A short run may end before the first check of the free space.
    if (health.isNearlyFull) await startTask(health.measure())
    if (writer.counts.records === 0 && health.refusal === undefined) return
    if (spaces.hasAnyDerived) await IndexedSpace.finishAll(components).catch(noop)
    for (const pass of [(stepsMax: number) => orphanGc.finish(stepsMax), ...this.passes])
      if (this.isFinishing) await pass(passStepsMax).catch(noop)
    if (this.requestedCompactions > 0 || !this.isFinishing) return
    // Compactions come last, because the passes make garbage.
    await writer.whenFree(() => freezeBeforeClose(components))
    const bytes = Math.min(Math.max(allowance.perByte * writer.counts.payloadBytes, allowance.least), allowance.most)
    const isAllowed = scheduler.allowance(bytes)
    const compact = (): Promise<void> => idleMaintenance.finish(() => this.isFinishing && isAllowed())
    await scheduler.withDeadline(() => closeDeadline.remainingMs(), compact)
  }
}
