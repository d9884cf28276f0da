// The bytes of a snapshot: a version of a member's database, followed by the files of its tables.
//
//   snapshot := 0 uint32 · length uint32 LE · preamble as JSON · length uint32 LE · version · tables
//
// The version is encoded as in a manifest. The tables that the receiver lacks follow, each from the offset that the
// preamble gives. Each begins with its position in the version as uint32 LE, so the sender chooses their order. The
// tables are plain, also between encrypted members.

import { fieldsOf } from '../../../lib/internal/base.ts'
import {
  decodeVersion,
  encodeVersion,
  type Member,
  type TableFile,
  type Version
} from '../../../lib/internal/member.ts'
import { countOf } from '../../base/peers/calls.ts'
import type { NodeId } from '../raft/types.ts'
import { badBytes } from '../transport/fault.ts'

export interface Preamble {
  /** The leader on whose behalf the snapshot is sent. */
  readonly leader: NodeId
  /** For each table, the number of bytes that the receiver already has. */
  readonly offsets: readonly number[]
}

const chunkBytes = 256 << 10
const lengthBytes = 4
/** Enough for a million tables; a longer version is invalid. */
const versionBytesMax = 512 << 20

export const missingTables = ({ levels }: Version, offsets: readonly number[]): TableFile[] =>
  levels.flat().filter(({ fileBytes }, at) => offsets[at] !== fileBytes)

const positionsIn = ({ levels }: Version): Map<TableFile, number> =>
  new Map(levels.flat().map((table, at) => [table, at]))

/** `tables` gives the order of the missing tables. Each must stay pinned until its bytes are read. */
export async function* snapshotBytes(
  member: Member,
  version: Version,
  preamble: Preamble,
  tables: Iterable<TableFile> | AsyncIterable<TableFile> = missingTables(version, preamble.offsets)
): AsyncGenerator<Uint8Array, void> {
  yield uint32(0)
  // Without `hasAnyOrder`, a receiver of 0.8.0 does not expect the positions.
  yield* withLength(Buffer.from(JSON.stringify({ ...preamble, hasAnyOrder: true })))
  yield* withLength(await encodeVersion(version))
  const positions = positionsIn(version)
  let left = missingTables(version, preamble.offsets).length
  for await (const table of tables) {
    const at = positions.get(table) as number
    yield uint32(at)
    yield* tableBytes(member, table, preamble.offsets[at] ?? 0)
    left--
  }
  if (left > 0) throw new Error('The snapshot lacks a table.')
}

/** Yields the missing tables as they arrive, each with its offset. The caller reads their bytes. */
export async function* arrivingTables(
  version: Version,
  offsets: readonly number[],
  bytes: Chunks
): AsyncGenerator<[TableFile, number], void> {
  const positions = positionsIn(version)
  const left = new Map(missingTables(version, offsets).map((table) => [positions.get(table) as number, table]))
  while (left.size > 0) {
    const at = (await bytes.take(lengthBytes)).readUInt32LE()
    const table = left.get(at)
    if (table === undefined) throw badBytes('a snapshot has an unexpected table')
    left.delete(at)
    yield [table, offsets[at] ?? 0]
  }
}

// The receiver would refuse a damaged table. The error of the verification makes this member replace its own tables.
// It comes before the last chunk, when the table is in the page cache. Before the first one it would read the disk at
// full speed, whatever the rate of the transfer, and delay the syncs of the log.
async function* tableBytes(member: Member, table: TableFile, offset: number): AsyncGenerator<Uint8Array, void> {
  const path = member.pathOf(table)
  const verify = (): Promise<void> => member.verifyTable(path, table, { isUrgent: true })
  for (let at = offset; at < table.fileBytes; at += chunkBytes) {
    if (at + chunkBytes >= table.fileBytes) await verify()
    yield await member.readPart(path, at, chunkBytes).catch(async (error: unknown) => {
      await verify()
      throw error
    })
  }
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(lengthBytes)
  bytes.writeUInt32LE(value)
  return bytes
}

function* withLength(bytes: Buffer): Generator<Uint8Array, void> {
  yield uint32(bytes.length)
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes)
}

/** Reads everything before the tables. */
export async function readHead(bytes: Chunks): Promise<{ readonly version: Version; readonly preamble: Preamble }> {
  if ((await readPart(bytes)).length > 0) throw badBytes('a snapshot has no preamble')
  const { leader, offsets } = fieldsOf(JSON.parse((await readPart(bytes)).toString()))
  const preamble = { leader: countOf(leader), offsets: offsetsOf(offsets) }
  return { preamble, version: await decodeVersion(await readPart(bytes)) }
}

export function offsetsOf(value: unknown): number[] {
  if (!Array.isArray(value)) throw badBytes('a snapshot has no offsets')
  return value.map(countOf)
}

async function readPart(bytes: Chunks): Promise<Buffer> {
  const length = (await bytes.take(lengthBytes)).readUInt32LE()
  if (length > versionBytesMax) throw badBytes('a snapshot has an impossible length')
  return bytes.take(length)
}

/** Reads any number of bytes at a time from the received chunks. */
export class Chunks {
  readonly #chunks: AsyncIterator<Uint8Array>
  #held: Uint8Array = new Uint8Array(0)

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** Returns at least one of the next bytes, and at most `bytesMax`. */
  async some(bytesMax: number): Promise<Uint8Array> {
    if (!(await this.#fill())) throw badBytes('a snapshot is cut short')
    const some = this.#held.subarray(0, bytesMax)
    this.#held = this.#held.subarray(some.length)
    return some
  }

  async take(bytes: number): Promise<Buffer> {
    const parts: Uint8Array[] = []
    for (let left = bytes; left > 0;) {
      const some = await this.some(left)
      parts.push(some)
      left -= some.length
    }
    return Buffer.concat(parts)
  }

  async isAtEnd(): Promise<boolean> {
    return !(await this.#fill())
  }

  /** Returns false at the end of the data. */
  async #fill(): Promise<boolean> {
    while (this.#held.length === 0) {
      const next = await this.#chunks.next()
      if (next.done === true) return false
      this.#held = next.value
    }
    return true
  }
}
