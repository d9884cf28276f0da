// A database that consists only of its metadata. The real picker chooses its compactions, and a model carries them out.
//
// Keys are the numbers below `keys`. A table has an even share of the keys of its span, and the keys of different
// tables are independent, as after random overwrites. Outputs end by the rules of native/core/compaction/job_outputs.cc.

import { applyEdit, emptyVersion, overlapOf, valueLevel } from '../../../dist/lib/engine/tree/version.js'

/**
 * @typedef {import('../../../lib/engine/tree/version.ts').TableFile} TableFile
 * @typedef {import('../../../lib/engine/tree/version.ts').VersionEdit} VersionEdit
 * @typedef {import('../../../lib/engine/compaction/picker.ts').Compaction} Compaction
 * @typedef {import('../../../lib/engine/compaction/picker.ts').Picker} Picker
 */

export const [MiB, GiB] = [2 ** 20, 2 ** 30]
export const lastLevel = valueLevel - 1
export const entryBytes = 1024

/** @param {number} number */
const keyOf = (number) => Buffer.from(`\x01user${String(number).padStart(12, '0')}`, 'latin1')
/** @param {Buffer} key */
const numberOf = (key) => Number(key.latin1Slice(5))

export class Model {
  /** @type {import('../../../lib/engine/tree/version.ts').Version} */
  version = emptyVersion
  /** The bytes that were written to each level. */
  written = emptyVersion.levels.map(() => 0)
  /** The most that one compaction has read. */
  readBytesMax = 0
  /** Whether the writes count as steady. */
  isTiered = false
  #number = 0

  /**
   * @param {Picker} picker
   * @param {number} bytes the size of the live data
   */
  constructor(picker, bytes) {
    this.picker = picker
    this.keys = bytes / entryBytes
  }

  /**
   * A table of the keys from `start` to before `end`.
   * @param {number} start
   * @param {number} end
   * @param {number} bytes
   * @param {Partial<TableFile>} [facts]
   * @returns {TableFile}
   */
  table(start, end, bytes, facts) {
    const number = ++this.#number
    const id = new Uint8Array(16)
    new DataView(id.buffer).setUint32(0, number)
    return {
      number,
      id,
      fileBytes: Math.round(bytes),
      keyFirst: keyOf(start),
      keyLast: keyOf(end - 1),
      boundIsRangeEnd: false,
      entries: Math.ceil(bytes / entryBytes),
      tombstones: 0,
      rangeTombstones: 0,
      expiring: 0,
      expiresFirstMs: 0,
      expiresLastMs: 0,
      sequenceFirst: number,
      sequenceLast: number,
      snapshotSequenceLast: 0,
      ...facts
    }
  }

  /**
   * Adds `count` files of about `bytes`. Together they span all keys, and each value file does so alone.
   * @param {number} level
   * @param {number} count
   * @param {number} bytes
   * @param {(at: number, bytes: number) => Partial<TableFile>} [factsOf]
   */
  fill(level, count, bytes, factsOf) {
    const bound = (/** @type {number} */ at) => Math.floor((at * this.keys) / count)
    const add = Array.from({ length: count }, (_, at) => {
      const [start, end] = level === valueLevel ? [0, this.keys] : [bound(at), bound(at + 1)]
      const size = bytes - ((at * 7919) % 4096)
      return { level, table: this.table(start, end, size, factsOf?.(at, size)) }
    })
    this.apply({ add, remove: [] })
  }

  /** @param {VersionEdit} edit */
  apply(edit) {
    this.version = applyEdit(this.version, edit)
  }

  /**
   * The edit of a flush: of all keys at random, or of new keys in ascending order.
   * @param {number} bytes
   * @returns {VersionEdit}
   */
  flush(bytes, isInOrder = false) {
    const start = isInOrder ? this.keys : 0
    if (isInOrder) this.keys += bytes / entryBytes
    this.written[0] += bytes
    return { add: [{ level: 0, table: this.table(start, this.keys, bytes) }], remove: [] }
  }

  /**
   * The edit of a compaction.
   * @param {Compaction} compaction
   * @returns {VersionEdit}
   */
  compact(compaction) {
    const { inputs, outputLevel: level, isMove } = compaction
    const files = inputs.flatMap(({ tables }) => tables)
    const remove = inputs.flatMap((input) => input.tables.map(({ number }) => ({ level: input.level, number })))
    if (isMove) return { add: files.map((table) => ({ level, table })), remove }
    const outputs = level === valueLevel ? [this.#collect(files)] : this.#merge(compaction, files)
    for (const { fileBytes } of outputs) this.written[level] += fileBytes
    this.readBytesMax = Math.max(this.readBytesMax, sumOf(files, 'fileBytes'))
    return { add: outputs.map((table) => ({ level, table })), remove }
  }

  /** Runs the compactions that are due. */
  settle() {
    for (;;) {
      const spaceBytes = Number.POSITIVE_INFINITY
      const limitBytes = this.isTiered ? this.picker.tieredLimit(this.version, spaceBytes) : 0
      const picked = this.picker.pick(
        this.version,
        new Set(),
        { spaceBytes },
        limitBytes > 0 ? { limitBytes } : undefined
      )
      if (picked === undefined) return
      this.apply(this.compact(picked))
    }
  }

  /** @param {TableFile[]} files */
  #collect(files) {
    const valueBytes = sumOf(files, 'valueBytes') - sumOf(files, 'garbageBytes')
    const sequences = { sequenceFirst: files[0].sequenceFirst, sequenceLast: files[files.length - 1].sequenceLast }
    return this.table(0, this.keys, valueBytes, { valueBytes, entries: sumOf(files, 'entries'), ...sequences })
  }

  /**
   * @param {Compaction} compaction
   * @param {TableFile[]} files
   */
  #merge(compaction, files) {
    const bytesMax = this.picker.outputLimitsOf(compaction, this.version, Number.POSITIVE_INFINITY).bytes
    const spans = files.map((file) => ({ start: numberOf(file.keyFirst), end: numberOf(file.keyLast) + 1, file }))
    const bounds = spans.flatMap(({ start, end }) => [start, end])
    const [first, last] = [keyOf(Math.min(...bounds)), keyOf(Math.max(...bounds) - 1)]
    const below = compaction.outputLevel < lastLevel ? this.version.levels[compaction.outputLevel + 1] : []
    const [from, to] = overlapOf(below, first, last)
    const cuts = new Set(
      (compaction.cutAfter ?? below.slice(from, to).map(({ keyLast }) => keyLast)).map((key) => numberOf(key) + 1)
    )
    const cutBytesMin = Math.min(compaction.cutBytesMin ?? bytesMax, bytesMax / 2)
    const points = [...new Set([...bounds, ...cuts])]
      .filter((point) => point <= numberOf(last) + 1)
      .sort((a, b) => a - b)
    const outputs = []
    let [start, bytes] = [points[0], 0]
    const endAt = (/** @type {number} */ end) => {
      if (end > start && bytes > 0) outputs.push(this.table(start, end, bytes))
      start = end
      bytes = 0
    }
    for (let at = 1; at < points.length; at++) {
      let [key, end] = [points[at - 1], points[at]]
      const absent = spans
        .filter((span) => span.start <= key && key < span.end)
        .reduce((share, span) => share * Math.max(0, 1 - span.file.fileBytes / entryBytes / (span.end - span.start)), 1)
      const perKey = (1 - absent) * entryBytes
      while (bytes + (end - key) * perKey > bytesMax) {
        const keys = Math.ceil((bytesMax - bytes) / perKey)
        key = Math.min(end, key + keys)
        bytes += keys * perKey
        endAt(key)
      }
      bytes += (end - key) * perKey
      if (at === points.length - 1 || (cuts.has(end) && bytes >= cutBytesMin)) endAt(end)
    }
    return outputs
  }
}

/**
 * @param {TableFile[]} files
 * @param {'fileBytes' | 'valueBytes' | 'garbageBytes' | 'entries'} field
 */
const sumOf = (files, field) => files.reduce((sum, file) => sum + (file[field] ?? 0), 0)

/**
 * Overwrites random keys, and returns the bytes that flushes and compactions write to each level for each flushed byte.
 * The same amount of writes comes before, to fill the upper levels.
 * @param {Model} model
 * @param {number} memtableBytes
 * @param {number} bytes
 */
export function writeFactorsOf(model, memtableBytes, bytes) {
  for (let round = 0; round < 2; round++) {
    model.written.fill(0)
    model.readBytesMax = 0
    while (model.written[0] < bytes) {
      model.apply(model.flush(memtableBytes))
      model.settle()
    }
  }
  return model.written.map((written) => written / model.written[0])
}
