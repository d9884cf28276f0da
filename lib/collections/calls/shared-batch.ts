// SharedBatch: collects the writes of consecutive calls in one workspace, and submits them as one batch. A head or page
// that several calls change is logged only once. The calls resolve when the batch is stored, and all reject if it
// fails.

import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { Workspace } from '../../engine/write/workspace/workspace.ts'
import { addWrite } from '../../engine/write/workspace/write-set.ts'
import { limits } from '../../options/options.ts'
import type { CollectionsContext } from './context.ts'
import { sourceOf } from './store.ts'

export class SharedBatch {
  readonly workspace: Workspace
  readonly sync: boolean
  /** Whether its reads wait for the disk synchronously instead of throwing a CacheMiss. */
  readonly mayBlock: boolean
  /** The spaces in which the calls have written heads. */
  readonly spaces = new Set<KnownSpace>()
  /** Whether a call needs its durability even if the batch stays empty. */
  needsConfirmation = false
  readonly #context: CollectionsContext
  readonly #waiting: { resolve(answer: unknown): void; reject(error: unknown): void; readonly answer: unknown }[] = []

  /** REQUIRES: all earlier writes are applied. */
  constructor(context: CollectionsContext, sync: boolean, mayBlock: boolean) {
    this.#context = context
    this.sync = sync
    this.mayBlock = mayBlock
    this.workspace = new Workspace(sourceOf(context, undefined, mayBlock ? 'blocking' : undefined), {
      checkRoom: () => checkRoom(context)
    })
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.workspace.writes.length === 0
  }

  /** A much larger batch would be written on a thread, and later calls would have to wait for that. */
  get isFull(): boolean {
    const { operations, bytes } = this.workspace
    return operations + this.#waiting.length > limits.slicedOperations * 0.75 || bytes > limits.slicedBytes / 2
  }

  /** Settles a call when the batch is written, because its answer may depend on the writes of other calls. */
  answerLater(resolve: (answer: unknown) => void, reject: (error: unknown) => void, answer: unknown): void {
    this.#waiting.push({ resolve, reject, answer })
  }

  write(): void {
    const waiting = this.#waiting
    if (waiting.length === 0) return
    this.#submit().then(
      () => {
        this.workspace.written()
        for (const { resolve, answer } of waiting) resolve(answer)
      },
      (error) => {
        this.workspace.failed(error)
        for (const { reject } of waiting) reject(error)
      }
    )
  }

  #submit(): Promise<unknown> {
    const { writer, spaces, turn } = this.#context
    if (this.workspace.writes.length === 0) {
      const confirmed = this.needsConfirmation ? writer.confirm(this.sync) : undefined
      return confirmed ?? turn.answer(undefined, 2 * this.#waiting.length)
    }
    try {
      // The calls have waited for the blocked writes before them, so the batch must not be blocked again.
      return spaces.blocked.pass(() =>
        spaces.write((batch, into) => {
          for (const space of this.spaces) into(space)
          for (const write of this.workspace.logged()) addWrite(batch, write.space, write)
        }, this.sync)
      )
    } catch (error) {
      return Promise.reject(error)
    }
  }
}

/** Throws if the database refuses puts, as it does on a full disk. */
export function checkRoom({ health }: CollectionsContext): void {
  if (health.refusal !== undefined) throw health.refusal
}
