// Copies a temporary checkpoint without opening it for writing. That could start compactions, whose new tables an
// incremental backup would have to copy although it has their entries already.

import { backup } from '../backup/copies/backup.ts'
import { checkpoint } from '../backup/copies/checkpoint.ts'
import type { CopySource } from '../backup/copies/source.ts'
import { assert } from '../base/assert.ts'
import { closeComponents } from '../components/closing.ts'
import { copySourceOf } from '../components/copying.ts'
import { realEnvironment } from '../options/options.ts'
import type { KeyOption } from '../options/values.ts'
import type { Database } from './database.ts'
import { openComponents } from './open.ts'

export type Copies = Pick<Database, 'backup' | 'checkpoint'>

/** For a database that this process does not write. */
export function copiesOf(files: Omit<CopySource, 'flush' | 'requestCount'>): Copies {
  const source: CopySource = { ...files, isTemporary: true, flush: async () => {}, requestCount: undefined }
  return {
    backup: (dest, options) => backup(source, dest, options),
    checkpoint: (target, options) => checkpoint(source, target, options)
  }
}

/** REQUIRES: nothing was written to the checkpoint at `path`, so that all its entries are in tables. */
export async function withCopiesOf<Result>(
  path: string,
  use: (copies: Copies) => Promise<Result>,
  { encryptionKey }: KeyOption = {}
): Promise<Result> {
  const options = { readOnly: true, lock: true, encryptionKey }
  const components = await openComponents(path, options, realEnvironment, 'standalone')
  try {
    assert(
      components.now().sequence === components.tree.version.flushed.sequence,
      'a checkpoint has all its entries in tables'
    )
    return await use(copiesOf(copySourceOf(components)))
  } finally {
    await closeComponents(components)
  }
}
