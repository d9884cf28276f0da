// A working copy of a directory of LevelDB or RocksDB. Opening such a database rewrites its log and manifest and may
// compact it, so an import opens a copy. Tables never change, so the copy only links to them.
import { accessSync, constants, copyFileSync, linkSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { TemporaryDirectory } from '../../../cli/local/temporary-directory.ts'

const tablePattern = /^(\d+)\.(ldb|sst|blob)$/
const logPattern = /^(\d+)\.log$/

export class LevelCopy {
  readonly #directory = new TemporaryDirectory()
  readonly path = this.#directory.path

  /** `directory` must be absolute. */
  fill(directory: string): void {
    const names = readdirSync(directory)
    const firstLog = Math.min(...names.flatMap((name) => logPattern.exec(name)?.[1] ?? []).map(Number))
    for (const name of names) {
      const [from, to] = [join(directory, name), join(this.path, name)]
      // A newer table may be left over from a crash. The store would reuse its name, and write through a link.
      const isOldTable = Number(tablePattern.exec(name)?.[1]) < firstLog
      // The shared LOCK keeps a program from changing the database meanwhile.
      if (isOldTable || (name === 'LOCK' && isWritable(from))) linkOrCopy(from, to)
      else if (tablePattern.test(name) || logPattern.test(name) || /^(CURRENT|MANIFEST-\d+)$/.test(name)) {
        copyFileSync(from, to)
      }
    }
  }

  remove(): void {
    this.#directory.remove()
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}

// Symbolic links need a privilege on Windows, and hard links one file system.
function linkOrCopy(from: string, to: string): void {
  for (const link of [symlinkSync, linkSync]) {
    try {
      link(from, to)
      return
    } catch {
      // The next way is tried.
    }
  }
  copyFileSync(from, to)
}
