// Compares stored vectors with that of a query: one on this thread, or the next part of a range on a read thread. Nothing
// stays open between two parts, so a query may end at any time.

import native from '#native'
import { keyAfter } from '../../base/key-ranges.ts'
import type { Neighbourhood, Neighbours, Range } from '../../base/source.ts'
import { callNative } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import type { Snapshot } from './snapshot.ts'

export interface NeighbourScan {
  readonly engine: native.Engine
  readonly snapshot: Snapshot
  readonly nowMs: number
  readonly space: number
  readonly range: Range
}

const metricNumbers = { cosine: 0, l2: 1, ip: 2 } as const

/** It has the same bits as in a scan. NaN if `stored` is no vector of that length. */
export const distanceOf = (metric: Neighbourhood['metric'], vector: Uint8Array, stored: Uint8Array): number =>
  native.vectorDistance(metricNumbers[metric], vector, stored)

/**
 * The scans of one database. They queue here and not at the read threads, so another read waits for at most one part.
 * A part that needs the disk takes long, so while any read misses the block cache, they leave one of several threads free.
 */
export class NeighbourScans {
  readonly #waiting: (() => void)[] = []
  readonly #readThreads: number
  #running = 0
  #runningMax = 1
  /** By read threads, up to the end of the last part. */
  #blocksRead = 0

  constructor(readThreads: number) {
    this.#readThreads = readThreads
  }

  async next(scan: NeighbourScan, around: Neighbourhood): Promise<Neighbours> {
    if (this.#running < this.#runningMax) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      const part = await readPart(scan, around)
      const before = this.#blocksRead
      this.#blocksRead = blocksReadBy(scan)
      this.#runningMax = this.#blocksRead === before ? this.#readThreads : Math.max(1, this.#readThreads - 1)
      return part
    } finally {
      this.#running--
      this.#admit()
    }
  }

  #admit(): void {
    for (; this.#running < this.#runningMax && this.#waiting.length > 0; this.#running++) this.#waiting.shift()?.()
  }
}

function blocksReadBy({ engine, snapshot }: NeighbourScan): number {
  snapshot.check()
  const { blocksFromDisk, blocksKnownCached } = callNative(() => native.engineStats(engine))
  return blocksFromDisk + blocksKnownCached
}

async function readPart(
  { engine, snapshot, nowMs, space, range }: NeighbourScan,
  { metric, vector, distanceMax }: Neighbourhood
): Promise<Neighbours> {
  const sequence = snapshot.check()
  const scan = callNative(() =>
    native.openScan(snapshot.engine ?? engine, space, 0, range.gte ?? null, range.lt ?? null, sequence, nowMs)
  )
  try {
    const job = callNative(() => native.scanNearestJob(scan, metricNumbers[metric], vector, distanceMax))
    const { distances, spans, keys, entries, lastKey } = await outcome(job)
    return {
      count: spans.length / 2,
      distanceAt: (i) => distances.readFloatLE(4 * i),
      keyAt: (i) => keys.toString('latin1', spans[2 * i], spans[2 * i + 1]),
      compared: entries,
      rest: lastKey && { ...range, gte: keyAfter(lastKey) }
    }
  } finally {
    native.release(scan)
  }
}
