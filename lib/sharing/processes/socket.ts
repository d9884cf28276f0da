// Connects the processes that share a directory, and admits only those that may write it.
//
//   owner → { protocol, pid, challenge? }     other → { protocol, pid }     owner → 'welcome'
//
// The owner sends a challenge unless the permissions of the socket are proof enough. The other process then creates an
// empty file with the challenge in its name, and the owner renames it. So each has seen the other write the directory.
// Any account of Windows can take the name of a pipe whose owner has died. The name of the file therefore includes the id
// of the pipe, so that such an account cannot pass on the challenge of the next owner.

import { once } from 'node:events'
import { access, constants, rename, unlink, writeFile } from 'node:fs/promises'
import { createConnection, createServer } from 'node:net'
import { onAbort } from '../../base/abort.ts'
import { noBytes, noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { permissionFault } from '../../base/permissions.ts'
import { join, socketName } from '../../disk/files.ts'
import { Channel } from './channel.ts'
import { createSocketFile, isId, newId, type SocketFile, withAddress } from './socket-file.ts'

/** Only processes with the same number share a directory. All releases up to 0.8.0 have 1. */
export const protocolVersion = 2

const welcome = 'welcome'
/** With more connections that have not greeted, the oldest is closed. */
const strangersMax = 128

interface Greeting {
  readonly protocol: number
  readonly pid: number
  readonly challenge?: string | undefined
}

export interface Listener {
  /** Removes the socket. Admitted channels stay open. REQUIRES: the lock of the directory is still held. */
  close(): Promise<void>
}

/** The listener does not keep the process alive. REQUIRES: this process holds the lock of the directory. */
export async function listen(directory: string, onChannel: (channel: Channel) => void): Promise<Listener> {
  const strangers = new Set<Channel>()
  const server = createServer(async (socket) => {
    const channel = new Channel(socket)
    strangers.add(channel)
    if (strangers.size > strangersMax) dismiss(strangers.values().next().value as Channel)
    const isAdmitted = await creating.then((file) => admit(channel, directory, file)).catch(() => false)
    if (!isAdmitted || !strangers.delete(channel)) return dismiss(channel)
    channel.send(welcome, noBytes)
    onChannel(channel)
  })
  const dismiss = (channel: Channel): void => {
    strangers.delete(channel)
    channel.destroy()
  }
  // A failed accept, for example for lack of descriptors, leaves the server listening.
  const creating: Promise<SocketFile> = createSocketFile(directory, server.unref().on('error', noop))
  const file = await creating.catch((error: unknown) => {
    server.close()
    throw explained(error, directory, 'created')
  })
  return {
    close: async () => {
      file.remove()
      server.close()
      strangers.forEach(dismiss)
    }
  }
}

async function admit(channel: Channel, directory: string, { isPrivate, pipeId }: SocketFile): Promise<boolean> {
  const challenge = isPrivate ? undefined : newId()
  const peer = parsed(await channel.exchange(greeting(challenge)))
  if (peer?.protocol !== protocolVersion) return false
  channel.peerPid = peer.pid
  if (challenge !== undefined) await rename(...proofPaths(directory, pipeId, challenge))
  return true
}

/**
 * Waits for the owner's answer until the signal is aborted, without keeping the process alive. `onListener` is called when
 * it is certain that an owner listens. 'absent': none does, or it has closed the connection. 'silent': it has not answered.
 */
export async function connect(
  directory: string,
  signal: AbortSignal,
  onListener: () => void = noop
): Promise<Channel | 'absent' | 'silent'> {
  try {
    return await withAddress(directory, async (path, pipeId) => {
      const socket = createConnection({ path })
      const channel = new Channel(socket)
      const stopListening = onAbort(signal, () => channel.destroy())
      try {
        await once(socket, 'connect', { signal })
        onListener()
        if ((await enter(channel, directory, pipeId)) && !signal.aborted) return channel
      } catch (error) {
        channel.destroy()
        throw error
      } finally {
        stopListening()
      }
      channel.destroy()
      return signal.aborted ? 'silent' : 'absent'
    })
  } catch (error) {
    // EAGAIN: the queue of connections that the owner has not accepted is full.
    if (['ABORT_ERR', 'EAGAIN'].includes(codeOf(error))) return 'silent'
    if (['ENOENT', 'ENOTSOCK', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE'].includes(codeOf(error))) return 'absent'
    throw explained(error, directory, 'used')
  }
}

/** Rejects if the owner would refuse this account. */
export function checkAccount(directory: string): Promise<void> {
  return access(directory, constants.W_OK).catch((error: unknown) => {
    throw explained(error, directory, 'used')
  })
}

async function enter(channel: Channel, directory: string, pipeId: string): Promise<boolean> {
  const owner = parsed(await channel.exchange(undefined))
  if (owner === undefined) return false
  if (owner.protocol !== protocolVersion) {
    const text = `Process ${owner.pid} shares ${directory} with another version of varve. Stop all of its processes, then start them with one version.`
    throw new VarveError('VARVE_UNSUPPORTED', text, { file: directory })
  }
  channel.peerPid = owner.pid
  const isWelcome = async () => (await channel.exchange(greeting())) === welcome
  if (!isId(owner.challenge)) return pipeId === '' && isWelcome()
  const [created, renamed] = proofPaths(directory, pipeId, owner.challenge)
  await removed(renamed)
  await writeFile(created, '', { flag: 'wx' })
  const isAnswered = await isWelcome()
  await removed(created)
  return (await removed(renamed)) && isAnswered
}

const removed = (path: string): Promise<boolean> =>
  unlink(path).then(
    () => true,
    () => false
  )

function proofPaths(directory: string, pipeId: string, challenge: string): [created: string, renamed: string] {
  const path = join(directory, `${socketName}-${pipeId}${challenge}`)
  return [path, `${path}.seen`]
}

const greeting = (challenge?: string): string =>
  JSON.stringify({ protocol: protocolVersion, pid: process.pid, challenge } satisfies Greeting)

function parsed(text = ''): Greeting | undefined {
  try {
    const found = JSON.parse(text) as Greeting
    return Number.isInteger(found.protocol) && Number.isInteger(found.pid) ? found : undefined
  } catch {
    return undefined
  }
}

const codeOf = (error: unknown): string => String((error as NodeJS.ErrnoException).code)

function explained(cause: unknown, directory: string, verb: 'created' | 'used'): VarveError {
  if (cause instanceof VarveError) return cause
  const code = codeOf(cause)
  const file = join(directory, socketName)
  const text = `The socket ${file} cannot be ${verb} (${code}).`
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new VarveError('VARVE_DISK_FULL', `${text} Free some space on its disk.`, { cause, file })
  }
  const advice =
    permissionFault(cause, 'that', directory) ??
    'A shared database needs the right to write the directory, and a local file system that supports sockets.'
  return new VarveError('VARVE_IO_ERROR', `${text} ${advice}`, { cause, file })
}
