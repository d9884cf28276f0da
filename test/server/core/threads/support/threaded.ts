// Servers whose sockets are all on I/O threads, and ways to tell that a request has bypassed its connection.
import { readSync, writeSync } from 'node:fs'
import { expect } from 'vitest'
import type { DatabaseStore } from '../../../../../server/core/store/stand-alone.ts'
import type { Server, ServerOptions } from '../../../../../server/start/server.ts'
import { type Ask, connectTo } from '../../../support/ask.ts'
import { endOfReply, respOf } from '../../../support/raw-client.ts'
import { databaseStore, served } from '../../../support/served.ts'

const forced = Symbol.for('varve.io-threads')
/** A request that is left to the blocked main thread never gets a reply. */
const patienceMs = 20_000

export async function withThreads<Result>(count: number, start: () => Promise<Result>): Promise<Result> {
  const before: unknown = Reflect.get(globalThis, forced)
  Reflect.set(globalThis, forced, count)
  try {
    return await start()
  } finally {
    if (before === undefined) Reflect.deleteProperty(globalThis, forced)
    else Reflect.set(globalThis, forced, before)
  }
}

export interface Threaded {
  readonly server: Server
  readonly store: DatabaseStore
  readonly admin: Ask
  /** A new connection, which has a lease after the replies to these requests. */
  connect(...lines: readonly string[]): Promise<Ask>
}

/** The slow log is off, because a thread leaves a read that happens to be slow to the main thread. */
export async function threaded(options: Partial<ServerOptions> = {}, threads = 1): Promise<Threaded> {
  const store = (options.store as DatabaseStore | undefined) ?? (await databaseStore())
  const server = await withThreads(threads, () => served({ ...options, store }))
  const connect = async (...lines: readonly string[]): Promise<Ask> => {
    const ask = await connectTo(server.address)
    for (const line of [...lines, 'PING']) expect(await ask(line)).not.toMatch(/^-/)
    return ask
  }
  return { server, store, connect, admin: await connect('CONFIG SET slowlog-log-slower-than -1') }
}

export const chunkOf = (...lines: readonly string[]): Buffer =>
  Buffer.concat(lines.map((line) => respOf(...line.split(' '))))

/** Sends the requests as one chunk, and blocks the main thread until their replies are there. So a thread has answered them. */
export function askThread({ peer }: Ask, ...lines: readonly string[]): string[] {
  const { fd } = Reflect.get(peer.socket, '_handle') as { fd: number }
  const received = Buffer.alloc(2 ** 16)
  const pause = new Int32Array(new SharedArrayBuffer(4))
  const replies: string[] = []
  writeSync(fd, chunkOf(...lines))
  for (let start = 0, length = 0, waitedMs = 0; replies.length < lines.length;) {
    const end = endOfReply(received.subarray(0, length), start)
    if (end !== -1) {
      replies.push(received.toString('latin1', start, end - 2).replaceAll('\r\n', ' '))
      start = end
      continue
    }
    if (++waitedMs > patienceMs) throw new Error(`No thread has answered ${lines.join(', ')}.`)
    try {
      length += readSync(fd, received, length, received.length - length, null)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
      Atomics.wait(pause, 0, 0, 1)
    }
  }
  return replies
}
