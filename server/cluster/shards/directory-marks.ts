// Two files in the data directory of a member, for facts that its group must not replicate.
//
//   shard.inode   has its own inode number, which a copy of the file does not get
//   shard.lost    has the message with which controller/loss-check.ts has stopped a directory from before its shard
import { open, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { noop } from '../../../lib/internal/base.ts'
import type { MemberDirectory } from './links/context.ts'

const textAt = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '')

/** Without the file, as on a full disk, only the answer of its original shows that a directory is a copy. */
export async function openDirectory(directory: string): Promise<MemberDirectory & { close(): Promise<void> }> {
  const path = join(directory, 'shard.inode')
  const [noted, file] = await Promise.all([textAt(path), stat(path, { bigint: true }).catch(() => undefined)])
  const isOwn = noted === String(file?.ino)
  let written = isOwn ? Promise.resolve() : undefined
  return {
    isCopy: noted !== '' && !isOwn,
    adopt: () => {
      written ??= writeInode(path).catch(noop)
    },
    close: async () => written
  }
}

async function writeInode(path: string): Promise<void> {
  await using file = await open(path, 'w')
  await file.writeFile(String((await file.stat({ bigint: true })).ino))
  await file.sync()
}

const lossPath = (directory: string): string => join(directory, 'shard.lost')

export const noteLoss = (directory: string, message: string): Promise<void> =>
  writeFile(lossPath(directory), message, { flush: true }).catch(noop)

export async function notedLoss(directory: string): Promise<string | undefined> {
  const message = await textAt(lossPath(directory))
  return message === '' ? undefined : `${message} To have this checked again, delete ${lossPath(directory)}.`
}
