// `varve restore <dest> <dir>`: makes a data directory from a backup, or from a moment of an archive.
import { Command, InvalidArgumentError, Option } from 'commander'
import type { Restored } from '../../lib/index.ts'
import { parseCount } from './backup.ts'
import { addBucketFlags, type BucketFlags, bucketOptionsOf } from './support/bucket.ts'
import { copying, type JsonFlag, plural } from './support/copying.ts'
import { parseMoment } from './support/moment.ts'
import { examples, print, printJson } from './support/output.ts'

interface RestoreFlags extends JsonFlag, BucketFlags {
  readonly backup?: number
  readonly time?: number
  readonly sequence?: number
}

export const restoreCommand = (): Command =>
  addBucketFlags(new Command('restore'))
    .description('make a data directory from a backup or from a moment of an archive; every byte is checked')
    .argument('<dest|bucket>', 'backup directory, s3://bucket/prefix or file:///directory')
    .argument('<dir>', 'new data directory; it must be empty or not exist')
    .option('--backup <id>', 'id of the backup (default: the newest state)', parseCount)
    .addOption(
      new Option(
        '--time <time>',
        'moment of an archive: "10 minutes ago", or "2026-01-31 14:05" with UTC, +01:00 or local'
      )
        .argParser((text) => parseMoment(text, Date.now()))
        .conflicts(['backup', 'sequence'])
    )
    .addOption(
      new Option('--sequence <n>', 'last write to take from an archive').argParser(parseSequence).conflicts('backup')
    )
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve restore /mnt/backups ./data',
        'varve restore /mnt/backups ./data --backup 3',
        'varve restore s3://bucket/orders ./data --time "10 minutes ago"'
      )
    )
    .action(async (dest: string, dir: string, flags: RestoreFlags) => {
      const { backup, time, sequence } = flags
      const target = {
        ...(backup !== undefined && { backup }),
        ...(time !== undefined && { time }),
        ...(sequence !== undefined && { sequence })
      }
      const bucket = await bucketOptionsOf(dest, flags)
      const restored = await copying('restore', (lib, options) =>
        lib.restore(dest, dir, { ...options, ...bucket, ...target })
      )
      if (restored === undefined) return
      if (flags.json) printJson(restored)
      else print(`${dir}: ${summaryOf(restored)}`)
    })

function parseSequence(text: string): number {
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new InvalidArgumentError('It must be a whole number.')
}

function summaryOf({ id, tables, bytes, sequence, series, timeMs }: Restored): string {
  const source =
    series === undefined || timeMs === undefined ? `backup ${id}` : `the state of ${new Date(timeMs).toISOString()}`
  return `${source}, ${plural(tables, 'table')}, ${bytes} bytes, up to sequence ${sequence}`
}
