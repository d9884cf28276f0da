// Replaces a file as a whole: readers see its old or its new content, also after a crash. The content goes to a
// temporary file beside it, which is synced and then renamed.
import { chmodSync, existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { type FileHandle, open, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { syncDirectory } from './sync-directory.ts'

type Content = string | AsyncIterable<string | Uint8Array>

/** Other processes may replace the same file at the same time. */
export const temporaryPathOf = (path: string): string => `${path}.${process.pid}.part`

/** Only this account can read the new file. */
export async function replaceFile(path: string, content: Content): Promise<void> {
  const temporary = temporaryPathOf(path)
  await writeAndRename(await open(temporary, 'wx', 0o600), content, temporary, path)
}

/**
 * For a file in a data directory, which one process writes. Each call overwrites what a crash has left of the one
 * before, and the new content is durable when it resolves.
 */
export async function replaceDataFile(directory: string, name: string, text: string): Promise<void> {
  const path = join(directory, name)
  await writeAndRename(await open(`${path}.new`, 'w'), text, `${path}.new`, path)
  await syncDirectory(directory)
}

async function writeAndRename(file: FileHandle, content: Content, temporary: string, path: string): Promise<void> {
  try {
    await writeFile(file, content)
    await file.sync()
    await file.close()
    await rename(temporary, path)
  } catch (error) {
    await file.close().catch(() => undefined)
    await rm(temporary).catch(() => undefined)
    throw error
  }
}

/** For a short text. A given `mode` applies regardless of the umask. */
export function replaceFileSync(path: string, text: string, mode?: number): void {
  const temporary = temporaryPathOf(path)
  try {
    writeFileSync(temporary, text, { flush: true })
    if (mode !== undefined) chmodSync(temporary, mode)
    renameSync(temporary, path)
  } finally {
    if (existsSync(temporary)) rmSync(temporary)
  }
}
