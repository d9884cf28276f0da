// Reads a page of an index together with the values to which it refers, in one native call. A value that is long, needs
// the disk or cannot be read is left out. Its own read, when the entry is reached, then waits or reports the error.

import native from '#native'
import { bytesOf } from '../../base/key-text.ts'
import { SlabBuffer } from '../../base/slab-buffer.ts'
import type { AheadPage, AheadRequest, IndexEntry, Stored } from '../../base/source.ts'
import { callNative } from '../../disk/fs.ts'
import { type Slabs, slabValueBytesMax } from './slabs.ts'

interface AheadContext {
  readonly engine: native.Engine
  /** The ids of the spaces of the index entries and of the values. */
  readonly index: number
  readonly space: number
  /** -1: the latest state. */
  readonly sequence: number
  readonly nowMs: number
  readonly slabs: Slabs
}

const entriesMax = 256

// The buffers of the native call. All reads share them, because each page is converted before the next call.
const keys = Buffer.allocUnsafeSlow(16 << 10)
const primaries = Buffer.allocUnsafeSlow(16 << 10)
const values = Buffer.allocUnsafeSlow(64 * slabValueBytesMax)
const sizes = new Uint32Array(2 * entriesMax)
const answers = new Int32Array(entriesMax)

/**
 * Returns undefined if the first entry needs the disk, is very long, or follows many deleted ones. REQUIRES: the writes
 * up to the sequence are applied.
 */
export function readIndexPage(context: AheadContext, request: AheadRequest): AheadPage | undefined {
  const { span } = request
  const result = callNative(() =>
    native.indexPage(
      context.engine,
      context.index,
      context.space,
      request.reverse,
      bytesOf(span.start),
      span.end === undefined ? null : bytesOf(span.end),
      context.sequence,
      context.nowMs,
      Math.min(request.limit, entriesMax),
      keys,
      primaries,
      sizes,
      values,
      slabValueBytesMax,
      answers
    )
  )
  if (result === 0) return undefined
  return { entries: entriesOf(result >> 1, request.asText, context.slabs), isLast: (result & 1) === 1 }
}

// Converts the buffers to entries. The user gets primary keys and values, so each is a string of its own: a substring
// would keep the whole page alive.
function entriesOf(count: number, asText: boolean, slabs: Slabs): IndexEntry[] {
  let keysBytes = 0
  for (let i = 0; i < count; i++) keysBytes += sizes[2 * i] as number
  const allKeys = keys.latin1Slice(0, keysBytes)
  const entries: IndexEntry[] = []
  // The values before `copiedEnd` end at the offset of the slab.
  for (let i = 0, keyAt = 0, primaryAt = 0, valueAt = 0, copiedEnd = -1; i < count; i++) {
    const keyEnd = keyAt + (sizes[2 * i] as number)
    const primaryEnd = primaryAt + (sizes[2 * i + 1] as number)
    const answer = answers[i] as number
    let stored: Stored | undefined
    if (answer >= 0) {
      const valueEnd = valueAt + (answer >> 1)
      if (asText && (answer & 1) === 1) stored = values.latin1Slice(valueAt, valueEnd)
      else {
        if (valueEnd > copiedEnd) copiedEnd = copyValues(i, asText ? i + 1 : count, valueAt, slabs)
        stored = new SlabBuffer(slabs.buffer, slabs.offset - (copiedEnd - valueAt), valueEnd - valueAt)
      }
      valueAt = valueEnd
    }
    entries.push([allKeys.substring(keyAt, keyEnd), primaries.latin1Slice(primaryAt, primaryEnd), stored])
    keyAt = keyEnd
    primaryAt = primaryEnd
  }
  return entries
}

/** Copies the value of the entry `first`, and as many of those before `end` as fit into its slab. Returns where they end. */
function copyValues(first: number, end: number, valueAt: number, slabs: Slabs): number {
  slabs.reserve((answers[first] as number) >> 1)
  const room = slabs.slab.length - slabs.offset
  let bytes = 0
  for (let i = first; i < end; i++) {
    const size = Math.max(0, (answers[i] as number) >> 1)
    if (bytes + size > room) break
    bytes += size
  }
  slabs.offset += values.copy(slabs.slab, slabs.offset, valueAt, valueAt + bytes)
  return valueAt + bytes
}
