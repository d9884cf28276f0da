// LogObject: one object of an archive's log. An archive is a repository of base backups (copies/repository/) with a
// log:
//
//   log/000000000042            a log object; the numbers are consecutive from 1
//   backups/000040.catalogue    the base backup that log object 40 has announced
//   tables/<identity>.sst       the tables of all base backups
//
// A log object is a checked line (disk/checked-line.ts) with `"format":1` and the fields of LogObjectHeader as JSON. In
// one of the kind 'records', packed records follow (native/core/archive/packed_records.h). In place of `dataFormat`
// it has `allowsCollections`. With data format 4 it has `"format":2`, and with 5 `"format":3`, so that earlier versions
// refuse to replay it.
//
// An encrypted database adds 100 to the format, because earlier versions take anything but a number for damage. The header
// then has the wrapped `key`, and zeros for the checksums of the records. In objects of all kinds, the body is
//
//   sealed := seal(data key, "varve log" · JSON, fixed32 bodyCrc · fixed32 contentsCrc · packed records)
//   body   := sealed · fixed32 CRC-32C of `sealed`
//
// 1. A log object is only created if its name is free, and never changes. So only one writer can continue a log object.
// 2. Each header has the checksum of the header before it, and that of its own records.
// 3. Each header has all that a writer needs to continue, because earlier log objects may be pruned.
// 4. A base backup has at least the writes up to the log object that announced it. Its catalogue is written only when
//    the log has reached its position, so no other history can continue the log below a base.

import native from '#native'
import { assert } from '../../../base/assert.ts'
import { type DataFormat, dataFormatOf } from '../../../base/data-format.ts'
import { VarveError } from '../../../base/errors.ts'
import { features, firstFormat, newestFormat } from '../../../base/features.ts'
import { isCount } from '../../../base/fields.ts'
import { checkedLine, contentOf } from '../../../disk/checked-line.ts'
import type { Lineage } from '../../../engine/tree/version.ts'

/**
 * - 'start': a database begins a timeline at `last`.
 * - 'records': the entries after the previous log object, up to `last`.
 * - 'base': announces a base backup, which may never be completed.
 * - 'gap': the entries up to `last` were lost before their upload, or their log objects were unreadable.
 * - 'seal': a *fence*, which pauses the writer so that a 'start' can follow (writer/fence.ts).
 */
const kinds = ['start', 'records', 'base', 'gap', 'seal'] as const

export type Position = Readonly<native.LogPosition>

/** The total size of consecutive log objects, before their encryption. */
export interface LogSize {
  readonly first: number
  readonly last: number
  readonly bytes: number
}

/** After the write with this sequence, the writer's clock has jumped. The log object `number` has first listed that. */
export interface Jump {
  readonly number: number
  readonly sequence: number
  readonly fromMs: number
  readonly toMs: number
}

/** The database that has written the latest records (writer/writers.ts). Version 0.3.0 only passes these notes on. */
export interface WriterNotes {
  readonly location: string
  readonly keepMs: number
  /** The writer at another location, up to the log object `number`. */
  readonly former?:
    | { readonly location: string; readonly keepMs: number; readonly number: number; readonly untilMs: number }
    | undefined
  /** Another copy of the directory shares the history up to this log object, and may be the original. */
  readonly disputed?: number | undefined
  /** The last log object of the copy from which the archive was taken back. */
  readonly evicted?: Pick<LogObjectHeader, 'number' | 'last' | 'lineage'> & { readonly location: string }
}

/** What the writers have noted about their clocks (writer/dates.ts). */
export interface ClockNotes {
  /** `last.index` when the notes were made. Version 0.3.0 makes none, but copies them from the previous header. */
  readonly index: number
  /** The date of the last write, or the date to which the clock was set back since. */
  readonly lastMs: number
  /** The last known reading of the clock before the next write. */
  readonly readMs: number
  /** The latest log object with a setback, or with records whose times are not their dates; 0 if there is none. */
  readonly irregular: number
  /** The latest jumps of all timelines, and the log object that lists those before them, or 0. */
  readonly jumps: readonly Jump[]
  readonly earlier: number
}

/** The records from this sequence to the next range. Without `dates`, their own times are their dates. */
export interface DateRange {
  readonly after: number
  readonly dates?: readonly [firstMs: number, lastMs: number]
}

export interface PackedFacts {
  readonly firstIndex: number
  readonly bodyCrc: number
  readonly contentsCrc: number
  /**
   * Three numbers for each DateRange: `after` and `firstMs` as differences from the range before, and
   * `lastMs - firstMs`, or -1 if it has no dates.
   */
  readonly dates?: readonly number[]
}

export interface LogObjectHeader {
  readonly number: number
  /** The CRC-32C of the previous header's JSON; 0 in the first log object, and in a 'gap' after an unreadable one. */
  readonly previous: number
  readonly kind: (typeof kinds)[number]
  readonly createdMs: number
  /** The number of the *timeline*: the log objects that one lineage has written. */
  readonly series: number
  /** From the file IDENTITY of the database that has begun the timeline. */
  readonly database: string
  /** The lineage of the timeline, with the sessions that have written this log object's sequences. */
  readonly lineage: Pick<Lineage, 'line' | 'sessions'>
  /** The latest 'start' or 'gap'. The log objects from there on are a *stretch*. */
  readonly stretch: { readonly number: number; readonly timeMs: number; readonly sequence: number }
  /** The log leads to this log object from each base with at least this number. 0: also from an empty database. */
  readonly basesFrom: number
  /** The latest log object of the kind 'base', or 0, its time, and the uncompressed size of the records since then. */
  readonly announced: number
  readonly announcedMs: number
  readonly logBytes: number
  /** Of earlier log objects since a base. With it, a listing shows the next writer whether one was truncated. */
  readonly logSize?: LogSize | undefined
  /** The latest 'seal' that expires. Version 0.3.0 writes its fence before the download, and without this field. */
  readonly expiring?: number
  /** The latest 'seal' after which the writer may upload the writes that it has acknowledged. */
  readonly inviting?: number | undefined
  /** The writer goes on, and uploads the writes that it acknowledges next within this time. */
  readonly nextMs?: number | undefined
  /** The latest timeline that `takeOverArchive` has begun. Its lineage may have written an earlier one. */
  readonly takenOver?: number
  readonly dataFormat: DataFormat
  readonly last: Position
  readonly records?: PackedFacts | undefined
  readonly clock?: ClockNotes
  readonly writer?: WriterNotes | undefined
}

/** A header with the checksum that the next log object names. */
export interface Link extends LogObjectHeader {
  readonly checksum: number
  /** The wrapped key, if the writer was encrypted. */
  readonly key?: string | undefined
  /** The reader lacks that key. So the header is not authenticated, and the records are unknown. */
  readonly isSealed?: boolean | undefined
}

export interface LogObject {
  readonly link: Link
  readonly body: Buffer
  /** The text of the header. */
  readonly json: Buffer
}

/** Enough for a header with all sessions of a lineage. */
export const headerBytesMax: number = 12 << 10
/** A wrapped key adds less than this to a header. */
const keyBytesMax = 128
const encryptedFormats = 100
/** Data formats 1 and 3 share the first format of log objects. Each later one has the next. */
const firstObjectFormat = 1
const objectFormatOf = (dataFormat: DataFormat): number =>
  firstObjectFormat + Math.max(0, dataFormat - features.collections.format)

function dataFormatIn(objectFormat: number, allowsCollections: boolean): DataFormat {
  if (objectFormat === firstObjectFormat && !allowsCollections) return firstFormat
  return dataFormatOf(features.collections.format + objectFormat - firstObjectFormat)
}

/** The header that follows `link` and changes nothing else. */
export function following(link: Link, kind: LogObjectHeader['kind'], createdMs: number): LogObjectHeader {
  const { checksum, records: _, key: _key, isSealed: _isSealed, ...rest } = link
  return { ...rest, number: link.number + 1, previous: checksum, kind, createdMs: Math.floor(createdMs) }
}

/** Where the notes are missing or outdated, the time of the last record stands in for the dates. */
export function clockOf({ clock, last }: LogObjectHeader): ClockNotes {
  if (clock?.index === last.index) return clock
  return { irregular: 0, jumps: [], earlier: 0, ...clock, index: last.index, lastMs: last.timeMs, readMs: last.timeMs }
}

export function encodeDates(ranges: readonly DateRange[]): number[] {
  const numbers: number[] = []
  let sequence = 0
  let dateMs = 0
  for (const { after, dates } of ranges) {
    const [firstMs, lastMs] = dates ?? [dateMs, dateMs - 1]
    numbers.push(after - sequence, firstMs - dateMs, lastMs - firstMs)
    sequence = after
    dateMs = firstMs
  }
  return numbers
}

export function datesOf({ records }: LogObjectHeader): DateRange[] {
  const numbers = records?.dates ?? []
  const ranges: DateRange[] = []
  for (let at = 0, after = 0, firstMs = 0; at < numbers.length; at += 3) {
    const [sequences = 0, passedMs = 0, widthMs = -1] = numbers.slice(at, at + 3)
    after += sequences
    firstMs += passedMs
    ranges.push(widthMs < 0 ? { after } : { after, dates: [firstMs, firstMs + widthMs] })
  }
  return ranges
}

export interface EncodedObject {
  readonly link: Link
  readonly bytes: Buffer
}

/** `key` is the wrapped key of an encrypted writer. */
export function jsonOf({ dataFormat, ...rest }: LogObjectHeader, key?: string): Buffer {
  const format = objectFormatOf(dataFormat) + (key === undefined ? 0 : encryptedFormats)
  return Buffer.from(
    JSON.stringify({ format, key, ...rest, allowsCollections: dataFormat >= features.collections.format })
  )
}

/** `packed` has `headerBytesMax` free bytes before the body, so that the body is not copied. */
export function encodeLogObject(header: LogObjectHeader, packed?: Buffer): EncodedObject {
  const json = jsonOf(header)
  const line = checkedLine(json)
  assert(line.length <= headerBytesMax, `the header of a log object has ${line.length} bytes`)
  const bytes = packed?.subarray(headerBytesMax - line.length) ?? line
  bytes.set(line)
  return { link: { ...header, checksum: native.crc32c(json) >>> 0 }, bytes }
}

export const damagedLogObject = (url: string, fault: string): VarveError =>
  new VarveError('VARVE_CORRUPTION', `A log object of the archive ${fault} (${url}).`, { file: url })

/** Checks the header. The records are checked when they are unpacked, and an encrypted body when it is unsealed. `url` is named in errors. */
export function decodeLogObject(url: string, number: number, bytes: Buffer): LogObject {
  const end = bytes.subarray(0, headerBytesMax + keyBytesMax).indexOf(10)
  const json = end < 0 ? undefined : contentOf(bytes.subarray(0, end))
  if (json === undefined) throw damagedLogObject(url, 'does not match its checksum')
  const { format: stated, allowsCollections, key, isSealed: _, ...rest } = parsed(json)
  const isSealed = typeof key === 'string'
  const format = isCount(stated) && isSealed ? (stated as number) - encryptedFormats : stated
  const formatMax = objectFormatOf(newestFormat)
  if (isCount(format) && (format < firstObjectFormat || format > formatMax)) {
    const text = `The archive has format ${stated}; this varve reads 1 to ${formatMax} (${url}).`
    throw new VarveError('VARVE_UNSUPPORTED', text, { file: url })
  }
  const body = bytes.subarray(end + 1)
  if (!isCount(format) || typeof allowsCollections !== 'boolean') throw damagedLogObject(url, 'is malformed')
  const header: Partial<LogObjectHeader> = { ...rest, dataFormat: dataFormatIn(format, allowsCollections) }
  if (!isHeader(header) || (isSealed || header.kind === 'records') !== body.length > 0) {
    throw damagedLogObject(url, 'is malformed')
  }
  if (header.number !== number) throw damagedLogObject(url, `is a copy of log object ${header.number}`)
  return { link: { ...header, checksum: native.crc32c(json) >>> 0, ...(isSealed && { key, isSealed }) }, body, json }
}

function parsed(json: Buffer): Partial<Link> & { readonly format?: unknown; readonly allowsCollections?: unknown } {
  try {
    return JSON.parse(json.toString('utf8')) ?? {}
  } catch {
    return {}
  }
}

const isId = (value: unknown): boolean => typeof value === 'string' && /^[\w-]{1,32}$/.test(value)
/** The latest time that a Date can have. */
export const timeMsMax = 8.64e15

const isUpTo = (most: number, ...values: unknown[]): boolean =>
  values.every((value) => isCount(value) && (value as number) <= most)

const areClockNotes = (clock: Partial<ClockNotes> | null, number: number): boolean =>
  Array.isArray(clock?.jumps) &&
  isCount(clock.index) &&
  isUpTo(timeMsMax, clock.lastMs, clock.readMs) &&
  isUpTo(number, clock.irregular) &&
  isUpTo(number - 1, clock.earlier) &&
  clock.jumps.every(
    (jump) => isUpTo(number, jump?.number) && isCount(jump.sequence) && isUpTo(timeMsMax, jump.fromMs, jump.toMs)
  )

const isLineage = (lineage: LogObjectHeader['lineage'] | undefined): boolean =>
  isId(lineage?.line) &&
  Array.isArray(lineage?.sessions) &&
  lineage.sessions.every((session) => Array.isArray(session) && isId(session[0]) && isCount(session[1]))

function areWriterNotes(writer: WriterNotes | null): boolean {
  const { location, keepMs, former, disputed = 0, evicted } = writer ?? {}
  return (
    isId(location) &&
    [keepMs, disputed].every(Number.isFinite) &&
    (former === undefined || (isCount(former?.number) && [former.keepMs, former.untilMs].every(Number.isFinite))) &&
    (evicted === undefined ||
      (isLineage(evicted?.lineage) && [evicted.last?.index, evicted.last?.sequence].every(isCount)))
  )
}

function isHeader(header: Partial<LogObjectHeader>): header is LogObjectHeader {
  const { number = 0, kind, lineage, stretch, last, records, logSize } = header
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
    (logSize === undefined || (isUpTo(number, logSize?.first, logSize?.last) && isCount(logSize.bytes))) &&
    (header.clock === undefined || areClockNotes(header.clock, number)) &&
    (records?.dates === undefined || (Array.isArray(records.dates) && records.dates.every(Number.isSafeInteger))) &&
    isId(header.database) &&
    (header.writer === undefined || areWriterNotes(header.writer)) &&
    isLineage(lineage)
  )
}
