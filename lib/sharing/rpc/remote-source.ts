// RemoteSource: the changes of another thread or process, which the owner reads from its log (owner-source.ts).

import { noop } from '../../base/empty.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import type { ChangeSource, LogReader, Position, Slice } from '../../changes/source.ts'
import { type Lineage, lineageOf } from '../../engine/tree/lineage.ts'
import type { LsmTree } from '../../engine/tree/lsm-tree.ts'
import type { Writer } from '../../engine/write/writer.ts'
import type { Link } from './link.ts'
import type { SentSlice, SourceCall, SourceGreeting } from './messages.ts'

export interface RemoteSourceContext {
  readonly writer: Writer
  /** It is empty in an attached thread. In a shared database it has the lineage of the present owner. */
  readonly tree: LsmTree
  /** Also moves the thread to the latest state of the owner. */
  checkOpen(): void
}

const always = (): boolean => true

export class RemoteSource implements ChangeSource {
  readonly #link: Link
  readonly #context: RemoteSourceContext
  #greeting: SourceGreeting | undefined
  #nextReader = 0

  constructor(link: Link, context: RemoteSourceContext) {
    this.#link = link
    this.#context = context
  }

  /** In an attached thread, it must resolve before any other call. One that is not awaited outlasts a pause. */
  async greet(isAwaited = true): Promise<void> {
    this.#greeting = (await this.#link.ask<SourceGreeting>({ type: 'greet' }, () => !isAwaited, isAwaited))[0]
  }

  get lineage(): Lineage {
    const { version } = this.#context.tree
    return version.lineage ?? this.#greeting?.lineage ?? lineageOf(version)
  }

  get start(): number {
    return this.#greeting?.start ?? 0
  }

  now(): number {
    return this.#context.writer.lastSequence()
  }

  open(since: Position | 'start'): LogReader {
    let reader = this.#nextReader++
    let isOpen = true
    // A reader that begins and ends within a pause of the owner leaves no message behind.
    let isKnownToOwner = this.#link.carrier.isOwnerPaused !== true
    const close = (): void => void this.#link.ask({ type: 'close', reader }, () => isKnownToOwner).catch(noop)
    let position = since === 'start' ? since : since.sequence
    // If the reader cannot be opened, `next` reports that.
    this.#link.ask({ type: 'open', reader, since: position }).then(() => {
      isKnownToOwner = true
    }, noop)
    return {
      next: async (keptIndex) => {
        const call: SourceCall = { type: 'next', reader, since: position, keptIndex }
        const slice = await this.#next(call, () => isOpen).catch((error: unknown) => {
          // The reader may have passed a slice that has not arrived.
          close()
          reader = this.#nextReader++
          throw error
        })
        isKnownToOwner = true
        position = slice.sequence
        return slice
      },
      close: () => {
        isOpen = false
        close()
      }
    }
  }

  async #next(call: SourceCall, outlastsPause: () => boolean): Promise<Slice> {
    const [{ places, ...rest }, bytes] = await this.#link.ask<SentSlice>(call, outlastsPause)
    // The operations may have created a space, whose id this thread has to learn.
    this.checkOpen()
    const operations = Array.from(operationsOf(bytes, true), (operation, i) => {
      const [sequence, index, timeMs] = places[i] as SentSlice['places'][number]
      return { operation, sequence, record: { index, timeMs } }
    })
    return { ...rest, operations, lineage: this.lineage }
  }

  async sync(index: number): Promise<void> {
    await this.#link.ask({ type: 'sync', index }, always)
  }

  async wait(sequence: number): Promise<void> {
    await this.#link.ask({ type: 'wait', sequence }, always)
  }

  checkOpen(): void {
    this.#context.checkOpen()
  }
}
