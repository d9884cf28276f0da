// An RDB file as the input of an import. It is read twice: to check all of it, and then for its entries.
import { basename } from 'node:path'
import { atOnce, noBytes } from '../../../../lib/internal/base.ts'
import { redisNameOf } from '../../../base/protocol/type-names.ts'
import type { KeyRecord } from '../../../base/rdb/read-file.ts'
import { moduleTypes, type RdbCollection, readValue } from '../../../base/rdb/read-value.ts'
import { skipValue } from '../../../base/rdb/skip-value.ts'
import { bytesOfPart } from '../../../tooling/connection/collections.ts'
import { messageOf } from '../../../tooling/terminal/exit.ts'
import { type FileEntry, type FileLibrary, shown } from '../entry.ts'
import type { Input } from '../input.ts'
import { type Item, isEntry } from '../read.ts'
import { Download, downloadDirectory } from './download.ts'
import { OpenFile } from './open-file.ts'
import { checkRdb, type RdbOptions, type RdbSummary, RdbWalk } from './rdb-check.ts'
import { type ScratchPlace, scratchPlace } from './temporary-file.ts'

export type { RdbOptions }

export interface RdbFile extends Input {
  /** The offset after the checksum. */
  readonly end: number
}

/** A part ends with the read that reaches one of these sizes. */
const partMax = { elements: 1_000, bytes: 2 ** 18 } as const
/** A batch of items ends at one of these sizes, so that signals and the replies of a server are handled. */
const batchMax = { records: 1_000, bytes: 2 ** 20 } as const

/** Ends the program if the file is damaged, or has something that varve cannot hold. */
export async function openRdb(place: string | ScratchPlace, options: RdbOptions): Promise<RdbFile> {
  const name = options.name ?? basename(typeof place === 'string' ? place : place.path)
  const file = new OpenFile(place, name)
  try {
    const summary = await checkRdb(file, name, options)
    return { ...inputOfRdb(file, name, summary, options), end: summary.end, close: async () => file.close() }
  } catch (error) {
    file.close()
    throw error
  }
}

/** Copies stdin or a pipe to a temporary file, because an import reads it twice. */
export async function openRdbPipe(pipe: AsyncIterable<Buffer>, options: RdbOptions): Promise<Input> {
  const directory = await downloadDirectory()
  try {
    const place = scratchPlace(directory.path, 'dump.rdb')
    await copy(pipe, place)
    const file = await openRdb(place, options)
    return { ...file, close: () => file.close().finally(directory.remove) }
  } catch (error) {
    directory.remove()
    throw error
  }
}

async function copy(pipe: AsyncIterable<Buffer>, place: ScratchPlace): Promise<void> {
  using file = new Download(place)
  for await (const chunk of pipe) file.append(chunk)
}

/** REQUIRES: `checkRdb` has passed. */
export function inputOfRdb(
  file: OpenFile,
  name: string,
  summary: RdbSummary,
  options: RdbOptions
): Omit<Input, 'close'> {
  const walk = new RdbWalk(file, name, options)
  return {
    name,
    noun: 'entries',
    total: summary.end,
    done: () => walk.input.offset,
    placeOf: placeIn(name),
    async *items() {
      const reader = new EntryReader(walk, summary, options)
      while (!reader.isRead) yield reader.batch()
    }
  }
}

export const placeIn =
  (name: string) =>
  (item: Item): string =>
    `${name}, ${isEntry(item) ? `key ${shown(item.key)}` : 'a library of functions'}`

class EntryReader {
  isRead = false
  readonly #walk: RdbWalk
  readonly #summary: RdbSummary
  readonly #options: RdbOptions
  readonly #prefix: Buffer

  constructor(walk: RdbWalk, summary: RdbSummary, options: RdbOptions) {
    this.#walk = walk
    this.#summary = summary
    this.#options = options
    this.#prefix = Buffer.from(options.prefix ?? '')
  }

  *batch(): Generator<Item> {
    const walk = this.#walk
    const { input } = walk
    try {
      const end = input.offset + batchMax.bytes
      for (let left = batchMax.records; left > 0 && input.offset < end; left--) {
        const record = walk.next()
        if (record === undefined) {
          this.isRead = true
          return
        }
        if (record.kind === 'library') yield libraryOf(input.string(), walk.offset, this.#options)
        else if (record.kind === 'key' && !this.#skips(record)) {
          // Like any entry that has expired, it deletes its key in the target.
          const value = walk.hasExpired(record) ? this.#skipped(record) : readValue(input, record.type)
          if (value instanceof Uint8Array) yield this.#entryOf(record, value, undefined)
          else yield* this.#partsOf(record, value)
        }
      }
    } catch (error) {
      throw walk.explained(error)
    }
  }

  #skipped({ type }: KeyRecord): Buffer {
    skipValue(this.#walk.input, type)
    return noBytes
  }

  /** If it returns true, the value has been passed. */
  #skips(record: KeyRecord): boolean {
    const walk = this.#walk
    const start = walk.input.offset
    const refusal = this.#summary.refusedTypes.has(record.type) ? walk.refusalOf(record) : undefined
    if (refusal === undefined) walk.input.seek(start)
    else this.#options.onRefusedKey?.(record, refusal, walk.offset)
    return refusal !== undefined
  }

  *#partsOf(record: KeyRecord, value: RdbCollection): Generator<FileEntry> {
    const type = redisNameOf(value.type)
    let part = { type, elements: atOnce(value.read()), offset: 0, size: Number.POSITIVE_INFINITY }
    let bytes = value.isRead ? 0 : bytesOfPart(part)
    while (!value.isRead) {
      const elements = atOnce(value.read())
      if (elements.length > 0 && (part.elements.length >= partMax.elements || bytes >= partMax.bytes)) {
        yield this.#entryOf(record, noBytes, part)
        part = { ...part, elements: [], offset: part.offset + part.elements.length }
        bytes = 0
      }
      part.elements.push(...elements)
      bytes += bytesOfPart({ elements })
    }
    part.size = part.offset + part.elements.length
    const { report } = this.#options
    // Old versions of Redis have written such keys, and Redis skips them too.
    if (part.size === 0) report.skip('collections without elements', shown(record.key))
    else yield this.#entryOf(record, noBytes, part)
    for (const loss of value.losses ?? []) report.note(loss, shown(record.key))
  }

  #entryOf({ key, type, database, expiresAt }: KeyRecord, value: Buffer, part: FileEntry['part']): FileEntry {
    return {
      line: this.#walk.offset,
      key: this.#prefix.length === 0 ? key : Buffer.concat([this.#prefix, key]),
      value,
      part,
      expiresAt: expiresAt === undefined ? undefined : Math.min(Math.max(expiresAt, 1), Number.MAX_SAFE_INTEGER),
      db: this.#walk.hasOneTarget ? undefined : database,
      isChecked: true,
      isDocument: type === moduleTypes.annotated
    }
  }
}

export function libraryOf(code: Buffer, offset: number, { report, skipUnsupported }: RdbOptions): FileLibrary {
  const name = /name=(\w+)/.exec(code.toString('latin1', 0, 256))?.[1] ?? ''
  const onRefused = (error: unknown): void => report.skip(`libraries of functions (${messageOf(error)})`, shown(name))
  return { line: offset, code, onRefused: skipUnsupported === true ? onRefused : undefined }
}
