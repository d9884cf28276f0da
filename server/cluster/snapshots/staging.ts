// Staging: the directory `incoming/`, in which the tables of a snapshot are collected until it is installed. A file is
// named after the id of its table and outlasts an interrupted transfer, so that the next one continues where it ended.
// No such file is trusted: each transfer syncs and verifies all tables, also those that it has not written.
import { join } from 'node:path'
import type { IncomingSnapshot, Member, TableFile, Version } from '../../../lib/internal/member.ts'
import { badBytes } from '../transport/fault.ts'
import { realFiles, type StagingFiles } from './files.ts'
import { arrivingTables, type Chunks } from './stream.ts'

/** The sizes of the tables of a snapshot by their names, in the order of its version. */
export type Offer = ReadonlyMap<string, number>

/** The folder of spool.ts among the tables. */
export const spoolName = 'log'

/** Each write is synced. A larger one would delay the syncs of the log on the same disk. */
const writeBytesMax = 2 << 20

/** This many tables suffice to find the member that has most of them. */
const holdingsMax = 1_024

export const stagedFileName = ({ id }: TableFile): string => `${Buffer.from(id).toString('hex')}.sst`

export const stagingPath = (directory: string): string => join(directory, 'incoming')

export const offerOf = ({ levels }: Version): Offer =>
  new Map(levels.flat().map((table) => [stagedFileName(table), table.fileBytes]))

export class Staging {
  readonly #member: Member
  readonly #path: string
  readonly #files: StagingFiles
  /** False once a table has failed its verification, because it may have been one of this member. */
  #reusesTables = true

  constructor(member: Member, directory: string, files = realFiles) {
    this.#files = files
    this.#member = member
    this.#path = stagingPath(directory)
  }

  get #trustsOwnTables(): boolean {
    return this.#reusesTables && this.#member.damage === undefined && !this.#member.isUnreadable
  }

  /** The largest tables that a snapshot could leave out, each with the bytes that are here. */
  async holdings(): Promise<{ readonly tables: [string, number][]; readonly stagedBytes: number }> {
    const held = new Map(this.#trustsOwnTables ? offerOf(this.#member.version) : [])
    let stagedBytes = 0
    for (const name of await this.#tableNames().catch(() => [])) {
      const bytes = await this.#member.sizeOf(join(this.#path, name)).catch(() => 0)
      held.set(name, bytes)
      stagedBytes += bytes
    }
    return { tables: [...held].sort((a, b) => b[1] - a[1]).slice(0, holdingsMax), stagedBytes }
  }

  /** Removes the files that this snapshot does not need, and returns how many bytes of each table are here. */
  async prepare(offer: Offer): Promise<number[]> {
    await this.#files.makeDirectory(this.#path)
    if (this.#trustsOwnTables) await this.#linkTables(offer)
    const held = new Map<string, number>()
    for (const name of await this.#tableNames()) {
      const path = join(this.#path, name)
      const [size, links] = await Promise.all([this.#member.sizeOf(path), this.#files.linksOf(path)])
      const fileBytes = offer.get(name) ?? -1
      // A file with another link is a table of the database, to which nothing may be appended.
      if (size === fileBytes || (size < fileBytes && links === 1)) held.set(name, size)
      else await this.#files.remove(path)
    }
    return [...offer.keys()].map((name) => held.get(name) ?? 0)
  }

  async #tableNames(): Promise<string[]> {
    return (await this.#files.list(this.#path)).filter((name) => name !== spoolName)
  }

  // Tables that came with an earlier snapshot need not be sent again. Without hard links they are.
  async #linkTables(offer: Offer): Promise<void> {
    const { version, unpin } = this.#member.pin()
    for (const table of version.levels.flat()) {
      const name = stagedFileName(table)
      if (offer.has(name))
        await this.#files.link(this.#member.pathOf(table), join(this.#path, name)).catch(() => undefined)
    }
    unpin()
  }

  /**
   * Completes the tables from these offsets on. Rejects if the bytes are truncated, too long or damaged. With `onStored`,
   * the tables arrive in any order (stream.ts), and it learns the name of each one that is verified and on disk.
   */
  async receive(
    version: Version,
    offsets: readonly number[],
    bytes: Chunks,
    onStored: (name: string) => void
  ): Promise<IncomingSnapshot> {
    const pathOf = (table: TableFile): string => join(this.#path, stagedFileName(table))
    const tables = version.levels.flatMap((files, level) =>
      files.map((table) => ({ level, table, path: pathOf(table) }))
    )
    for await (const [table, offset] of arrivingTables(version, offsets, bytes)) {
      await this.#complete(pathOf(table), offset, table.fileBytes, bytes)
      await this.#verify(pathOf(table), table)
      await this.#member.syncDirectory(this.#path)
      onStored(stagedFileName(table))
    }
    if (!(await bytes.isAtEnd())) throw badBytes('a snapshot is longer than announced')
    // The tables of earlier attempts come last. Otherwise each attempt would read them all before it takes a new byte.
    for (const [at, { path, table }] of tables.entries()) {
      if (offsets[at] !== table.fileBytes) continue
      await this.#complete(path, table.fileBytes, table.fileBytes, bytes)
      await this.#verify(path, table)
    }
    await this.#member.syncDirectory(this.#path)
    // The first tables were verified long ago. One that cannot be opened would fail the installation, which stops the
    // member. A damaged block or index is repaired later, like that of any table.
    for (const { path, table } of tables) await this.#removeUnless(this.#member.checkTableOpens(path, table), path)
    this.#reusesTables = true
    return { flushed: version.flushed, tables, dataFormat: version.dataFormat, lineage: version.lineage }
  }

  async #complete(path: string, offset: number, fileBytes: number, bytes: Chunks): Promise<void> {
    let exists = await this.#files.exists(path)
    if ((exists ? await this.#member.sizeOf(path) : 0) !== offset)
      throw badBytes('a snapshot does not continue the received tables')
    const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(writeBytesMax, fileBytes - offset)))
    let at = offset
    do {
      const wanted = Math.min(buffer.length, fileBytes - at)
      let filled = 0
      try {
        while (filled < wanted) {
          const some = await bytes.some(wanted - filled)
          buffer.set(some, filled)
          filled += some.length
        }
      } finally {
        // What has arrived is also kept if the transfer breaks off.
        await this.#append(path, exists, buffer.subarray(0, filled))
      }
      exists = true
      at += filled
    } while (at < fileBytes)
  }

  async #append(path: string, exists: boolean, bytes: Uint8Array): Promise<void> {
    try {
      await this.#member.appendTo(path, exists, bytes)
    } catch (error) {
      // After an error of the disk, the page cache may hold bytes that no later sync writes.
      await this.#files.remove(path)
      throw error
    }
  }

  #verify(path: string, table: TableFile): Promise<void> {
    return this.#removeUnless(this.#member.verifyTable(path, table, { isUrgent: true }), path)
  }

  async #removeUnless(verified: Promise<void>, path: string): Promise<void> {
    try {
      await verified
    } catch (error) {
      this.#reusesTables = false
      await this.#files.remove(path)
      throw error
    }
  }

  clear(): Promise<void> {
    return this.#files.remove(this.#path)
  }
}
