// Where an export goes: to stdout, or to a file that gets its name only when it is complete and on the disk.
import { rmSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { replaceFile, temporaryPathOf } from '../../base/files/replace-file.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { wrote } from '../../tooling/terminal/output.ts'

export type Chunks = AsyncIterable<string | Uint8Array>

export async function writeExport(file: string, chunks: Chunks): Promise<void> {
  if (file !== '-') return await writeToFile(file, chunks)
  for await (const chunk of chunks) {
    process.stdout.write(chunk)
    await wrote(process.stdout)
  }
  // An error of the last write ends the program before it reports success.
  await setImmediate()
}

const signals = ['SIGINT', 'SIGTERM'] as const

async function writeToFile(file: string, chunks: Chunks): Promise<void> {
  let hasSourceFailed = false
  async function* watched(): Chunks {
    try {
      yield* chunks
    } catch (error) {
      hasSourceFailed = true
      throw error
    }
  }
  const end = (signal: NodeJS.Signals): void => {
    rmSync(temporaryPathOf(file), { force: true })
    process.kill(process.pid, signal)
  }
  for (const signal of signals) process.once(signal, end)
  try {
    await replaceFile(file, watched())
  } catch (error) {
    throw hasSourceFailed ? error : exit(exitCodes.failed, `${file} cannot be written: ${reasonOf(error)}.`)
  } finally {
    for (const signal of signals) process.off(signal, end)
  }
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such directory',
  ENOSPC: 'the disk is full',
  EISDIR: 'it is a directory'
}

const reasonOf = (error: unknown): string => reasons[codeOf(error)] ?? messageOf(error)
