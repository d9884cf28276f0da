// `varve compact <dir>`: merges all tables of a closed or shared data directory. Afterwards the directory takes
// the least space, and reads are fastest.
import { Command, Option } from 'commander'
import type { Database, Stats } from '../../lib/index.ts'
import { storedOptionsOf } from '../base/config/stored-options.ts'
import { type CopyControls, copyingFrom, type JsonFlag } from '../tooling/local/copying.ts'
import { effectiveConfig } from '../tooling/local/server-config.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, plural, print, printJson } from '../tooling/terminal/output.ts'

const compressions = ['none', 'lz4', 'zstd'] as const
type Compression = (typeof compressions)[number]

interface Flags extends JsonFlag {
  readonly file?: string
  readonly compression?: Compression
}

const progressIntervalMs = 100

export const compactCommand = (): Command =>
  new Command('compact')
    .description('merge all tables of a closed or shared data directory, to save space and speed up reads')
    .argument('<dir>', 'data directory')
    .addOption(
      new Option('--compression <name>', 'compression of the new files; overrides storage.compression').choices(
        compressions
      )
    )
    .option('-f, --file <config.yaml>', 'configuration file from which to take storage.compression')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve compact ./data', 'varve compact ./data --compression zstd --json'))
    .action(async (dir: string, flags: Flags) => {
      const compression = await compressionOf(flags)
      const start = performance.now()
      const work: typeof compact = (db, options) => {
        if (compression === undefined || db.stats().shared?.isOwner !== false) return compact(db, options)
        const text = `The processes that share ${dir} choose its compression. Give the option to their open(), or stop them first.`
        throw exit(exitCodes.usage, text)
      }
      const done = await copyingFrom('compact', dir, work, compression && { compression })
      if (done === undefined) return
      const { before, after } = done
      const seconds = Math.round(performance.now() - start) / 1000
      if (flags.json) {
        const sizes = {
          bytesBefore: before.bytes,
          bytes: after.bytes,
          tablesBefore: before.tables,
          tables: after.tables
        }
        printJson({ ...sizes, seconds })
      } else {
        print(
          `${plural(before.tables, 'table')}, ${before.bytes} bytes → ${plural(after.tables, 'table')}, ${after.bytes} bytes`
        )
      }
    })

/** Resolves to undefined if nothing names a compression. The database then keeps the one that it has stored. */
async function compressionOf({ file, compression }: Flags): Promise<Compression | undefined> {
  // Without their file, the other variables of a server may be no valid configuration.
  const { VARVE_STORAGE_COMPRESSION } = process.env
  const env = file === undefined ? { VARVE_STORAGE_COMPRESSION } : process.env
  const flags = { 'storage.compression': compression }
  return storedOptionsOf(await effectiveConfig(file, { flags, env, opensSecrets: false })).compression
}

async function compact(db: Database, { onProgress, signal }: CopyControls): Promise<{ before: Size; after: Size }> {
  const before = sizeOf(db.stats())
  await compactWithProgress(db, onProgress, signal)
  return { before, after: sizeOf(db.stats()) }
}

interface Size {
  readonly tables: number
  readonly bytes: number
}

function sizeOf({ levels }: Stats): Size {
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)
  return { tables: sum(levels.map(({ tables }) => tables)), bytes: sum(levels.map(({ bytes }) => bytes)) }
}

/**
 * Compacts and reports how many bytes have been read. Ctrl-C leaves a valid database: finished merges stay, the current
 * one is discarded.
 */
async function compactWithProgress(
  db: Database,
  onProgress: (done: number, total: number) => void,
  signal: AbortSignal
): Promise<void> {
  await db.flush()
  const total = sizeOf(db.stats()).bytes
  const readBefore = db.stats().background.compactionBytesRead
  const report = (): void => {
    onProgress(Math.min(db.stats().background.compactionBytesRead - readBefore, total), total)
  }
  const timer = setInterval(report, progressIntervalMs)
  try {
    await Promise.race([db.compact(), aborted(signal)])
    onProgress(total, total)
  } finally {
    clearInterval(timer)
  }
}

const aborted = (signal: AbortSignal): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason), { once: true }))
