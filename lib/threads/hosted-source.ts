// HostedSource: reads the owner's log for the change feeds of attached threads.

import { noBytes } from '../base/empty.ts'
import { Batch } from '../bytes/batch.ts'
import type { LoggedOperation } from '../bytes/batch-reader.ts'
import { frameStartBytes } from '../bytes/frame.ts'
import type { History } from '../changes/history.ts'
import { LocalSource, type LogReader, type Slice } from '../changes/source.ts'
import { systemSpace } from '../write/space-records.ts'
import { addOperation } from './hosted-calls.ts'
import type { Answer, SourceCall } from './messages.ts'

type Outcome = Pick<Answer, 'result'> & { readonly bytes?: Uint8Array }

export class HostedSource {
  readonly #source: LocalSource
  /** By the port of the thread, and the id that the thread has given to the reader. */
  readonly #readers = new Map<number, Map<number, LogReader>>()

  constructor(history: History) {
    this.#source = new LocalSource(history)
  }

  async run(thread: number, call: SourceCall): Promise<Outcome> {
    const source = this.#source
    source.checkOpen()
    const readers = this.#readers.get(thread) ?? new Map<number, LogReader>()
    this.#readers.set(thread, readers)
    const { lineage } = source
    if (call.type === 'greet') return { result: { lineage, start: source.start } }
    if (call.type === 'next') return sent(await (readers.get(call.reader) as LogReader).next(call.keptIndex))
    if (call.type === 'sync') await source.sync(call.index)
    else if (call.type === 'wait') await source.wait(call.sequence)
    else if (call.type === 'open') {
      readers.set(call.reader, source.open(call.since === 'start' ? 'start' : { sequence: call.since, lineage }))
    } else {
      readers.get(call.reader)?.close()
      readers.delete(call.reader)
    }
    return {}
  }

  /** Closes the readers of a thread that has detached. */
  forget(thread: number): void {
    for (const reader of this.#readers.get(thread)?.values() ?? []) reader.close()
    this.#readers.delete(thread)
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
