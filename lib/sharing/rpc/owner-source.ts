// OwnerSource: reads the owner's log for the change feeds of other threads and processes.

import { noBytes } from '../../base/empty.ts'
import { Batch } from '../../bytes/batch.ts'
import type { LoggedOperation } from '../../bytes/batch-reader.ts'
import { frameStartBytes } from '../../bytes/frame.ts'
import type { History } from '../../changes/history.ts'
import { LocalSource, type LogReader, type Slice } from '../../changes/source.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { Answer, SourceCall } from './messages.ts'
import { addOperation } from './owner-calls.ts'

type Outcome = Pick<Answer, 'result'> & { readonly bytes?: Uint8Array }

export class OwnerSource<Sender> {
  readonly #history: History
  readonly #source: LocalSource
  /** By the sender, and the id that it has given to the reader. */
  readonly #readers = new Map<Sender, Map<number, LogReader>>()

  constructor(history: History) {
    this.#history = history
    this.#source = new LocalSource(history)
  }

  async run(sender: Sender, call: SourceCall): Promise<Outcome> {
    const source = this.#source
    source.checkOpen()
    const readers = this.#readers.getOrInsertComputed(sender, () => new Map())
    const { lineage } = source
    if (call.type === 'greet') return { result: { lineage, start: source.start } }
    if (call.type === 'sync') await source.sync(call.index)
    else if (call.type === 'wait') await source.wait(call.sequence)
    else if (call.type !== 'close') {
      const reader =
        readers.get(call.reader) ?? source.open(call.since === 'start' ? 'start' : { sequence: call.since, lineage })
      readers.set(call.reader, reader)
      if (call.type === 'next') return sent(await reader.next(call.keptIndex))
    } else {
      readers.get(call.reader)?.close()
      readers.delete(call.reader)
    }
    return {}
  }

  forget(sender: Sender): void {
    for (const reader of this.#readers.get(sender)?.values() ?? []) reader.close()
    // Its `wait` would stay until the next write.
    if (this.#readers.delete(sender)) this.#history.wake()
  }
}

// No feed shows the value of a head or of an entry of the system space, such as a part of a collection.
const forFeeds = (operation: LoggedOperation): LoggedOperation =>
  operation.type === 'put' && (operation.isTyped || operation.space === systemSpace)
    ? { ...operation, value: noBytes }
    : operation

function sent({ operations, sequence, isLast }: Slice): Outcome {
  const places = operations.map(({ sequence, record }) => [sequence, record.index, record.timeMs] as const)
  const result = { places, sequence, isLast }
  if (operations.length === 0) return { result }
  const batch = new Batch()
  batch.beginBatch()
  for (const { operation } of operations) addOperation(batch, operation.space, forFeeds(operation))
  batch.endBatch()
  return { result, bytes: batch.frame.subarray(frameStartBytes, frameStartBytes + batch.payloadBytes) }
}
