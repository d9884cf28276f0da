// A RESP connection as a function that resolves with plain values. Calls may overlap, and are then pipelined.
import { once } from 'node:events'
import { connect } from 'node:net'
import { Push, ReplyError, ReplyParser, type ReplyValue } from '../../../../server/protocol/resp-replies.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { bytesOf } from '../../support/resp-peer.ts'

export type Words = readonly (string | number | Buffer)[]

export interface Call {
  /** An error is its text after a minus, and a map is a list of pairs. */
  (...words: Words): Promise<unknown>
  /** The pushes of RESP3 so far. */
  readonly pushes: unknown[]
  /** The first byte of the last chunk that began a reply. */
  readonly lastType: () => string
}

function plain(value: ReplyValue): unknown {
  if (Buffer.isBuffer(value)) return value.toString('latin1')
  if (value instanceof ReplyError) return `-${value.code} ${value.message}`
  if (value instanceof Map) return [...value].map((pair) => pair.map(plain))
  return Array.isArray(value) ? value.map(plain) : value
}

export const requestOf = (words: Words): Buffer =>
  bytesOf(words.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word), 'latin1'))))

/** The connection closes at the end of the test. */
export async function callOf(port: number): Promise<Call> {
  const socket = connect(port, '127.0.0.1').setNoDelay(true)
  atEnd(() => socket.destroy())
  await once(socket, 'connect')
  const parser = new ReplyParser()
  const waiting: ((reply: unknown) => void)[] = []
  const pushes: unknown[] = []
  let lastType = ''
  socket.on('data', (chunk: Buffer) => {
    if (!parser.isUnfinished) lastType = chunk.toString('latin1', 0, 1)
    for (const reply of parser.push(chunk)) {
      if (!(reply instanceof Push)) waiting.shift()?.(plain(reply))
      else if (/subscribe$/.test(String(reply.items[0]))) waiting.shift()?.(plain(reply.items))
      else pushes.push(plain(reply.items))
    }
  })
  socket.on('error', () => {})
  socket.on('close', () => {
    for (const resolve of waiting.splice(0)) resolve('-CLOSED')
  })
  const call = (...words: Words) =>
    new Promise((resolve) => {
      if (socket.destroyed) return resolve('-CLOSED')
      waiting.push(resolve)
      socket.write(requestOf(words))
    })
  return Object.assign(call, { pushes, lastType: () => lastType })
}

/** The first word of an error, such as `-WRONGTYPE`; 'done' for any other reply. */
export const outcomeOf = (reply: unknown): string =>
  /^-[A-Z_]+/.exec(typeof reply === 'string' ? reply : '')?.[0] ?? 'done'
