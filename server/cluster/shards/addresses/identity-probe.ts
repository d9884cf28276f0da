// Asks the server at an address for clients whether it belongs to a shard. The server may be anything, so the probe
// sends no password and accepts any certificate.

import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { lacksCommand } from '../../../base/protocol/not-executed.ts'
import { ReplyError, ReplyParser } from '../../../base/protocol/resp-replies.ts'
import { encodeRequest } from '../../../base/protocol/resp-requests.ts'
import { realEnvironment } from '../../../client/environment.ts'

export interface ProbedAddress {
  readonly host: string
  readonly port: number
  readonly tls: boolean
  readonly mapId: string
  readonly shardId: string
}

/** `unclear` includes silence, and any other error than that of an unknown command. */
export type Finding = 'shard' | 'stranger' | 'closed' | 'unclear'

export interface ProbeOptions {
  /** For a server that demands a certificate of its clients. */
  readonly certificates: SecureContextOptions | undefined
  readonly signal: AbortSignal
}

const answerMsMax = 5_000
const replyBytesMax = 4 * 2 ** 20

/** Never rejects. A stranger need not have the TLS settings of the member, so the probe also tries the other ones. */
export async function probeIdentity(address: ProbedAddress, options: ProbeOptions): Promise<Finding> {
  const finding = await attempt(address, options)
  return finding ?? (await attempt({ ...address, tls: !address.tls }, options)) ?? 'unclear'
}

/** Undefined if the connection was accepted, but brought no reply. */
async function attempt(address: ProbedAddress, { certificates, signal }: ProbeOptions): Promise<Finding | undefined> {
  const { host, port, tls } = address
  let socket: Socket | undefined
  let isConnected = false
  const end = (): void => void socket?.destroy(new Error('The probe has ended.'))
  const cancel = realEnvironment.after(answerMsMax, end)
  signal.addEventListener('abort', end)
  try {
    signal.throwIfAborted()
    socket = realEnvironment.dial({ host, port, tls: tls ? { ...certificates, rejectUnauthorized: false } : undefined })
    await once(
      socket.on('error', () => {}),
      'connect'
    )
    isConnected = true
    return await converse(socket, address)
  } catch (error) {
    if (isConnected) return undefined
    return fieldsOf(error)['code'] === 'ECONNREFUSED' ? 'closed' : 'unclear'
  } finally {
    cancel()
    signal.removeEventListener('abort', end)
    socket?.destroy()
  }
}

async function converse(socket: Socket, { mapId, shardId }: ProbedAddress): Promise<Finding | undefined> {
  const parser = new ReplyParser()
  socket.write(encodeRequest(['VARVE.SHARDS', 'BELONGS', mapId, shardId]))
  for await (const chunk of socket) {
    if (socket.bytesRead > replyBytesMax) break
    const [reply] = parser.push(chunk)
    if (reply === undefined) continue
    // A connection to a closed port of this machine can reach itself, and then returns the request.
    if (Array.isArray(reply)) return 'unclear'
    if (!(reply instanceof ReplyError)) return reply === 1 ? 'shard' : 'stranger'
    // Redis looks a command up before it demands a login.
    return lacksCommand(reply.code, reply.message) ? 'stranger' : 'unclear'
  }
  return undefined
}
