// Shapes the compactions of a cache, so that each copies only a small part of its tables. A merge ends an output at a
// table boundary of the next level once that output has half of `outputBytesMax`.

import native from '#native'
import type { Compaction } from '../engine/compaction/picker.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { bytesOf, type TableFile, type Version } from '../engine/tree/version.ts'

/** With this multiple of its expected size as the limit, an output ends at the intended boundary. */
const headroom = 1.6
const splitOutputsMax = 16
const splitBytesMin = 16 << 10

const plainBytesOf = (tables: readonly TableFile[]): number =>
  tables.reduce((sum, table) => sum + (table.plainBytes ?? table.fileBytes), 0)

/** If the compaction splits level 0, each output should overlap one whole table below it. */
export function aligned(picked: Compaction, { levels }: Version): Compaction {
  const below = levels[picked.outputLevel + 1] ?? []
  if (picked.outputBytesMax === undefined || picked.inputs[0]?.level !== 0 || below.length === 0) return picked
  const share = below.reduce((most, { fileBytes }) => Math.max(most, fileBytes), 0) / bytesOf(below)
  const bytes = Math.ceil(headroom * share * plainBytesOf(picked.inputs[0].tables))
  return { ...picked, outputBytesMax: Math.max(picked.outputBytesMax, bytes) }
}

/**
 * With ascending keys, one table has the tombstones of the oldest keys and the first new ones, and so spans all others.
 * If a merge of one table would read more than `bytesMax` below it, this returns a compaction that cuts it in two.
 */
export function halved({ inputs, reason }: Compaction, tree: LsmTree, bytesMax: number): Compaction | undefined {
  const [upper, lower] = inputs
  if (upper === undefined || upper.level === 0 || lower === undefined || lower.tables.length < 2) return undefined
  const table = upper.tables[0] as TableFile
  if (bytesOf(lower.tables) <= bytesMax || table.fileBytes < splitBytesMin) return undefined
  const { keyLast } = lower.tables[(lower.tables.length - 1) >>> 1] as TableFile
  const firstBytes = native.tableOffset(tree.table(table.number).handle, keyLast)
  const outputBytesMax = Math.ceil(Math.max(headroom * firstBytes, plainBytesOf([table]) / splitOutputsMax))
  return { reason, inputs: [upper], outputLevel: upper.level, isMove: false, outputBytesMax, cutAfter: [keyLast] }
}
