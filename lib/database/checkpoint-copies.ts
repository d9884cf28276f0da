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
    const source: CopySource = {
      ...copySourceOf(components),
      isTemporary: true,
      flush: async () => {},
      requestCount: undefined
    }
    return await use({
      backup: (dest, options) => backup(source, dest, options),
      checkpoint: (target, options) => checkpoint(source, target, options)
    })
  } finally {
    await closeComponents(components)
  }
}
