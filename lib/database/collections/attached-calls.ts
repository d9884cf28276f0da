// AttachedCalls: the calls of collections in an attached thread. It reads from snapshots. The owner runs its writes, so
// they have no conflicts, however many threads use a collection.
import { Batch } from '../../bytes/batch.ts'
import { addItem, addKeys, receivedAnswer } from '../../threads/collection-messages.ts'
import type { RemoteSpaces } from '../../threads/remote-writes.ts'
import type { Item } from '../../typed/backend.ts'
import { checkNotDropped } from '../../write/spaces.ts'
import { type Call, CollectionCalls } from './calls.ts'

export class AttachedCalls extends CollectionCalls {
  protected override start(call: Call): boolean {
    const { items } = call.request
    if (call.kind === 'write') {
      if (Array.isArray(items)) this.#send(call, items)
      return Array.isArray(items)
    }
    const read = (): void => {
      this.parts.checkOpen()
      checkNotDropped(call.space)
      this.answerFromSnapshot(call)
    }
    const waiting = this.parts.writer.settle()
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
      const pause = this.parts.turn.spend(1)
      if (pause !== undefined) await pause
    }
    this.#send(call, [], batch)
  }

  #send({ space, request, sync, resolve, reject }: Call, items: readonly Item[], prepared?: Batch): void {
    const { name, type, keys, flags } = request
    const answered = (this.parts.spaces as RemoteSpaces).request<string>(
      { type: 'collection', request: { name, type, flags } },
      (batch, into) => {
        into(space)
        for (const item of items) addItem(batch, item)
        addKeys(batch, space.id, keys)
      },
      sync,
      prepared
    )
    answered.then((text) => resolve(receivedAnswer(text)), reject)
  }
}
