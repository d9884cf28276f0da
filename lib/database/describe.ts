// Describes the state of a database as text, for `db.describe()` and `varve inspect`.

import native from '#native'
import { firstFormat } from '../base/features.ts'
import { splitKey } from '../bytes/codec.ts'
import { tableName } from '../disk/files.ts'
import type { LsmTree } from '../engine/tree/lsm-tree.ts'
import { bytesOf, type TableFile, type Version, valueLevel } from '../engine/tree/version.ts'

/** The key as text. Keys outside the default space are preceded by the id of their space. */
export function keyText(stored: Buffer): string {
  const { space, key } = splitKey(stored)
  const text = JSON.stringify(Buffer.from(key).toString('utf8'))
  return space === 1 ? text : `${space}:${text}`
}

const tableLine = (table: TableFile): string =>
  `  ${tableName(table.number)}  ${table.fileBytes} bytes  ${table.entries} entries  ${table.tombstones + table.rangeTombstones} tombstones  ` +
  `sequences ${table.sequenceFirst}..${table.sequenceLast}  ${keyText(table.keyFirst)}..${keyText(table.keyLast)}` +
  (table.compressedBlocks === undefined ? '' : `  ${table.compressedBlocks} compressed blocks`) +
  (table.referredBytes === undefined ? '' : `  refers to ${table.referredBytes} bytes`) +
  (table.garbageBytes === undefined ? '' : `  ${table.garbageBytes} bytes of garbage`) +
  (table.heads === undefined ? '' : `  ${table.heads} heads of collections`)

export function describeVersion(version: Version): string[] {
  const lines: string[] = []
  version.levels.forEach((tables, level) => {
    if (tables.length === 0) return
    const heading = level === valueLevel ? `values: ${tables.length} files` : `level ${level}: ${tables.length} tables`
    lines.push(`${heading}, ${bytesOf(tables)} bytes`)
    for (const table of tables) lines.push(tableLine(table))
  })
  const { index, term, sequence } = version.flushed
  lines.push(`flushed: index ${index}, term ${term}, sequence ${sequence}`)
  const { dataFormat = firstFormat, member } = version
  lines.push(`format: ${dataFormat}`)
  if (member !== undefined)
    lines.push(`member: ${member.memberId} of cluster ${member.clusterId}, since index ${member.sinceIndex}`)
  return lines
}

/** The most spaces that are described by name. */
const namedMax = 100

interface NamedSpaces {
  readonly count: number
  some(max: number): readonly { readonly id: number; readonly name: string }[]
}

// A line with the names of the spaces and their ids. Other lines show only the id before a key.
function describeSpaces(spaces: NamedSpaces): string[] {
  if (spaces.count === 0) return []
  const named = spaces.some(namedMax).map(({ id, name }) => `${id} ${JSON.stringify(name)}`)
  const more = spaces.count > namedMax ? ', …' : ''
  return [`spaces: ${spaces.count}: ${named.join(', ')}${more}`]
}

export function describeTree(tree: LsmTree, log: native.LogState, spaces: NamedSpaces): string {
  const stats = native.memtableStats(tree.memtable)
  const lines = [
    `log: index ${log.index}, term ${log.term}, sequence ${log.sequence}, synced index ${log.syncedIndex}`,
    `memtable: ${stats.entries} entries, ${stats.tombstones} tombstones, ${stats.bytes} bytes; ${tree.frozen.length} frozen`,
    ...describeSpaces(spaces),
    ...describeVersion(tree.version)
  ]
  return `${lines.join('\n')}\n`
}
