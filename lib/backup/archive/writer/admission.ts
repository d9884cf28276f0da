// Admission: stops the writes that no restore would have, because another database has the archive or is taking it.
//
// New and queued writes are refused before they are applied (`Health.conflict`). Applied ones that still wait for their
// answer are rejected, unless the last upload before a fence has them.
//
// A database that has just opened may have lost its archive meanwhile. So the answers to its first writes wait for its
// first look at the bucket, but only briefly, because an outage stops no write.

import { sleep, WakeSignal } from '../../../base/clock.ts'
import { appliedInConflict, type VarveError } from '../../../base/errors.ts'
import { keepAliveTimers } from '../../../base/timers.ts'
import type { Health } from '../../../engine/tree/health.ts'

export interface AdmissionContext {
  readonly health: Pick<Health, 'conflict' | 'noteConflict'>
  readonly writer: {
    readonly backpressure: { beforeAnswer: (() => Promise<void>) | undefined }
    drain(): unknown
    whenFree(work: () => void): Promise<void>
  }
}

const firstLookMsMax = 500

export class Admission {
  readonly #context: AdmissionContext
  readonly #looked = new WakeSignal()
  #firstLook: Promise<unknown> | undefined

  constructor(context: AdmissionContext) {
    this.#context = context
    context.writer.backpressure.beforeAnswer = this.#afterFirstLook
  }

  get refusal(): VarveError | undefined {
    return this.#context.health.conflict
  }

  readonly #afterFirstLook = (): Promise<void> => {
    this.#firstLook ??= sleep(keepAliveTimers, firstLookMsMax, this.#looked).then(() => this.#endFirstLook())
    return this.#firstLook.then(this.#check)
  }

  readonly #check = async (): Promise<void> => {
    if (this.refusal !== undefined) throw appliedInConflict(this.refusal)
  }

  #endFirstLook(): void {
    const { backpressure } = this.#context.writer
    if (backpressure.beforeAnswer === this.#afterFirstLook) backpressure.beforeAnswer = undefined
  }

  accept(): void {
    this.#set(undefined, undefined)
  }

  refuse(error: VarveError): void {
    this.#set(error, this.#check)
  }

  /** Like `refuse`, but the applied writes get their answers. Resolves when the log has all of them. */
  async refuseFurther(error: VarveError): Promise<void> {
    this.#set(error, undefined)
    await this.settled()
  }

  /** Resolves when the log has the earlier writes that do not wait for anything. */
  async settled(): Promise<void> {
    const { writer } = this.#context
    writer.drain()
    await writer.whenFree(() => undefined)
  }

  #set(error: VarveError | undefined, beforeAnswer: (() => Promise<void>) | undefined): void {
    const { health, writer } = this.#context
    writer.backpressure.beforeAnswer = beforeAnswer
    this.#looked.wake()
    if (error !== health.conflict) health.noteConflict(error)
  }
}
