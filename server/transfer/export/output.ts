// Where an export goes: to stdout, or to a file that gets its name only when it is complete and on the disk.
import { rmSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { setImmediate } from 'node:timers/promises'
import { codeOf, exit, exitCodes, messageOf } from '../../cli/terminal/exit.ts'
import { wrote } from '../../cli/terminal/output.ts'

export type Chunks = AsyncIterable<string | Uint8Array>

export async function writeExport(file: string, chunks: Chunks): Promise<void> {
  if (file !== '-') return await replaceFile(file, chunks)
  for await (const chunk of chunks) {
    process.stdout.write(chunk)
    await wrote(process.stdout)
  }
  // An error of the last write ends the program before it reports success.
  await setImmediate()
}

const signals = ['SIGINT', 'SIGTERM'] as const

async function replaceFile(file: string, chunks: Chunks): Promise<void> {
  const draft = `${file}.${process.pid}.part`
  const fail = (error: unknown): never => {
    throw exit(exitCodes.failed, `${file} cannot be written: ${reasonOf(error)}.`)
  }
  // Exports may hold secrets, so other users of the machine cannot read them.
  const handle = await open(draft, 'wx', 0o600).catch(fail)
  const end = (signal: NodeJS.Signals): void => {
    rmSync(draft, { force: true })
    process.kill(process.pid, signal)
  }
  for (const signal of signals) process.once(signal, end)
  try {
    for await (const chunk of chunks) await handle.writeFile(chunk).catch(fail)
    await handle.sync().catch(fail)
    await handle.close().catch(fail)
    await rename(draft, file).catch(fail)
  } catch (error) {
    await handle.close().catch(() => {})
    await rm(draft, { force: true })
    throw error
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
