// Listens on a Unix socket, and takes care of its file.
//
// 1. The file is never accessible to more accounts than its mode allows.
// 2. A socket on which nothing listens, as a crash leaves it, is replaced. No other file is ever removed.
// 3. The file is removed when the listener closes.
import { chmodSync, lstatSync, rmSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, resolve } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import { socketPathFault } from './addresses.ts'
import type { Listener } from './connection.ts'

export interface SocketOptions {
  readonly path: string
  /** The permissions of the file. Default: 0o600. */
  readonly mode?: number | undefined
}

export interface SocketListener extends Listener {
  /** Absolute. */
  readonly path: string
  readonly mode: number
}

/** `listen` has to create the file before its first `await`. Rejects with a message for the user. */
export async function listenOnSocket(
  { path: given, mode = 0o600 }: SocketOptions,
  listen: (path: string) => Promise<Listener>
): Promise<SocketListener> {
  const path = given && resolve(given)
  const fault = socketPathFault(path)
  if (fault !== undefined) throw new Error(fault)
  let listener: Listener | undefined
  try {
    // The named pipes of Windows have no file.
    if (process.platform === 'win32') return withFile(await listen(path), { path, mode }, () => {})
    await removeStale(path)
    listener = await privately(() => listen(path))
    chmodSync(path, mode)
    const { ino } = statSync(path)
    return withFile(listener, { path, mode }, () => removeOwn(path, ino))
  } catch (error) {
    await listener?.close()
    throw explained(error as NodeJS.ErrnoException, path)
  }
}

function withFile(listener: Listener, file: { path: string; mode: number }, remove: () => void): SocketListener {
  let closed: Promise<void> | undefined
  return {
    ...file,
    address: undefined,
    limit: (connectionsMax) => listener.limit(connectionsMax),
    close: () => {
      if (closed === undefined) remove()
      closed ??= listener.close()
      return closed
    }
  }
}

async function removeStale(path: string): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false })
  if (found === undefined) {
    // Node.js reports a missing directory as EACCES.
    statSync(dirname(path))
    return
  }
  if (!found.isSocket()) throw new Error(`${path} exists and is not a socket. Remove it, or choose another path.`)
  const failure = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    const probe = connect({ path }, () => resolve(void probe.destroy())).once('error', resolve)
  })
  // Otherwise a server listens there, and the attempt to listen fails with EADDRINUSE.
  if (failure?.code === 'ECONNREFUSED') rmSync(path, { force: true })
}

/** Only the main thread can change the mask. */
function privately<Result>(create: () => Result): Result {
  if (!isMainThread) return create()
  const mask = process.umask(0o077)
  try {
    return create()
  } finally {
    process.umask(mask)
  }
}

function removeOwn(path: string, ino: number): void {
  try {
    if (lstatSync(path).ino === ino) rmSync(path)
  } catch {
    // The next start replaces the file.
  }
}

function explained(error: NodeJS.ErrnoException, path: string): Error {
  const because = (text: string): Error => new Error(text, { cause: error })
  switch (error.code) {
    case 'EADDRINUSE':
      return because(`The socket ${path} is in use. Is varve running already? Choose another path.`)
    case 'ENOENT':
    case 'ENOTDIR':
      return because(`The socket ${path} cannot be created, because there is no directory ${dirname(path)}. Create it.`)
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return because(`The socket ${path} cannot be created. Choose a directory to which this user may write.`)
    default:
      return error
  }
}
