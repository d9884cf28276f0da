// PlainPaths: the folders of an encrypted server that have data in plain text: what a repair or a former member has set
// aside, and earlier backups. A running server adds none, so it looks only at its start and after each backup.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { backups, type Database } from '../../lib/index.ts'
import { isUrl } from '../../lib/internal/base.ts'
import { leftoversOf } from '../../lib/internal/tools.ts'

export class PlainPaths {
  readonly #database: Pick<Database, 'path' | 'stats'>
  #found: readonly string[] = []

  constructor(database: Pick<Database, 'path' | 'stats'>) {
    this.#database = database
  }

  readonly list = (): readonly string[] => this.#found.filter((path) => existsSync(path))

  /** Never rejects. A directory whose folders cannot be read counts as plain. */
  async look(backupDir: string): Promise<void> {
    const { path } = this.#database
    try {
      if (!this.#database.stats().encryption.isEncrypted) return
      const found = (await leftoversOf(path)).flatMap((one) => (one.isPlain ? one.path : []))
      for (const dir of new Set([join(path, 'backup'), backupDir])) {
        const listed = isUrl(dir) ? [] : await backups(dir).catch(() => [])
        if (listed.some(({ error, isEncrypted }) => error === undefined && !isEncrypted)) found.push(dir)
      }
      this.#found = found
    } catch {
      this.#found = [path]
    }
  }
}
