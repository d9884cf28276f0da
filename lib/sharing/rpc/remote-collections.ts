// RemoteCollectionCalls: the calls of collections in an attached thread or a sharing process. It reads from snapshots.
// The owner runs its writes, so they have no conflicts, however many threads use a collection.
import { abortedError, checkSignal, onAbort } from '../../base/abort.ts'
import { noop } from '../../base/empty.ts'
import type { VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import { Batch } from '../../bytes/batch.ts'
import type { CollectionRequest, Item } from '../../collections/api/backend.ts'
import { type Call, CollectionCalls } from '../../collections/calls/calls.ts'
import { closedWhileWaiting, type WaitLimits } from '../../collections/calls/waits.ts'
import { checkNotDropped, type KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { addItem, addKeys, receivedAnswer } from './collection-messages.ts'
import type { SentWait } from './messages.ts'
import type { RemoteSpaces } from './remote-writes.ts'

export class RemoteCollectionCalls extends CollectionCalls {
  /** They ask the owner to end the waits of this thread. */
  readonly #ends = new Set<() => void>()

  /** An owner that leaves a shared database ends its waits. They continue at the next one. */
  override async wait(
    space: KnownSpace,
    request: CollectionRequest,
    sync: boolean,
    wait: WaitLimits
  ): Promise<unknown> {
    const endMs = timers.monotonicMs() + wait.waitMs
    for (let { waitMs, signal } = wait; ; waitMs = Math.max(1, endMs - timers.monotonicMs())) {
      try {
        return await this.write(space, request, sync, { wait: { waitMs, signal } })
      } catch (error) {
        const { code } = error as VarveError
        if (code !== 'VARVE_ABORTED' && !(code === 'VARVE_OUTCOME_UNKNOWN' && request.name === 'readAfter')) throw error
        if (signal?.aborted === true) throw abortedError('The wait', signal)
        if (this.context.isClosed) throw closedWhileWaiting()
      }
    }
  }

  override endWaits(): void {
    for (const end of this.#ends) end()
  }

  protected override start(call: Call): boolean {
    const { items } = call.request
    if (call.kind === 'write') {
      if (Array.isArray(items)) this.#send(call, items)
      return Array.isArray(items)
    }
    const read = (): void => {
      this.context.checkOpen()
      checkNotDropped(call.space)
      this.answerFromSnapshot(call)
    }
    const waiting = this.context.writer.drain()
    if (waiting === undefined) read()
    else waiting.then(read).catch(call.reject)
    return true
  }

  protected override async startLong(call: Call): Promise<void> {
    const { items } = call.request
    const batch = new Batch()
    batch.beginBatch()
    for (let i = 0; i < items.length; i++) {
      addItem(batch, items.at(i) as Item)
      const pause = this.context.turn.spend(1)
      if (pause !== undefined) await pause
    }
    this.#send(call, [], batch)
  }

  #send({ space, request, sync, wait, resolve, reject }: Call, items: readonly Item[], prepared?: Batch): void {
    const { name, type, keys, flags } = request
    const send = (sentWait?: SentWait): Promise<string> =>
      (this.context.spaces as RemoteSpaces).request<string>(
        { type: 'collection', request: { name, type, flags }, ...(sentWait && { wait: sentWait }) },
        (batch, into) => {
          into(space)
          for (const item of items) addItem(batch, item)
          addKeys(batch, space.id, keys)
        },
        sync,
        prepared
      )
    const answered = wait === undefined ? send() : this.#wait(wait, send)
    answered.then((text) => resolve(receivedAnswer(text)), reject)
  }

  /** Only the owner can end a wait, because only it knows whether the call has taken something. */
  async #wait({ waitMs, signal }: WaitLimits, send: (wait: SentWait) => Promise<unknown>): Promise<string> {
    checkSignal('The call', signal)
    if (this.context.isClosed) throw closedWhileWaiting()
    const { link } = this.context.spaces as RemoteSpaces
    let end = noop
    const answered = link.later<string>((question) => {
      end = () => void link.request({ type: 'endWait', question }, false).catch(noop)
      return send({ question, waitMs: Number.isFinite(waitMs) ? waitMs : null })
    })
    const stopListening = signal && onAbort(signal, end)
    this.#ends.add(end)
    try {
      return await answered
    } finally {
      stopListening?.()
      this.#ends.delete(end)
    }
  }
}
