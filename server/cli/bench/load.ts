// The load of `varve bench`. Each connection sends a batch of pipelined requests, waits for all replies, then sends the
// next batch. redis-benchmark does the same, so the figures are comparable.
import type { Socket } from 'node:net'
import { ReplyError, ReplyParser } from '../../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../../base/protocol/resp-requests.ts'
import { dial, type Target, Wire } from '../../tooling/connection/wire.ts'
import { Latencies } from './latency.ts'

export interface Load {
  readonly clients: number
  /** Unanswered requests per connection. */
  readonly pipeline: number
  readonly requests: number
}

/** A server, which gets an equal share of the connections. */
export interface Site {
  readonly target: Target
  /** Makes the arguments of its next request. */
  readonly next: () => readonly RequestArgument[]
}

export interface LoadResult {
  readonly requests: number
  readonly seconds: number
  readonly latencies: Latencies
}

export async function runLoad(
  sites: readonly Site[],
  load: Load,
  onProgress: (done: number) => void
): Promise<LoadResult> {
  const latencies = new Latencies()
  const state = { left: load.requests, done: 0 }
  const siteOf = (client: number): Site => sites[client % sites.length] as Site
  const clients = await Promise.all(Array.from({ length: load.clients }, (_, i) => openLoggedIn(siteOf(i).target)))
  const start = performance.now()
  try {
    await Promise.all(
      clients.map((socket, i) =>
        keepBusy(socket, { ...load, ...siteOf(i) }, state, (ms, count) => {
          latencies.add(ms, count)
          onProgress(state.done)
        })
      )
    )
  } finally {
    for (const socket of clients) socket.destroy()
  }
  return { requests: state.done, seconds: (performance.now() - start) / 1000, latencies }
}

/** Returns a plain socket instead of a `Wire`: a promise per request would distort the measurement. */
async function openLoggedIn(target: Target): Promise<Socket> {
  const socket = await dial(target, 10_000)
  socket.setNoDelay(true)
  socket.setTimeout(0)
  const { user, password, database = 0 } = target
  if (user !== undefined) await prepare(socket, ['AUTH', user, password ?? ''], 'ERR_AUTH')
  if (database !== 0) await prepare(socket, ['SELECT', database], 'ERR_REPLY')
  return socket
}

/** Sends one request. If it is refused, the error has this code. */
async function prepare(socket: Socket, request: readonly RequestArgument[], code: string): Promise<void> {
  const parser = new ReplyParser()
  socket.write(encodeRequest(request))
  await new Promise<void>((resolve, reject) => {
    socket.once('close', () => reject(new Error('the server closed the connection')))
    const receive = (chunk: Buffer): void => {
      const [reply] = parser.push(chunk)
      if (reply === undefined) return
      socket.off('data', receive)
      if (reply instanceof ReplyError) reject(Object.assign(new Error(reply.message), { code }))
      else resolve()
    }
    socket.on('data', receive)
  })
}

function keepBusy(
  socket: Socket,
  { pipeline, next }: Load & Site,
  state: { left: number; done: number },
  onBatch: (ms: number, count: number) => void
): Promise<void> {
  const parser = new ReplyParser()
  let waiting = 0
  let batch = 0
  let sentMs = 0
  return new Promise((resolve, reject) => {
    const send = (): void => {
      batch = Math.min(pipeline, state.left)
      if (batch === 0) {
        resolve()
        return
      }
      state.left -= batch
      waiting = batch
      sentMs = performance.now()
      if (batch === 1) socket.write(encodeRequest(next()))
      else socket.write(Buffer.concat(Array.from({ length: batch }, () => encodeRequest(next()))))
    }
    const receive = (chunk: Buffer): void => {
      for (const reply of parser.push(chunk)) {
        if (reply instanceof ReplyError) throw Object.assign(new Error(reply.message), { code: 'ERR_REPLY' })
        waiting--
      }
      if (waiting > 0) return
      state.done += batch
      onBatch(performance.now() - sentMs, batch)
      send()
    }
    socket.on('data', (chunk: Buffer) => {
      try {
        receive(chunk)
      } catch (error) {
        reject(error)
      }
    })
    socket.once('error', reject)
    socket.once('close', () =>
      reject(Object.assign(new Error('the server closed the connection'), { code: 'ERR_CLOSED' }))
    )
    send()
  })
}

/** Runs `work` with a connection of its own, which is closed afterwards. */
export async function withWire<T>(target: Target, work: (wire: Wire) => Promise<T>): Promise<T> {
  await using wire = await Wire.connect(target)
  return await work(wire)
}
