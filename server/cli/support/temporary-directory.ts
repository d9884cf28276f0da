// TemporaryDirectory: a directory that only this user can read, and that is also removed if a signal ends the program.
import { mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const exitBy = (signal: (typeof signals)[number]): never => process.exit(128 + constants.signals[signal])

export class TemporaryDirectory {
  readonly path: string

  constructor(parent: string = tmpdir()) {
    this.path = mkdtempSync(join(parent, 'varve-import-'))
    process.on('exit', this.remove)
    for (const signal of signals) process.on(signal, exitBy)
  }

  readonly remove = (): void => {
    process.off('exit', this.remove)
    // After a signal, the threads of a database may still add files.
    rmSync(this.path, { recursive: true, force: true, maxRetries: 3 })
    for (const signal of signals) process.off(signal, exitBy)
  }
}
