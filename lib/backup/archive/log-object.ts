// Chunk: one object of an archive's log. An archive is a vault of base backups (copies/repository/repository.ts) with a log:
//
//   log/000000000042            a chunk; the numbers are consecutive from 1
//   backups/000040.catalogue    the base backup that chunk 40 has announced
//   tables/<identity>.sst       the tables of all base backups
//
// A chunk is a checked line (disk/checked-line.ts) with `"format":1` and the fields of ChunkHeader as JSON. In a chunk of
// the kind 'records', packed records follow (native/core/archive/packed_records.h).
//
// 1. A chunk is only created if its name is free, and never changes. So only one writer can continue a chunk.
// 2. Each header has the checksum of the header before it, and that of its own records.
// 3. Each header has all that a writer needs to continue, because earlier chunks may be pruned.
// 4. A base backup has at least the writes up to the chunk that announced it. Its catalogue is written only when the
//    log has reached its position, so no other history can continue the log below a base.

import native from '#native'
import { assert } from '../../base/assert.ts'
import { VarveError } from '../../base/errors.ts'
import { checkedLine, contentOf } from '../../disk/checked-line.ts'
import type { Lineage } from '../../engine/tree/version.ts'

/**
 * - 'start': a database begins a series at `last`.
 * - 'records': the entries after the previous chunk, up to `last`.
 * - 'base': announces a base backup, which may never be completed.
 * - 'gap': the entries up to `last` were lost before their upload.
 * - 'seal': ends the series. Only a 'start' may follow.
 */
const kinds = ['start', 'records', 'base', 'gap', 'seal'] as const

export type Position = Readonly<native.LogPosition>

export interface ChunkHeader {
  readonly number: number
  /** The CRC-32C of the previous header's JSON; 0 in the first chunk. */
  readonly previous: number
  readonly kind: (typeof kinds)[number]
  readonly createdMs: number
  readonly series: number
  /** From the file IDENTITY of the database that has begun the series. */
  readonly database: string
  /** The line of the series, with the sessions that have written this chunk's sequences. */
  readonly lineage: Pick<Lineage, 'line' | 'sessions'>
  /** The latest 'start' or 'gap'. The chunks from there on are a *stretch*. */
  readonly stretch: { readonly number: number; readonly timeMs: number; readonly sequence: number }
  /** The log leads to this chunk from each base with at least this number. 0: also from an empty database. */
  readonly basesFrom: number
  /** The latest chunk of the kind 'base', or 0, its time, and the uncompressed size of the records since then. */
  readonly announced: number
  readonly announcedMs: number
  readonly logBytes: number
  readonly allowsCollections: boolean
  readonly last: Position
  readonly records?: { readonly firstIndex: number; readonly bodyCrc: number; readonly contentsCrc: number } | undefined
}

/** A header with the checksum that the next chunk names. */
export interface Link extends ChunkHeader {
  readonly checksum: number
}

export interface Chunk {
  readonly link: Link
  readonly body: Buffer
}

/** Enough for a header with all sessions of a lineage. */
export const headerBytesMax: number = 12 << 10

/** The header that follows `link` and changes nothing else. */
export function following(link: Link, kind: ChunkHeader['kind'], createdMs: number): ChunkHeader {
  const { checksum, records: _, ...rest } = link
  return { ...rest, number: link.number + 1, previous: checksum, kind, createdMs: Math.floor(createdMs) }
}

/** `packed` has `headerBytesMax` free bytes before the body, so that the body is not copied. */
export function encodeChunk(header: ChunkHeader, packed?: Buffer): { readonly link: Link; readonly bytes: Buffer } {
  const json = Buffer.from(JSON.stringify({ format: 1, ...header }))
  const line = checkedLine(json)
  assert(line.length <= headerBytesMax, `the header of a chunk has ${line.length} bytes`)
  const bytes = packed?.subarray(headerBytesMax - line.length) ?? line
  bytes.set(line)
  return { link: { ...header, checksum: native.crc32c(json) >>> 0 }, bytes }
}

export const damagedChunk = (url: string, fault: string): VarveError =>
  new VarveError('VARVE_CORRUPTION', `A chunk of the archive ${fault} (${url}).`, { file: url })

/** Checks the header. The records are checked when they are unpacked. `url` is named in errors. */
export function decodeChunk(url: string, number: number, bytes: Buffer): Chunk {
  const end = bytes.subarray(0, headerBytesMax).indexOf(10)
  const json = end < 0 ? undefined : contentOf(bytes.subarray(0, end))
  if (json === undefined) throw damagedChunk(url, 'does not match its checksum')
  const { format, ...header } = parsed(json)
  if (isCount(format) && format !== 1) {
    const text = `The archive has format ${format}; this varve reads 1 (${url}).`
    throw new VarveError('VARVE_UNSUPPORTED', text, { file: url })
  }
  const body = bytes.subarray(end + 1)
  if (format !== 1 || !isHeader(header) || (header.kind === 'records') !== body.length > 0) {
    throw damagedChunk(url, 'is malformed')
  }
  if (header.number !== number) throw damagedChunk(url, `is a copy of chunk ${header.number}`)
  return { link: { ...header, checksum: native.crc32c(json) >>> 0 }, body }
}

function parsed(json: Buffer): Partial<ChunkHeader> & { readonly format?: unknown } {
  try {
    return JSON.parse(json.toString('utf8')) ?? {}
  } catch {
    return {}
  }
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0
const isId = (value: unknown): boolean => typeof value === 'string' && /^[\w-]{1,32}$/.test(value)
/** The latest time that a Date can have. */
const timeMsMax = 8.64e15

function isHeader(header: Partial<ChunkHeader>): header is ChunkHeader {
  const { number = 0, kind, lineage, stretch, last, records } = header
  const isUpTo = (most: number, ...values: unknown[]): boolean =>
    values.every((value) => isCount(value) && (value as number) <= most)
  return (
    kinds.some((known) => known === kind) &&
    [number, header.series, header.logBytes, stretch?.sequence, last?.index, last?.term, last?.sequence].every(
      isCount
    ) &&
    isUpTo(number, stretch?.number, header.basesFrom, header.announced) &&
    isUpTo(timeMsMax, header.createdMs, header.announcedMs, stretch?.timeMs, last?.timeMs) &&
    isUpTo(0xffff_ffff, header.previous) &&
    (kind === 'records'
      ? isCount(records?.firstIndex) && isUpTo(0xffff_ffff, records?.bodyCrc, records?.contentsCrc)
      : records === undefined) &&
    typeof header.allowsCollections === 'boolean' &&
    isId(header.database) &&
    isId(lineage?.line) &&
    Array.isArray(lineage?.sessions) &&
    lineage.sessions.every((session) => Array.isArray(session) && isId(session[0]) && isCount(session[1]))
  )
}
