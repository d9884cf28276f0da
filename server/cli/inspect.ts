// `varve inspect wal|manifest|table|levels <dir>`: prints the files of a data directory as text. It only reads, and
// needs no server.

import { Command } from 'commander'
import { inspectLevels, inspectManifest, inspectTable, inspectWal, type KeyOption } from '../../lib/internal/tools.ts'
import { databaseExit } from '../tooling/local/database-errors.ts'
import { keyFor } from '../tooling/local/storage-key.ts'
import { examples, print } from '../tooling/terminal/output.ts'

interface Subject {
  readonly name: string
  readonly description: string
  readonly run: (dir: string, options: KeyOption & { file?: string }) => Promise<void>
}

const subjects: readonly Subject[] = [
  {
    name: 'wal',
    description: 'the records of the write-ahead log',
    run: (dir, options) => inspectWal(dir, print, options)
  },
  {
    name: 'manifest',
    description: 'the manifest: the edits that lead to the current set of tables',
    run: (dir, options) => inspectManifest(dir, print, options)
  },
  {
    name: 'table',
    description: 'the tables: properties, sections and blocks of each',
    run: (dir, options) => inspectTable(dir, print, options)
  },
  {
    name: 'levels',
    description: 'the tables of each level',
    run: (dir, options) => inspectLevels(dir, print, options)
  }
]

export function inspectCommand(): Command {
  const command = new Command('inspect')
    .description('print the files of a data directory as text')
    .addHelpText('after', examples('varve inspect levels ./data', 'varve inspect wal ./data | head'))
  for (const subject of subjects) command.addCommand(subcommand(subject))
  return command
}

function subcommand({ name, description, run }: Subject): Command {
  const command = new Command(name)
    .description(description)
    .argument('<dir>', 'data directory')
    .addHelpText('after', examples(`varve inspect ${name} ./data`))
  if (name === 'table') command.option('--file <name>', 'only this table, such as 000012.sst')
  return command.action(async (dir: string, flags: { file?: string }) => {
    try {
      await run(dir, { ...flags, ...(await keyFor(dir)) })
    } catch (error) {
      throw databaseExit(error)
    }
  })
}
