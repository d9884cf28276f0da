// The file SOCKET in a shared directory: a Unix socket, or on Windows a file with the random id of a named pipe.
//
// The file is created under another name and then renamed. So it appears with its final permissions, and Node.js, which
// removes the bound path whenever it closes a listener, cannot remove the socket of the next owner.

import { once } from 'node:events'
import { constants, lstatSync, type Stats, unlinkSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import type { Server } from 'node:net'
import { noop } from '../../base/empty.ts'
import { join, socketName } from '../../disk/files.ts'
import { randomBytes as random } from '../../options/options.ts'

export interface SocketFile {
  /** The id of the named pipe; '' for a Unix socket. */
  readonly pipeId: string
  /** true: the operating system lets only accounts connect that may write the directory. */
  readonly isPrivate: boolean
  remove(): void
}

const isWindows = process.platform === 'win32'
/** The limit of macOS. Linux allows 107 bytes. Node.js cuts off a longer path without an error. */
const pathBytesMax = 103
const writableByOthers = 0o022
const sticky = 0o1000
const linuxOpenPath = 0o10000000

export const newId = (): string => Buffer.from(random(12)).toString('hex')
export const isId = (text: unknown): text is string => typeof text === 'string' && /^[0-9a-f]{24}$/.test(text)

const pipeOf = (id: string): string => `\\\\.\\pipe\\varve-${id}`

/** Makes the server listen. REQUIRES: this process holds the lock of the directory. */
export async function createSocketFile(directory: string, server: Server): Promise<SocketFile> {
  const id = newId()
  const draftName = `${socketName}-${id}`
  const draft = join(directory, draftName)
  // Without `exclusive`, the primary of node:cluster would listen in place of its worker.
  const listen = (path: string) => once(server.listen({ path, exclusive: true }), 'listening')
  try {
    if (isWindows) await listen(pipeOf(id)).then(() => fs.writeFile(draft, id))
    else await withShortPath(directory, draftName, listen)
    const created = await fs.lstat(draft)
    const isPrivate = !isWindows && (await grantAccess(draft, created, await fs.stat(directory)))
    const path = join(directory, socketName)
    await fs.rename(draft, path)
    return { pipeId: isWindows ? id : '', isPrivate, remove: removerOf(path, created) }
  } catch (error) {
    await fs.unlink(draft).catch(noop)
    throw error
  }
}

/** Calls `use` with a path to which Node.js can connect. */
export async function withAddress<Result>(
  directory: string,
  use: (path: string, pipeId: string) => Promise<Result>
): Promise<Result> {
  if (!isWindows) return withShortPath(directory, socketName, (path) => use(path, ''))
  const id = await fs.readFile(join(directory, socketName), 'latin1')
  if (!isId(id)) throw Object.assign(new Error('The file names no pipe.'), { code: 'ENOTSOCK' })
  return use(pipeOf(id), id)
}

async function withShortPath<Result>(
  directory: string,
  name: string,
  use: (path: string) => Promise<Result>
): Promise<Result> {
  const path = join(directory, name)
  if (Buffer.byteLength(path) <= pathBytesMax) return use(path)
  if (process.platform === 'linux') return withDescriptorPath(directory, 0, (short) => use(join(short, name)))
  // The temporary directory of a user of macOS has a long path itself.
  const folder = await fs.mkdtemp('/tmp/varve-')
  const link = join(folder, 'link')
  try {
    await fs.symlink(directory, link)
    return await use(join(link, name))
  } finally {
    await fs.unlink(link).catch(noop)
    await fs.rmdir(folder).catch(noop)
  }
}

async function withDescriptorPath<Result>(
  path: string,
  flags: number,
  use: (path: string) => Promise<Result>
): Promise<Result> {
  const handle = await fs.open(path, linuxOpenPath | flags)
  try {
    return await use(`/proc/self/fd/${handle.fd}`)
  } finally {
    await handle.close()
  }
}

// Lets every account connect that may write the directory. Returns whether no other account has ever been able to. The
// bits of the group also show whether an access control list lets further accounts write. No call follows a link,
// because another account may have replaced the socket by one.
async function grantAccess(path: string, socket: Stats, directory: Stats): Promise<boolean> {
  if (socket.uid === 0 && directory.uid !== 0) await fs.lchown(path, directory.uid, directory.gid).catch(noop)
  // With the sticky bit, the right to create a file gives no right to the files of the database.
  const isCommon = (directory.mode & writableByOthers) !== 0 && (directory.mode & sticky) === 0
  if (!isCommon && (socket.mode & writableByOthers) === 0) return true
  const mode = isCommon ? 0o666 : 0o600
  // Some file systems have no modes.
  if (process.platform !== 'linux') await fs.lchmod(path, mode).catch(noop)
  else await withDescriptorPath(path, constants.O_NOFOLLOW, (own) => fs.chmod(own, mode)).catch(noop)
  return false
}

// Many programs exit without `close`, and `fs.cp` refuses a directory with a socket.
const removers = new Set<() => void>()

function removeAll(): void {
  for (const remove of removers) remove()
}

function removerOf(path: string, { ino }: Stats): () => void {
  const remove = (): void => {
    if (!removers.delete(remove)) return
    if (removers.size === 0) process.off('exit', removeAll)
    try {
      if (lstatSync(path).ino === ino) unlinkSync(path)
    } catch {
      // The next owner replaces the file.
    }
  }
  if (removers.size === 0) process.on('exit', removeAll)
  removers.add(remove)
  return remove
}
