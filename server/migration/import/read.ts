// Reads the entries of a file in any of the formats, and notes what users may not expect of their keys.
import type { Readable } from 'node:stream'
import { PartOrder } from './collections.ts'
import { commandBytesOf, decodeStream } from './decoding.ts'
import { type FileEntry, type FileLibrary, isFirstPart, type Reading } from './entry.ts'
import { readCsv } from './read-csv.ts'
import { readJson, readJsonLines } from './read-json.ts'
import { type FileCommand, readCommands } from './read-redis.ts'
import { readYaml } from './read-yaml.ts'

export const importFormats = ['jsonl', 'csv', 'json', 'yaml', 'redis', 'rdb', 'aof'] as const

export type ImportFormat = (typeof importFormats)[number]
export type TextFormat = Exclude<ImportFormat, 'rdb' | 'aof'>

export interface ReadOptions extends Reading {
  readonly encoding?: string | undefined
  readonly separator?: string | undefined
  /** Put before each key. */
  readonly prefix?: string | undefined
}

export type Item = FileEntry | FileCommand | FileLibrary

export const isCommand = (item: Item): item is FileCommand => 'words' in item
export const isEntry = (item: Item): item is FileEntry => 'key' in item

/**
 * Yields the items in batches, one for each chunk of the file, because an asynchronous step for each item would take
 * longer than reading it. A batch has to be used up before the next one.
 */
export async function* readItems(
  format: TextFormat,
  input: Readable,
  options: ReadOptions
): AsyncGenerator<Iterable<Item>> {
  const { prefix = '' } = options
  if (format === 'redis') yield* readCommands(commandBytesOf(input as AsyncIterable<Buffer>, options), prefix, options)
  else {
    const keys = new RepeatedKeys()
    const order = new PartOrder(options.file)
    const text = decodeStream(input as AsyncIterable<Buffer>, options)
    for await (const entries of entriesOf(format, text, options)) yield named(entries, keys, order, options)
    order.end()
  }
}

async function* entriesOf(
  format: Exclude<TextFormat, 'redis'>,
  text: AsyncIterable<string>,
  options: ReadOptions
): AsyncGenerator<Iterable<FileEntry>> {
  if (format === 'jsonl') yield* readJsonLines(text, { ...options, isJsonLines: true })
  else if (format === 'csv') yield* readCsv(text, options.separator, options)
  else {
    const whole = await wholeOf(text)
    yield format === 'json' ? readJson(whole, options) : await readYaml(whole, options)
  }
}

/** The whole text. Line ends of old Macs become LF, so that lines can be counted. */
async function wholeOf(text: AsyncIterable<string>): Promise<string> {
  const joined = (await Array.fromAsync(text)).join('')
  return joined.includes('\n') ? joined : joined.replaceAll('\r', '\n')
}

/** Adds the prefix to each key, and reports keys that look like others. */
function* named(
  entries: Iterable<FileEntry>,
  keys: RepeatedKeys,
  order: PartOrder,
  { prefix = '', report }: ReadOptions
): Generator<FileEntry> {
  const start = Buffer.from(prefix)
  for (const entry of entries) {
    const { key, line } = entry
    order.check(entry)
    const isFirst = isFirstPart(entry)
    if (isFirst && keys.isRepeated(key)) report.skip('earlier entries whose key is repeated', line)
    if (typeof key !== 'string') yield prefix === '' ? entry : { ...entry, key: Buffer.concat([start, key]) }
    else {
      if (isFirst && (key.startsWith(' ') || key.endsWith(' ')))
        report.note('keys that begin or end with a space', line)
      if (isFirst && /[\u0300-\u036f]/.test(key)) report.note('keys whose accents are characters of their own', line)
      yield prefix === '' ? entry : { ...entry, key: prefix + key }
    }
  }
}

/** Later keys of a longer file are only compared with the first ones. */
const keysMax = 2_000_000

/**
 * Finds keys that occur more than once in a file, because only the last of their entries remains. It keeps a number of
 * 53 bits for each key, so that two million keys take some ten megabytes.
 */
class RepeatedKeys {
  readonly #hashes = new Set<number>()

  /** Adds a key. Returns whether it was there. */
  isRepeated(key: string | Buffer): boolean {
    const hash = hashOf(typeof key === 'string' ? key : key.toString('latin1'))
    if (this.#hashes.has(hash)) return true
    if (this.#hashes.size < keysMax) this.#hashes.add(hash)
    return false
  }
}

/** Two multiplicative hashes of 32 bits, combined to 53 bits. */
function hashOf(text: string): number {
  let high = 0xdeadbeef
  let low = 0x41c6ce57
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    high = Math.imul(high ^ code, 2654435761)
    low = Math.imul(low ^ code, 1597334677)
  }
  high = Math.imul(high ^ (high >>> 16), 2246822507) ^ Math.imul(low ^ (low >>> 13), 3266489909)
  low = Math.imul(low ^ (low >>> 16), 2246822507) ^ Math.imul(high ^ (high >>> 13), 3266489909)
  return (low & 0x1fffff) * 2 ** 32 + (high >>> 0)
}
