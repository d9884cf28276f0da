// FieldGc: runs the RemovalPass (field-removal.ts) of a stand-alone database on a timer.

import { noop } from '../../base/empty.ts'
import { toVarveError } from '../../base/errors.ts'
import { CacheMiss } from '../../base/source.ts'
import { tiers } from '../../engine/read/reader.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import type { CollectionsContext } from './context.ts'
import { RemovalPass, type RemovalStep, removalPauseMs, removalStep } from './field-removal.ts'
import { sourceOf } from './store.ts'

const retryMs = 10_000
/** If each step waited for its own sync, concurrent writers could add fields faster than they are removed. */
const unstoredMax = 16

export class FieldGc {
  readonly #context: CollectionsContext
  readonly #isServed: (spaceName: string) => boolean
  readonly #pass: RemovalPass
  readonly #alarm = new Alarm(() => {
    const { orphanGcPasses } = this.#context
    const running: Promise<void> = this.#ring().then(() => void orphanGcPasses.delete(running))
    orphanGcPasses.add(running)
  })
  readonly #unstored: Promise<void>[] = []
  #isEnded = false

  constructor(context: CollectionsContext, isServed: (spaceName: string) => boolean) {
    this.#context = context
    this.#isServed = isServed
    this.#pass = new RemovalPass({
      decide: (from) => this.#decide(from),
      logPosition: () => context.writer.counts.records,
      nowMs: context.time.now
    })
    this.#alarm.set(removalPauseMs)
  }

  end(): void {
    this.#isEnded = true
    this.#alarm.end()
  }

  async #ring(): Promise<void> {
    const context = this.#context
    if (context.writer.failure !== undefined) return
    try {
      this.#alarm.set((await this.#pass.step()) ? 1 : removalPauseMs)
    } catch (error) {
      if (context.isClosed) return
      this.#pass.restart()
      context.emit('background-error', { what: 'removing expired fields', error: toVarveError(error) })
      this.#alarm.set(retryMs)
    }
  }

  async #decide(from: Uint8Array): Promise<RemovalStep | undefined> {
    const step = await this.#context.decisions.run([], (tier) => {
      try {
        return this.#isEnded || this.#context.isClosed ? undefined : this.#remove(from, tier === tiers.mayBlock)
      } catch (error) {
        if (error instanceof CacheMiss) return error
        throw error
      }
    })
    if (step?.written !== undefined) {
      step.written.catch(noop)
      this.#unstored.push(step.written)
    }
    if (step?.next === undefined || this.#unstored.length === unstoredMax) await Promise.all(this.#unstored.splice(0))
    return step
  }

  #remove(from: Uint8Array, mayBlock: boolean): RemovalStep & { readonly written?: Promise<void> } {
    const { spaces, transactions } = this.#context
    const workspace = new Workspace(sourceOf(this.#context, undefined, mayBlock ? 'blocking' : undefined))
    const spaceOf = (name: string, key: Buffer): number | undefined | 'unknown' => {
      // A long write or a slow transaction would have to begin again after each removal.
      const isInUse = spaces.isBlocked(name, key) || transactions.isContested(name, key)
      return this.#isServed(name) || isInUse ? 'unknown' : spaces.idOf(name)
    }
    const step = removalStep({ workspace, systemSpace, leadMs: 0, spaceOf }, from)
    if (workspace.writes.length === 0) return step
    const written = spaces.write((batch) => {
      for (const write of workspace.logged()) addWrite(batch, write.space, write)
    }, false)
    return { ...step, written }
  }
}
