// The writer and the spaces of an attached thread. They send the writes to the owner instead of logging them.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { wouldBlock } from '../../base/errors.ts'
import type { Batch } from '../../bytes/batch.ts'
import { firstProvisionalId } from '../../engine/write/spaces/space-records.ts'
import { checkNotDropped, type KnownSpace, Spaces, type SpacesContext } from '../../engine/write/spaces/spaces.ts'
import { Writer, type WriterContext } from '../../engine/write/writer.ts'
import { limits } from '../../options/options.ts'
import type { Link } from './link.ts'
import type { Call } from './messages.ts'

type Bytes = string | Uint8Array
type Each = (batch: Batch, into: (space: KnownSpace) => void) => void

const write: Call = { type: 'write' }

export class RemoteWriter extends Writer {
  readonly #link: Link
  readonly #engine: native.Engine
  readonly #checkView: () => void

  /** `checkView` throws if the engine does not show the answered writes. */
  constructor(context: WriterContext, link: Link, checkView: () => void) {
    super(context)
    this.#checkView = checkView
    this.#link = link
    this.#engine = context.engine
  }

  override put(space: number, key: Bytes, value: Bytes, sync: boolean, expiresAtMs: number): Promise<void> {
    const add = (batch: Batch): void => batch.put(space, key, value, expiresAtMs)
    // The owner copies a batch in slices, but a single put at once.
    return value.length > limits.slicedBytes ? this.#link.request(write, sync, add) : this.#link.single(sync, add)
  }

  override del(space: number, key: Bytes, sync: boolean): Promise<void> {
    return this.#link.single(sync, (batch) => batch.del(space, key))
  }

  // The owner's durability may demand a sync that this thread does not.
  override confirm(sync: boolean): Promise<void> {
    return this.#link.request(write, sync)
  }

  // `drainSync` does not wait for the owner, which may itself be waiting for this thread.
  override drain(): Promise<unknown> | undefined {
    const drained = this.#link.drain()?.then(this.#checkView)
    // Some callers only ask whether they would have to wait.
    drained?.catch(() => undefined)
    return drained
  }

  // The owner applies writes while this thread runs, so a read without `keys` may also see later ones. A snapshot needs
  // no unanswered write, and its state would be lost if the caller closed it during the wait.
  override async inOrder<Result>(
    read: () => Result | Promise<Result>,
    snapshot: object | undefined,
    keys?: readonly Bytes[]
  ): Promise<Result> {
    const drained = snapshot === undefined ? this.drain() : undefined
    if (drained === undefined) return read()
    const result = drained.then(read)
    if (keys !== undefined) this.#link.reads.add(keys, drained.then(noop, noop))
    return result
  }

  override lastSequence(): number {
    return native.visibleSequence(this.#engine)
  }

  override close(): Promise<void> {
    return this.#link.close()
  }
}

export class RemoteSpaces extends Spaces {
  readonly link: Link
  /** A transaction may have used the provisional id of a space that has its stored id by the time of the commit. */
  readonly #provisionalIds = new WeakMap<KnownSpace, number>()

  constructor(context: SpacesContext, link: Link) {
    super(context)
    this.link = link
    // Held calls run one after the other, so their timeouts would add up.
    this.blocked.checkWait = (calledMs) => link.carrier.checkWait?.(calledMs)
  }

  override of(name: unknown): KnownSpace {
    const space = super.of(name)
    if (space.id >= firstProvisionalId) this.#provisionalIds.set(space, space.id)
    return space
  }

  override write(each: Each, sync: boolean, prepared?: Batch): Promise<void> {
    return this.blocked.isActive ? super.write(each, sync, prepared) : this.request(write, each, sync, prepared)
  }

  // The owner answers from its event loop, which may be this one, or may be waiting for this thread.
  override writeSync(): never {
    throw wouldBlock('A database that was opened with attach or shared has no synchronous writes.')
  }

  /** `write` for any call. `each` also calls `into` for the spaces that the call only reads. */
  request<Answer>(call: Call, each: Each, sync: boolean, prepared?: Batch): Promise<Answer> {
    return this.link.request(call, sync, (batch) => each(batch, this.#into), prepared)
  }

  readonly #into = (space: KnownSpace): void => {
    checkNotDropped(space)
    const id = this.#provisionalIds.get(space)
    if (id !== undefined) this.link.name(id, space.name)
  }

  override drop(name: unknown, sync: boolean): Promise<void> {
    this.settle()
    return this.link.request({ type: 'drop', name: this.of(name).name }, sync)
  }
}
