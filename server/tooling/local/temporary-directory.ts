// The temporary directory of a command. It is also removed if an exit or a signal ends the program.
import { constants } from 'node:os'
import { TemporaryDirectory } from '../../../lib/internal/tools.ts'

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const exitBy = (signal: (typeof signals)[number]): never => process.exit(128 + constants.signals[signal])

export interface CommandDirectory {
  readonly path: string
  readonly remove: () => void
}

export async function commandDirectory(parent?: string): Promise<CommandDirectory> {
  const directory = await TemporaryDirectory.create(parent)
  const remove = (): void => {
    process.off('exit', remove)
    directory.removeNow()
    for (const signal of signals) process.off(signal, exitBy)
  }
  process.on('exit', remove)
  for (const signal of signals) process.on(signal, exitBy)
  return { path: directory.path, remove }
}
