// A file or stdin as the input of an import, and its format.
import { closeSync, createReadStream, openSync, ReadStream, readSync, statSync } from 'node:fs'
import { basename, extname } from 'node:path'
import type { Readable } from 'node:stream'
import { isRdb } from '../../base/rdb/read-file.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { decoderOf } from './decoding.ts'
import type { Input } from './input.ts'
import { type ImportFormat, type ReadOptions, readItems, type TextFormat } from './read.ts'
import { isDirectory, noteManifestBeside, startIn } from './redis/aof/files.ts'
import type { RdbOptions } from './redis/rdb-file.ts'

interface Source {
  readonly name: string
  readonly format: ImportFormat
  /** Undefined for stdin and other pipes. */
  readonly bytes: number | undefined
  readonly open: () => Readable
}

export type FileOptions = Omit<ReadOptions, 'file'> & RdbOptions

export async function openFile(given: string, format: ImportFormat | undefined, options: FileOptions): Promise<Input> {
  const file = given !== '-' && isDirectory(given) ? startIn(given, options.report) : given
  const source = sourceOf(file, format, file !== given, options.encoding)
  noteManifestBeside(file, options.report)
  if (source.format === 'aof') return (await import('./redis/aof/input.ts')).openAof(file, options)
  if (source.format === 'rdb' && source.bytes !== undefined)
    return (await import('./redis/rdb-file.ts')).openRdb(file, options)
  if (source.format === 'rdb')
    return (await import('./redis/rdb-file.ts')).openRdbPipe(source.open(), { ...options, name: source.name })
  let stream: Readable | undefined
  return {
    name: source.name,
    noun: source.format === 'redis' ? 'commands' : 'entries',
    total: source.bytes,
    done: () => (stream instanceof ReadStream ? stream.bytesRead : 0),
    items() {
      stream = source.open()
      return readItems(source.format as TextFormat, stream, { ...options, file: source.name })
    },
    close: async () => void stream?.destroy()
  }
}

/** False for stdin and the endings of formats. An import of those into a server works without the addon. */
export const mayBeStore = (file: string): boolean =>
  file !== '-' && !Object.hasOwn(formats, extname(file).toLowerCase())

/** `isFromRedis`: the file was found in a directory of Redis. */
function sourceOf(file: string, format: ImportFormat | undefined, isFromRedis: boolean, encoding?: string): Source {
  if (file === '-') {
    if (format === undefined) throw exit(exitCodes.usage, 'Say what comes from stdin: --format jsonl or --format csv.')
    if (format === 'aof') throw exit(exitCodes.usage, 'An append-only file is read twice: name it instead of -.')
    return { name: 'stdin', format, bytes: undefined, open: () => process.stdin }
  }
  try {
    const stats = statSync(file)
    const bytes = stats.isFile() ? stats.size : undefined
    const head = headOf(file)
    refuseBinary(file, head)
    return {
      name: basename(file),
      format: format ?? formatOf(file, head, isFromRedis, encoding),
      bytes,
      open: () => createReadStream(file)
    }
  } catch (error) {
    if (codeOf(error) === '') throw error
    const why = codeOf(error) === 'ENOENT' ? 'There is no such file' : messageOf(error)
    throw exit(exitCodes.usage, `${why}: ${file}.`)
  }
}

const formats: Readonly<Record<string, ImportFormat>> = {
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
  '.csv': 'csv',
  '.tsv': 'csv',
  '.tab': 'csv',
  '.json': 'json',
  '.yaml': 'yaml',
  '.yml': 'yaml',
  '.redis': 'redis',
  '.resp': 'redis',
  '.aof': 'redis',
  '.manifest': 'aof',
  '.rdb': 'rdb'
}

const headBytes = 512

/** The first bytes of a file; none for a pipe, which cannot be read twice. */
function headOf(file: string): Buffer {
  if (!statSync(file).isFile()) return Buffer.alloc(0)
  const opened = openSync(file, 'r')
  try {
    const head = Buffer.alloc(headBytes)
    return head.subarray(0, readSync(opened, head))
  } finally {
    closeSync(opened)
  }
}

function refuseBinary(file: string, head: Buffer): void {
  if (head.toString('latin1', 0, 4) === 'PK\x03\x04') {
    throw exit(exitCodes.usage, `${file} is a workbook or a ZIP archive. Save the sheet as CSV, or unpack the archive.`)
  }
  if (head[0] === 0x1f && head[1] === 0x8b) {
    throw exit(
      exitCodes.usage,
      `${file} is compressed. Import it with: zcat ${file} | varve import - --format <format>`
    )
  }
}

/** Another file `.aof` has commands for `redis-cli --pipe`, which act on the keys of the target. */
function isAof(file: string, head: Buffer, isFromRedis: boolean): boolean {
  const name = basename(file).toLowerCase()
  if (!/\.aof$|^appendonly\.aof(?!.*\.(rdb|manifest|redis|resp)$)/.test(name)) return false
  if (isRdb(head) || head.latin1Slice(0, 1) === '#') return true
  return head.latin1Slice(0, 1) === '*' && (isFromRedis || /^appendonly|\.(base|incr)\.aof$/.test(name))
}

/** The format by the ending of the name. Files with other endings, such as .txt, are recognised by their beginning. */
function formatOf(file: string, head: Buffer, isFromRedis: boolean, encoding?: string): ImportFormat {
  if (isAof(file, head, isFromRedis)) return 'aof'
  if (isRdb(head) && head.some((byte) => byte >= 0xfa)) return 'rdb'
  const known = formats[extname(file).toLowerCase()]
  if (known !== undefined) return known
  // The head may end within a character, and commands may contain any bytes.
  const text = decoderOf(encoding, { fatal: false }).decode(head)
  if (/^\s*[{[]/.test(text)) return 'json'
  if (/^\*\d+\r\n\$|^\s*(SET|MSET|SETEX|PSETEX|SETNX|DEL|SELECT \d+)\b/i.test(text)) return 'redis'
  if (/^"?sep=|^[^\n]*[,;\t|]/.test(text)) return 'csv'
  const advice = 'say which it is with --format. If it is not UTF-8, name its encoding with --encoding'
  throw exit(exitCodes.usage, `${file} ends in neither .jsonl nor .csv: ${advice}.`)
}
