// `varve checkpoint <dir> <target>`: makes a second data directory with the same content; tables are hard links where
// possible.

import { Command } from 'commander'
import type { TakeoverOption } from '../../lib/index.ts'
import { copyingFromServed, type JsonFlag } from '../tooling/local/copying.ts'
import { importPhaseAt, warnOfImport } from '../tooling/local/open-import.ts'
import { examples, plural, print, printJson } from '../tooling/terminal/output.ts'

export const checkpointCommand = (): Command =>
  new Command('checkpoint')
    .description(
      'make a copy of a data directory, also while its server runs; on the same file system it takes almost no space'
    )
    .argument('<dir>', 'data directory')
    .argument('<target>', 'directory of the copy; it must be empty or not exist')
    .option('--take-over-archive', 'the copy replaces its original, and takes over its archive when it is served')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples('varve checkpoint ./data ./test-data', 'varve checkpoint ./data ./before-upgrade --take-over-archive')
    )
    .action(async (dir: string, target: string, { json, takeOverArchive }: JsonFlag & TakeoverOption) => {
      const made = await copyingFromServed('checkpoint', dir, (db, options) =>
        db.checkpoint(target, { ...options, takeOverArchive })
      )
      if (made === undefined) return
      warnOfImport([await importPhaseAt(target)], 'copy')
      if (json) printJson(made)
      else print(`${target}: ${plural(made.tables, 'table')}, ${made.bytes} bytes, up to sequence ${made.sequence}`)
    })
