// TemporaryDirectory: a directory that only this user can read, and that is also removed if a signal ends the program.
import { mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const exitBy = (signal: (typeof signals)[number]): never => process.exit(128 + constants.signals[signal])

// After a signal, the threads of a database may still add files. The retries of rmSync do not list the directory again.
function removeAll(path: string, attempts = 10): void {
  try {
    rmSync(path, { recursive: true, force: true, maxRetries: 3 })
  } catch (error) {
    if (attempts === 1 || (error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error
    removeAll(path, attempts - 1)
  }
}

export class TemporaryDirectory {
  readonly path: string

  constructor(parent: string = tmpdir(), command = 'import') {
    this.path = mkdtempSync(join(parent, `varve-${command}-`))
    process.on('exit', this.remove)
    for (const signal of signals) process.on(signal, exitBy)
  }

  readonly remove = (): void => {
    process.off('exit', this.remove)
    removeAll(this.path)
    for (const signal of signals) process.off(signal, exitBy)
  }
}
