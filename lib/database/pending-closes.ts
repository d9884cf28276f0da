// Lets `open` wait for a `close` of the same directory in this process. While nothing closes, that costs no system call.
//
// The closes of this thread are listed, so every kind of open waits for them. Those of other threads hold a Web Lock,
// which an open asks for only when it has found the directory locked.

import native from '#native'
import { sleep } from '../base/clock.ts'
import { noop } from '../base/empty.ts'
import { lockAdvice, VarveError } from '../base/errors.ts'
import { threadState } from '../base/thread-state.ts'
import { keepAliveTimers } from '../base/timers.ts'
import { Disk } from '../disk/fs.ts'
import { type OpenOptions, realEnvironment } from '../options/options.ts'

/** Other versions of varve use these objects too, so the fields must stay. */
interface PendingClose {
  readonly directory: string
  /** It never rejects. */
  readonly ended: Promise<void>
  /** The device and inode of the directory, once an open has asked for them. */
  place?: Promise<string | undefined>
}

const pending = threadState('pending closes', () => new Set<PendingClose>())
/** All closes share this lock. */
const lockName = 'varve.closing'
const pauseMs = 10

// Web Locks take a millisecond to load, so a program that has not loaded the code of workers goes without them.
function locksOfThreads(): typeof navigator.locks | undefined {
  const { moduleLoadList } = process as { moduleLoadList?: string[] }
  return moduleLoadList?.includes('NativeModule internal/worker') === false ? undefined : globalThis.navigator?.locks
}

export function noteClose(directory: string, closed: Promise<void>): void {
  // This runs before the caller of `close` continues, so its next open finds nothing to compare.
  const forget = (): void => void pending.delete(close)
  const close: PendingClose = { directory, ended: closed.then(forget, forget) }
  pending.add(close)
  locksOfThreads()
    ?.request(lockName, { mode: 'shared' }, () => close.ended)
    .catch(noop)
}

type Open<Opened> = (path: string, options: OpenOptions | undefined) => Promise<Opened>

/** Calls `open` when the closes of the directory that have begun are over. */
export async function afterCloses<Opened>(
  path: string,
  options: OpenOptions | undefined,
  open: Open<Opened>
): Promise<Opened> {
  try {
    return await open(pending.size === 0 ? path : await awaitOwnThread(path), options)
  } catch (error) {
    if (!isLockedHere(error)) throw error
    // An adapter begins the close of its database a little after its own.
    const closes = Promise.allSettled([awaitOwnThread(error.file), locksOfThreads()?.request(lockName, noop)])
    return retryDuring(closes, () => open(error.file, { ...options, lockTimeoutMs: 0 }))
  }
}

/** Resolves to the absolute path, because the process may change its working directory meanwhile. */
async function awaitOwnThread(path: string): Promise<string> {
  const { fs, executor } = realEnvironment()
  try {
    const disk = new Disk(fs, executor)
    const directory = disk.absolute(path)
    const placeOf = (one: string) => disk.stat(one).then(({ device, inode }) => `${device} ${inode}`, noop)
    const place = placeOf(directory)
    const awaitIfSame = async (close: PendingClose): Promise<void> => {
      close.place ??= placeOf(close.directory) as Promise<string | undefined>
      const [theirs, ours] = await Promise.all([close.place, place])
      if (close.directory === directory || (ours !== undefined && theirs === ours)) await close.ended
    }
    await Promise.all([place, ...[...pending].map(awaitIfSame)])
    return directory
  } finally {
    native.release(executor)
  }
}

const isLockedHere = (error: unknown): error is VarveError & { readonly file: string } =>
  error instanceof VarveError &&
  error.message.endsWith(lockAdvice) &&
  error.message.includes(`, by process ${process.pid} `)

// The closes of other directories may take longer, so it does not wait for `closes` alone.
async function retryDuring<Opened>(closes: Promise<unknown>, open: () => Promise<Opened>): Promise<Opened> {
  let isOver = false
  const over = closes.then(() => {
    isOver = true
  })
  for (;;) {
    await Promise.race([over, sleep(keepAliveTimers, pauseMs)])
    const isLast = isOver
    try {
      return await open()
    } catch (error) {
      if (isLast || !isLockedHere(error)) throw error
    }
  }
}
