// Copies the tables of a member to another host, as the server does with the bytes of a snapshot
// (server/cluster/snapshots/), between disks in memory.
import native from '#native'
import type { IncomingSnapshot, IncomingTable, Member, TableFile, Version } from '../../../lib/internal/member.ts'
import { Disk } from '../../../lib/internal/tools.ts'
import type { Host } from './host.ts'

interface ShippedTable {
  readonly level: number
  readonly table: TableFile
  /** Returns the content of the table. Throws if the sender has ended. */
  readonly bytes: () => Buffer
}

export interface ShippedVersion {
  readonly version: Version
  readonly tables: readonly ShippedTable[]
}

const incoming = '/data/incoming'

/** Describes a pinned version for the receiver. It can be read while the sender lives. */
export function shippedOf(host: Host, member: Member, version: Version, isAlive: () => boolean): ShippedVersion {
  const tables = version.levels.flatMap((files, level) =>
    files.map((table) => ({
      level,
      table,
      bytes: () => {
        if (!isAlive()) throw new Error('Its sender is gone.')
        return native.memoryDump(host.fs, member.pathOf(table))
      }
    }))
  )
  return { version, tables }
}

/** Writes the tables to disk and verifies them. Tables of an earlier, unfinished snapshot are removed first. */
export async function receiveTables(member: Member, host: Host, shipped: ShippedVersion): Promise<IncomingSnapshot> {
  const { executor, fs } = host.environment()
  const disk = new Disk(fs, executor)
  try {
    await disk.makeDirectory(incoming).catch(() => undefined)
    for (const name of await disk.list(incoming)) await disk.unlink(`${incoming}/${name}`)
    const tables: IncomingTable[] = []
    for (const { level, table, bytes } of shipped.tables) {
      const path = `${incoming}/${tables.length}.sst`
      await disk.writeFile(path, bytes())
      await member.verifyTable(path, table)
      tables.push({ level, table, path })
    }
    await disk.syncDirectory(incoming)
    return { flushed: shipped.version.flushed, tables, dataFormat: shipped.version.dataFormat }
  } finally {
    native.release(executor)
  }
}
