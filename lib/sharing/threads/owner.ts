// ThreadOwner: the owner's side of a database to which threads may attach. It receives their requests, and reports
// their snapshots to flush and compaction.

import native from '#native'
import type { IdleMaintenance } from '../../engine/compaction/idle-maintenance.ts'
import type { Pins } from '../../engine/read/pins.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import type { FileGc } from '../../engine/tree/file-gc.ts'
import { OwnerRequests, type OwnerRequestsContext } from '../rpc/owner-requests.ts'

export interface ThreadOwnerContext extends OwnerRequestsContext {
  readonly engine: native.Engine
  readonly pins: Pins
  readonly fileGc: FileGc
  readonly idleMaintenance: IdleMaintenance
  position(): { readonly timeMs: number }
}

const tickMs = 1_000

export class ThreadOwner {
  readonly #context: ThreadOwnerContext
  readonly #port: native.Port
  readonly #alarm = new Alarm(() => this.#tick())
  /** It is created with the first message, which loads its code. */
  #requests: OwnerRequests<number> | undefined
  #isClosed = false

  constructor(context: ThreadOwnerContext, name: string) {
    this.#context = context
    this.#port = native.openPort(context.engine, name, true, () => this.#receive()) as native.Port
    context.pins.ofOtherThreads = () => native.sharedPins(this.#port, context.position().timeMs)
  }

  #receive(): void {
    if (this.#isClosed) return
    this.#requests ??= new OwnerRequests(this.#context, {
      post: (to, message, bytes) => native.postMessage(this.#port, to, JSON.stringify(message), bytes)
    })
    for (const { from, text, bytes } of native.takeMessages(this.#port)) {
      if (text === '') this.#requests.forget(from)
      else this.#requests.receive(from, JSON.parse(text), bytes)
    }
    this.#alarm.set(tickMs)
  }

  // Attached threads release views and snapshots without a message.
  #tick(): void {
    void this.#context.fileGc.collect()
    this.#context.idleMaintenance.noteClosed()
    if (this.#requests?.hasSenders === true) this.#alarm.set(tickMs)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.end()
    await this.#requests?.close()
    this.#context.pins.ofOtherThreads = undefined
    native.release(this.#port)
  }
}
