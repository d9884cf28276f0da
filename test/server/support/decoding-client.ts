// DecodingClient: a RESP client that returns decoded replies and never repeats a request. Calls may overlap, and are
// then pipelined. `callOf` makes a function of it that resolves with plain values.
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Push, ReplyError, ReplyParser, type ReplyValue } from '../../../server/base/protocol/resp-replies.ts'
import { encodeRequest } from '../../../server/base/protocol/resp-requests.ts'
import { atEnd } from '../../support/cleanup.ts'
import { requestOf, socketTo, type Target } from './raw-client.ts'

export class DecodingClient {
  readonly socket: Socket
  /** The pushes of RESP3 so far, as plain values. */
  readonly pushes: unknown[] = []
  /** The first byte of the last chunk that began a reply. */
  lastType = ''
  readonly #timeoutMs: number | undefined
  readonly #parser = new ReplyParser()
  readonly #waiting: ((reply: ReplyValue | undefined) => void)[] = []

  /** The connection closes if a call takes longer than `timeoutMs`. */
  constructor(target: Target, timeoutMs?: number) {
    this.#timeoutMs = timeoutMs
    this.socket = socketTo(target)
      .on('data', (chunk: Buffer) => this.#receive(chunk))
      .on('error', () => {})
      .on('close', () => {
        for (const resolve of this.#waiting.splice(0)) resolve(undefined)
      })
  }

  /** Returns undefined if the connection closes before the last reply. */
  async ask(requests: readonly Parameters<typeof encodeRequest>[0][]): Promise<readonly ReplyValue[] | undefined> {
    if (this.socket.destroyed) return undefined
    const timer = this.#timeoutMs === undefined ? undefined : setTimeout(() => this.close(), this.#timeoutMs)
    this.socket.write(Buffer.concat(requests.map(encodeRequest)))
    const next = () => new Promise<ReplyValue | undefined>((resolve) => this.#waiting.push(resolve))
    const replies = await Promise.all(requests.map(next))
    clearTimeout(timer)
    return replies.every((reply) => reply !== undefined) ? replies : undefined
  }

  close(): void {
    this.socket.destroy()
  }

  #receive(chunk: Buffer): void {
    if (!this.#parser.isUnfinished) this.lastType = chunk.toString('latin1', 0, 1)
    for (const reply of this.#parser.push(chunk)) {
      if (!(reply instanceof Push)) this.#waiting.shift()?.(reply)
      else if (/subscribe$/.test(String(reply.items[0]))) this.#waiting.shift()?.(reply.items)
      else this.pushes.push(plain(reply.items))
    }
  }
}

export type Words = readonly (string | number | Buffer)[]

export interface Call {
  /** An error is its text after a minus, and a map is a list of pairs. */
  (...words: Words): Promise<unknown>
  readonly pushes: unknown[]
  readonly lastType: () => string
}

function plain(value: ReplyValue): unknown {
  if (Buffer.isBuffer(value)) return value.toString('latin1')
  if (value instanceof ReplyError) return `-${`${value.code} ${value.message}`.trimStart()}`
  if (value instanceof Map) return [...value].map((pair) => pair.map(plain))
  return Array.isArray(value) ? value.map(plain) : value
}

/** The connection closes at the end of the test. */
export async function callOf(port: number): Promise<Call> {
  const client = new DecodingClient({ port })
  atEnd(() => client.close())
  await once(client.socket, 'connect')
  const call = async (...words: Words): Promise<unknown> => {
    const [reply = '-CLOSED'] = (await client.ask([requestOf(...words)])) ?? []
    return plain(reply)
  }
  return Object.assign(call, { pushes: client.pushes, lastType: () => client.lastType })
}

/** The reply to one request on a new connection, as text. Rejects if it is an error or does not arrive. */
export async function callOnce({ port }: { readonly port: number }, ...words: readonly string[]): Promise<string> {
  const client = new DecodingClient({ port })
  const [reply] = (await client.ask([words])) ?? []
  client.close()
  if (reply === undefined) throw new Error(`Port ${port} did not answer ${words[0]}.`)
  if (reply instanceof ReplyError) throw new Error(`${reply.code} ${reply.message}`)
  return String(reply)
}

/** The first word of an error, such as `-WRONGTYPE`; 'done' for any other reply. */
export const outcomeOf = (reply: unknown): string =>
  /^-[A-Z_]+/.exec(typeof reply === 'string' ? reply : '')?.[0] ?? 'done'
