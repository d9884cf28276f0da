// ThreadOwner: the owner's side of a database to which threads may attach. It receives their requests, and reports
// their snapshots to flush and compaction.

import native from '#native'
import { quietPauseMs } from '../../base/rest.ts'
import type { IdleMaintenance } from '../../engine/compaction/idle-maintenance.ts'
import type { Pins } from '../../engine/read/pins.ts'
import { Alarm } from '../../engine/tree/alarm.ts'
import type { FileGc } from '../../engine/tree/file-gc.ts'
import type { LsmTree } from '../../engine/tree/lsm-tree.ts'
import { OwnerRequests, type OwnerRequestsContext } from '../rpc/owner-requests.ts'

export type ThreadOwnerContext = OwnerRequestsContext & {
  readonly engine: native.Engine
  readonly pins: Pins
  readonly tree: LsmTree
  readonly fileGc: FileGc
  readonly idleMaintenance: IdleMaintenance
  position(): { readonly timeMs: number }
}

const tickMs = { first: 1_000, most: 30_000 } as const

export class ThreadOwner {
  readonly #context: ThreadOwnerContext
  readonly #port: native.Port
  readonly #alarm = new Alarm(() => this.#tick())
  /** It is created with the first message, which loads its code. */
  #requests: OwnerRequests<number> | undefined
  #isClosed = false
  /** For how long there has been no message and no new view. */
  #quietMs = 0
  #viewNumber = 0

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
    if (this.#quietMs > tickMs.first) this.#alarm.clear()
    this.#quietMs = 0
    this.#alarm.set(tickMs.first)
  }

  // Attached threads release views and snapshots without a message.
  #tick(): void {
    void this.#context.fileGc.collect()
    this.#context.idleMaintenance.noteClosed()
    const { viewNumber } = this.#context.tree
    if (viewNumber !== this.#viewNumber) this.#quietMs = 0
    this.#viewNumber = viewNumber
    const pauseMs = quietPauseMs(this.#quietMs, tickMs.first, tickMs.most)
    this.#quietMs += pauseMs
    if (this.#requests?.hasSenders === true) this.#alarm.set(pauseMs)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#alarm.end()
    await this.#requests?.close()
    this.#context.pins.ofOtherThreads = undefined
    native.release(this.#port)
  }
}
