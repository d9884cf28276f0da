// Gains: decides whether a merge or a flush that only reclaims space frees enough for the bytes that it writes.
//
// The picker proposes merges by the counts of tables, which do not tell how many bytes a tombstone or a newer version
// hides. So the inputs are sampled. That also finds the garbage of earlier runs, and needs nothing in the manifest.

import native from '#native'
import { VarveError } from '../../base/errors.ts'
import { outcome } from '../../disk/jobs.ts'
import { limits } from '../../options/options.ts'
import { writtenPerFreedMax } from '../tree/garbage.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import { totalsOf } from '../tree/totals.ts'
import {
  bytesOf,
  expiryParts,
  fileBytesOf,
  keyLevelsOf,
  type TableFile,
  type Version,
  valueLevel,
  valueSizesOf
} from '../tree/version.ts'
import { overlapping, tablesOf } from './merges.ts'
import type { Compaction } from './picker.ts'
import { expiredBytesOf, hasUnknownExpired } from './reclaim.ts'

interface GainsContext {
  readonly engine: native.Engine
  readonly tree: LsmTree
  readonly memtableBytes: number
}

interface Estimate {
  readonly written: number
  readonly freed: number
  /** What each of the tables loses. */
  readonly tableBytes: readonly number[]
}

/** A merge of so few bytes costs the disk no more than its syncs do. */
const negligibleBytes = 16 << 10
/** The least that a range tombstone takes in its table. */
const rangeTombstoneBytes = 16
/** This share of the sampled bytes has enough samples to tell whether most of it is garbage. */
const stretchShare = 1 / 32
/** A memtable is sampled again when it has grown by this factor. */
const growthMin = 17 / 16

const isProportionate = (written: number, freed: number): boolean => written <= writtenPerFreedMax * freed

/** The tables below `level` that overlap the span of `tables`. */
const tablesBelow = (version: Version, level: number, tables: readonly TableFile[]): TableFile[] =>
  keyLevelsOf(version)
    .slice(level + 1)
    .flatMap((below) => overlapping(below, tables))

/** The garbage in those stretches of neighbours that are mostly garbage. */
function denseGarbageOf(tables: readonly TableFile[], tableBytes: readonly number[], stretchBytes: number): number {
  let dense = 0
  let stretch = { bytes: 0, garbage: 0 }
  for (const [at, { fileBytes }] of tables.entries()) {
    stretch.bytes += fileBytes
    stretch.garbage += tableBytes[at] ?? 0
    if (stretch.bytes < stretchBytes) continue
    if (2 * stretch.garbage > stretch.bytes) dense += stretch.garbage
    stretch = { bytes: 0, garbage: 0 }
  }
  return dense
}

/** The stored size of large values, as a share of their size without compression. */
function storedShareOf(version: Version): number {
  const { bytes, garbageBytes } = valueSizesOf(version)
  const referred = keyLevelsOf(version).reduce((sum, tables) => sum + totalsOf(tables).referredBytes, 0)
  return Math.min(1, Math.max(0, bytes - garbageBytes) / Math.max(1, referred))
}

export class Gains {
  /** After so many samples that end in a refusal, merges are refused without one. */
  refusalsLeft: number = Number.POSITIVE_INFINITY
  readonly #context: GainsContext
  /** For the first table of each refused merge, all that the refusal depends on. */
  readonly #refusals = new WeakMap<TableFile, string>()
  #expiries: { readonly memtable: native.Memtable; readonly bytes: number; readonly partsMs: number[] } | undefined

  constructor(context: GainsContext) {
    this.#context = context
  }

  /** Whether a compaction of the current version frees enough. A value GC is chosen by its exact gain. */
  async pays({ inputs, isMove, outputLevel }: Compaction, timeMs: number): Promise<boolean> {
    const tables = tablesOf(inputs)
    const [first] = tables
    if (first === undefined || isMove || outputLevel === valueLevel || bytesOf(tables) <= negligibleBytes) return true
    const expired = expiredBytesOf(tables, timeMs)
    if (isProportionate(bytesOf(tables), expired)) return true
    if (inputs.length === 1 && tables.some((table) => hasUnknownExpired(table, timeMs))) return true
    const below = tablesBelow(this.#context.tree.version, outputLevel, tables)
    const ended = tables.filter(({ expiresLastMs }) => expiresLastMs <= timeMs).length
    const state = [outputLevel, expired, ended, ...[...tables, ...below].map(({ number }) => number)].join()
    if (this.#refusals.get(first) === state || this.refusalsLeft <= 0) return false
    try {
      const own = await this.#estimate(tables, timeMs, below.length > 0)
      if (isProportionate(own.written, own.freed)) return true
      const descends = below.length > 0 && inputs[0]?.level !== outputLevel
      if (descends && (await this.#paysBelow(own, tables, below, timeMs))) return true
    } catch (error) {
      // A merge sets a damaged input aside, and does not read the other files.
      if (error instanceof VarveError && error.code === 'VARVE_CORRUPTION') return true
      throw error
    }
    this.#refusals.set(first, state)
    this.refusalsLeft--
    return false
  }

  // A merge may only bring entries closer to those that they hide. Later merges then rewrite all tables below, or only
  // those that are mostly garbage.
  async #paysBelow(own: Estimate, tables: TableFile[], below: TableFile[], timeMs: number): Promise<boolean> {
    const all = [...below, ...tables]
    // In a large database the sample can miss a deleted range that is far larger than this merge.
    const isBelowResolution = 2 * own.written <= bytesOf(all) * stretchShare
    if (isBelowResolution && tables.some(({ rangeTombstones }) => rangeTombstones > 0)) return true
    const { written, freed, tableBytes } = await this.#estimate(all, timeMs, false)
    const dense = denseGarbageOf(below, tableBytes, bytesOf(all) * stretchShare)
    return isProportionate(own.written + written, freed) || isProportionate(own.written + dense, own.freed + dense)
  }

  async #estimate(tables: readonly TableFile[], timeMs: number, keepsTombstones: boolean): Promise<Estimate> {
    const { engine, tree } = this.#context
    const request = { tables: tables.map(({ number }) => number), expiredMs: Math.floor(timeMs), keepsTombstones }
    const { tableBytes, referredBytes, valueBytes } = await outcome(native.sampleMerge(engine, request))
    const ranges = keepsTombstones ? 0 : tables.reduce((sum, table) => sum + table.rangeTombstones, 0)
    const dropped = tableBytes.reduce((sum, bytes) => sum + bytes, ranges * rangeTombstoneBytes)
    const values = Math.max(referredBytes * storedShareOf(tree.version), valueBytes)
    return { written: bytesOf(tables) - dropped, freed: dropped + values, tableBytes }
  }

  /**
   * The time from which the expired entries of the memtable pay for its flush; Infinity if never. The cost includes the
   * new table's share of the next merge of level 0.
   */
  async flushPaysFromMs(): Promise<number> {
    const { engine, tree, memtableBytes } = this.#context
    const { memtable } = tree
    const { usedBytes: bytes } = native.memtableStats(memtable)
    const baseBytes = Math.min(fileBytesOf(keyLevelsOf(tree.version)), limits.baseMemtables * memtableBytes)
    const freedMin = (bytes + baseBytes / limits.level0Trigger) / writtenPerFreedMax
    if (freedMin > bytes) return Number.POSITIVE_INFINITY
    if (this.#expiries?.memtable !== memtable || bytes >= growthMin * this.#expiries.bytes)
      this.#expiries = { memtable, bytes, partsMs: await outcome(native.sampleExpiries(engine, memtable)) }
    return this.#expiries.partsMs[Math.round((expiryParts * freedMin) / bytes) - 1] ?? Number.POSITIVE_INFINITY
  }
}
