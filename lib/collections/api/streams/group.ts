// ConsumerGroup: the public class of a consumer group of a stream.
import type { CollectionReadOptions, CollectionWriteOptions, Flags } from '../backend.ts'
import { Consumer } from './consumer.ts'
import { type IdRange, rangeOptions, type StreamHandle } from './handle.ts'
import type { ConsumerInfo, PendingEntry, StreamArguments } from './requests.ts'

/** Options of `create` of a consumer group. */
export interface GroupCreateOptions extends CollectionWriteOptions {
  /** The group delivers the entries after this id; with 'last', only those that are added from now on. Default: all. */
  readonly after?: string | undefined
}

/** Options of `pending`. */
export interface PendingRange extends IdRange, CollectionReadOptions {
  /** Only the entries of the consumer with this name. */
  readonly consumer?: string | undefined
  /** Only the entries whose last delivery is at least so long ago. */
  readonly idleMs?: number | undefined
}

/**
 * Shares the entries of a stream among consumers. It delivers each entry to one of them, and keeps it as *pending* until
 * it is acknowledged. Groups are independent of each other.
 *
 * @example
 * const mailers = db.stream('orders').group('mailers')
 * await mailers.create()
 * for await (const { id, fields } of mailers.consumer('worker-1')) {
 *   await sendMail(fields)
 *   await mailers.acknowledge(id)
 * }
 */
export class ConsumerGroup<Fields extends object = Record<string, string>> {
  readonly name: string
  readonly #handle: StreamHandle<Fields>

  /** @internal */
  constructor(handle: StreamHandle<Fields>, name: string) {
    this.#handle = handle
    this.name = name
  }

  /** Creates the group, and the stream if that is missing. A group that exists stays as it is. Resolves to whether it is new. */
  async create(options?: GroupCreateOptions): Promise<boolean> {
    const flags = this.#with({ after: this.#handle.after(options?.after) })
    return this.#handle.calls.write('createGroup', [], options, flags, ['after'])
  }

  /** Lets the group go on with the entries after an id, or after 'last'. With '0' it delivers all entries again. */
  async seek(after: string, options?: CollectionWriteOptions): Promise<void> {
    return this.#handle.calls.write('moveGroup', [], options, this.#with({ after: this.#handle.after(after ?? null) }))
  }

  /** Returns the consumer with a name. It reads nothing, and the consumer exists from its first delivery on. */
  consumer(name: string, ...further: []): Consumer<Fields> {
    this.#handle.calls.checkFurther(further)
    return new Consumer(this.#handle, this.name, this.#handle.name(name, 'consumer'))
  }

  /** Resolves to a description of each consumer, in the order of their names. */
  async consumers(options?: CollectionReadOptions): Promise<ConsumerInfo[]> {
    return this.#handle.calls.read('consumers', [], options, this.#with({}))
  }

  /** Marks an entry as done. It stays in the stream. Resolves to whether it was pending. */
  async acknowledge(id: string, options?: CollectionWriteOptions): Promise<boolean> {
    return (await this.acknowledgeMany([id], options)) === 1
  }

  /** Marks entries as done. Resolves to the number of those that were pending. */
  async acknowledgeMany(ids: Iterable<string>, options?: CollectionWriteOptions): Promise<number> {
    return this.#handle.calls.write('acknowledge', this.#handle.ids(ids), options, this.#with({}))
  }

  /** Resolves to the entries that were delivered and are not acknowledged, in the order of their ids. */
  async pending(range?: PendingRange, ...further: []): Promise<PendingEntry[]> {
    this.#handle.calls.checkFurther(further)
    const handle = this.#handle
    const consumer = range?.consumer === undefined ? undefined : handle.name(range.consumer, 'consumer')
    const flags = this.#with({
      ...handle.range(range),
      consumer,
      idleMs: handle.calls.count(range?.idleMs ?? 0, 'idleMs')
    })
    return handle.calls.read('pending', [], range, flags, [...rangeOptions, 'consumer', 'idleMs'])
  }

  /** Deletes the group with its consumers. The entries stay. Resolves to whether it existed. */
  async delete(options?: CollectionWriteOptions): Promise<boolean> {
    return this.#handle.calls.write('deleteGroup', [], options, this.#with({}))
  }

  #with(more: StreamArguments): Flags {
    return { stream: { group: this.name, ...more } }
  }
}
