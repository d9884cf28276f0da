// The closed-server stub answers clients that would wait forever for a closed server. It answers each command with an
// error, and keeps the process alive only while an answer is due.
//
// BullMQ's workers are such clients. If their connection ends instead, `close()` of a worker with an active job repeats
// its last command in an endless chain of microtasks, which stops the event loop.
import { timers } from '../../lib/internal/store.ts'
import { MemorySocket } from '../base/net/memory-socket.ts'
import { errorReply, ok } from '../base/protocol/reply.ts'
import { RespCodec } from '../base/protocol/resp.ts'
import { defaultLimits } from '../core/connection/limits.ts'

/** A worker that stays open asks again at once. */
const delayMs = 100
/** ioredis would connect again and again if these failed. */
const accepted = ['HELLO', 'AUTH', 'SELECT', 'CLIENT', 'QUIT']
const closed = errorReply('The server is closed. Start another one with serve().')

export function dialClosedServerStub(): MemorySocket {
  const { client, server } = MemorySocket.pair()
  const codec = new RespCodec(defaultLimits)
  server.on('end', () => server.end())
  server.on('data', (chunk: Buffer) => {
    const names = codec.push(chunk).map((request) => (request.kind === 'request' ? request.name : ''))
    const answer = (): void => {
      if (server.writable) server.write(codec.encode(names.map((name) => (accepted.includes(name) ? ok : closed))))
      if (names.includes('QUIT')) server.end()
    }
    timers.after(delayMs, answer, true)
  })
  return client.unref()
}
