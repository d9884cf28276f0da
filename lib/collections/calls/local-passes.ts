// The background passes of a stand-alone database: one deletes the subkeys of collections whose head is gone
// (structures/orphans.ts), and one removes expired fields (field-removal.ts). Each step is a decision.

import { noop } from '../../base/empty.ts'
import { mixed } from '../../base/hash.ts'
import { CacheMiss } from '../../base/source.ts'
import { keepAliveTimers, timers } from '../../base/timers.ts'
import type { Batch } from '../../bytes/batch.ts'
import { tiers } from '../../engine/read/reader.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import type { PaceHost } from '../structures/orphan-pace.ts'
import { OrphanPass, type OrphanStep, orphanGcStep } from '../structures/orphans.ts'
import { ownerKey } from '../structures/subkeys.ts'
import type { CollectionsContext } from './context.ts'
import { RemovalPass, type RemovalStep, removalPauseMs, removalStep, removalWorkOf } from './field-removal.ts'
import { LocalStore, sourceOf } from './store.ts'

/** The result of a step. `written` resolves when its writes are stored, and `spentMs` is its time on the event loop. */
type Decided<Step> = Step & { readonly written: Promise<void> | undefined; readonly spentMs: number }

/** Adds the index writes of a step to its batch. */
type Derive = (workspace: Workspace, batch: Batch) => void

/** Runs a step as a decision, and writes its workspace. Resolves to undefined if the step may not run at present. */
function decide<Step>(
  context: CollectionsContext,
  mayRun: () => boolean,
  step: (workspace: Workspace, mayBlock: boolean) => Step,
  derive?: Derive
): Promise<Decided<Step> | undefined> {
  let spentMs = 0
  return context.decisions.run([], (tier) => {
    if ((context.isClosed && !context.shortRun.isFinishing) || !mayRun()) return undefined
    const startMs = timers.monotonicMs()
    const mayBlock = tier === tiers.mayBlock
    try {
      const workspace = new Workspace(sourceOf(context, undefined, mayBlock ? 'blocking' : undefined))
      return {
        ...step(workspace, mayBlock),
        written: write(context, workspace, derive),
        spentMs: spentMs + since(startMs)
      }
    } catch (error) {
      if (!(error instanceof CacheMiss)) throw error
      spentMs += since(startMs)
      return error
    }
  })
}

const since = (startMs: number): number => timers.monotonicMs() - startMs

function write({ spaces }: CollectionsContext, workspace: Workspace, derive?: Derive): Promise<void> | undefined {
  if (workspace.writes.length === 0) return undefined
  return spaces.write((batch) => {
    for (const each of workspace.logged()) addWrite(batch, each.space, each)
    derive?.(workspace, batch)
  }, false)
}

/** The cost of a step in point reads. */
const stepWeight = 256
const ownersPerStep = 64
/** The pause after a step is this many times as long as the step. */
const pauseFactor = 30
const pauseMsMax = 1_000
const fruitlessStepsMax = 4

export class LocalOrphanPass {
  readonly #context: CollectionsContext
  readonly #mayRun: () => boolean
  readonly #pass: OrphanPass
  /** For how long the last step has occupied the event loop. */
  #spentMs = 0
  /** The deletes of the last step. */
  #written: Promise<void> | undefined

  constructor(context: CollectionsContext, host: Omit<PaceHost, 'after'>) {
    this.#context = context
    this.#mayRun = host.mayRun
    this.#pass = new OrphanPass({
      ...host,
      after: (ms, call) => keepAliveTimers.after(ms, call),
      decide: (from) => {
        const step = this.#decide(from)
        const ended: Promise<void> = step.then(noop, noop).then(() => void context.orphanGcPasses.delete(ended))
        context.orphanGcPasses.add(ended)
        return step
      },
      logPosition: () => context.writer.counts.records,
      nowMs: context.time.now
    })
  }

  /** @see OrphanPass.idleUntilMs */
  get idleUntilMs(): number | undefined {
    return this.#pass.idleUntilMs
  }

  /** @see OrphanPace.keepUp */
  keepUp(): Promise<void> | undefined {
    return this.#pass.pace.keepUp()
  }

  /** Makes a step if one is due. Resolves to the pause before the next, which is `passMs` between two passes. */
  async step(passMs: number): Promise<number> {
    if (this.#pass.isDue && !(await this.#storedStep())) return pauseMsMax
    return this.#pass.isRunning ? Math.min(pauseMsMax, 1 + this.#spentMs * pauseFactor) : passMs
  }

  /** Runs the rest of the pass. Resolves to false if it was put off, or if the database has closed. */
  async runWhole(): Promise<boolean> {
    while (!this.#context.isClosed && (await this.#storedStep())) if (!this.#pass.isRunning) return true
    return false
  }

  /**
   * Deletes the subkeys of deleted collections (*orphans*) step by step, until several steps in a row find none. It begins at
   * a random collection, so that a program that always exits early still visits all of them in the course of its runs.
   */
  async runWhileFruitful(stepsMax: number): Promise<void> {
    const hash = mixed(this.#context.now().sequence)
    let from: Uint8Array | undefined = ownerKey(Uint8Array.of(hash >>> 24, hash >>> 16, hash >>> 8))
    for (
      let steps = 0, fruitless = 0, ends = 0;
      steps < stepsMax && fruitless < fruitlessStepsMax && ends < 2;
      steps++
    ) {
      const step: OrphanStep | undefined = await this.#decide(from)
      if (step === undefined) return
      await this.#written
      fruitless = step.orphans > 0 ? 0 : fruitless + 1
      from = step.next
      if (from === undefined) ends++
    }
  }

  /** Unlike the steps for which writers wait, it waits until its deletes are stored, and rejects if they are not. */
  async #storedStep(): Promise<boolean> {
    const hasRun = await this.#pass.step()
    await this.#written?.catch((error: unknown) => {
      this.#pass.restart()
      throw error
    })
    return hasRun
  }

  async #decide(from: Uint8Array | undefined): Promise<OrphanStep | undefined> {
    const context = this.#context
    const step = await decide(context, this.#mayRun, (workspace, mayBlock) => this.#delete(workspace, from, mayBlock))
    this.#spentMs = step?.spentMs ?? 0
    this.#written = step?.written
    // The deletes only have to be applied. Their promise also waits for a sync, and with the writers for this pass.
    if (step?.written !== undefined) await Promise.race([step.written, context.writer.drain()])
    await context.turn.spend(ownersPerStep)
    return step
  }

  #delete(workspace: Workspace, from: Uint8Array | undefined, mayBlock: boolean): OrphanStep {
    const { spaces } = this.#context
    const store = Object.assign(new LocalStore(this.#context, spaces.system, workspace), {
      timersDueMs: workspace.nowMs,
      entryIn: (name: string, key: Buffer, wantsValue: boolean) => {
        const id = spaces.idOf(name)
        return typeof id === 'number' ? workspace.get(id, key, wantsValue) : id
      }
    })
    // Reads that wait for the disk take an unknown time.
    return orphanGcStep(store, from, mayBlock ? 1 : ownersPerStep)
  }
}

/**
 * The most steps whose writes may be unstored. If each step waited for its own sync, concurrent writers could add
 * fields faster than they are removed.
 */
const unstoredMax = 16

interface RemovalOwner {
  mayRun(): boolean
  /** Whether a server removes the expired fields of this space. */
  isServed(spaceName: string): boolean
}

export class LocalRemovalPass {
  readonly #context: CollectionsContext
  readonly #owner: RemovalOwner
  readonly #pass: RemovalPass
  readonly #unstored: Promise<void>[] = []

  constructor(context: CollectionsContext, owner: RemovalOwner) {
    this.#context = context
    this.#owner = owner
    this.#pass = new RemovalPass({
      decide: (from) => this.#decide(from),
      logPosition: () => context.writer.counts.records,
      nowMs: context.time.now
    })
  }

  /** @see RemovalPass.idleUntilMs */
  get idleUntilMs(): number | undefined {
    return this.#pass.idleUntilMs
  }

  /** Makes a step if one is due, and resolves to the pause before the next. After an error, a whole pass follows. */
  async step(): Promise<number> {
    try {
      return (await this.#pass.step()) ? 1 : removalPauseMs
    } catch (error) {
      this.#pass.restart()
      throw error
    }
  }

  /** Removes the fields that have expired before the call. Writers may add later ones as fast as they are removed. */
  async runWhole(stepsMax = Number.POSITIVE_INFINITY): Promise<void> {
    const { time, turn } = this.#context
    const untilMs = time.now()
    for (let left = stepsMax; left > 0 && (await this.#pass.step()) && this.#pass.dueMs <= untilMs; left--)
      await turn.spend(stepWeight)
    await Promise.all(this.#unstored.splice(0))
  }

  async #decide(from: Uint8Array): Promise<RemovalStep | undefined> {
    const { spaces, transactions, crashGuard } = this.#context
    const names = new Map<unknown, string>()
    const spaceOf = (name: string, key: Buffer): number | undefined | 'unknown' => {
      names.set(spaces.idOf(name), name)
      // A long write or a slow transaction would have to begin again after each removal.
      const isInUse = spaces.isBlocked(name, key) || transactions.isContested(name, key)
      return this.#owner.isServed(name) || isInUse ? 'unknown' : spaces.idOf(name)
    }
    const work = spaces.hasAnyDerived ? removalWorkOf(crashGuard) : undefined
    // A hash that loses its last expiring field gets other index entries (indexes/model/nulls.ts).
    let changed: [name: string, key: Buffer][] = []
    const onRemoved = (space: number, key: Buffer): void => void changed.push([names.get(space) as string, key])
    const remove = (workspace: Workspace): RemovalStep => {
      changed = []
      return removalStep({ workspace, systemSpace, leadMs: 0, spaceOf, work, onRemoved }, from)
    }
    const derive: Derive = (workspace, batch) => {
      for (const [name, key] of changed) {
        const { derived } = name === '' ? spaces.default : spaces.of(name)
        if (derived?.coversHashes === true) derived.deriveHash(workspace, key, batch, true)
      }
    }
    const step = await decide(this.#context, this.#owner.mayRun, remove, work && derive)
    if (step?.written !== undefined) {
      step.written.catch(noop)
      this.#unstored.push(step.written)
    }
    if (step?.next === undefined || this.#unstored.length === unstoredMax) await Promise.all(this.#unstored.splice(0))
    return step
  }
}
