// Compares stored vectors with that of a query: one on this thread, or the next part of a range on a read thread. Nothing
// stays open between two parts, so a query may end at any time.

import native from '#native'
import { keyAfter } from '../../base/key-ranges.ts'
import type { Neighbourhood, Neighbours, Range } from '../../base/source.ts'
import { attempt } from '../../disk/fs.ts'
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

/** The scans of one database. They take turns, and leave one read thread to other reads if there are several. */
export class NeighbourScans {
  readonly #waiting: (() => void)[] = []
  #freeThreads: number

  constructor(readThreads: number) {
    this.#freeThreads = Math.max(1, readThreads - 1)
  }

  async next(scan: NeighbourScan, around: Neighbourhood): Promise<Neighbours> {
    if (this.#freeThreads > 0) this.#freeThreads--
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await readPart(scan, around)
    } finally {
      const wake = this.#waiting.shift()
      if (wake === undefined) this.#freeThreads++
      else wake()
    }
  }
}

async function readPart(
  { engine, snapshot, nowMs, space, range }: NeighbourScan,
  { metric, vector, distanceMax }: Neighbourhood
): Promise<Neighbours> {
  const sequence = snapshot.check()
  const scan = attempt(() =>
    native.openScan(snapshot.engine ?? engine, space, 0, range.gte ?? null, range.lt ?? null, sequence, nowMs)
  )
  try {
    const job = attempt(() => native.scanNearestJob(scan, metricNumbers[metric], vector, distanceMax))
    const { distances, spans, keys, entries, lastKey } = await outcome(job)
    return {
      count: spans.length / 2,
      bytes: distances.length + spans.byteLength + keys.length,
      distanceAt: (i) => distances.readFloatLE(4 * i),
      keyAt: (i) => keys.toString('latin1', spans[2 * i], spans[2 * i + 1]),
      compared: entries,
      rest: lastKey && { ...range, gte: keyAfter(lastKey) }
    }
  } finally {
    native.release(scan)
  }
}
