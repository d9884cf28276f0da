// Short forms of RawClient, for tests that read like a dialogue.
import { expect } from 'vitest'
import { atEnd } from '../../support/cleanup.ts'
import { RawClient, requestOf, respOf, type Target } from './raw-client.ts'

export interface Ask {
  /** Sends the words of `line`, then each of `more` as one argument. Line ends in the reply become spaces. */
  (line: string, ...more: readonly (string | number)[]): Promise<string>
  /** Waits for one more reply or message. */
  next(): Promise<string>
  readonly peer: RawClient
}

const oneLine = ([reply = '']: readonly string[]): string => reply.slice(0, -2).replaceAll('\r\n', ' ')

/** The connection closes at the end of the test. */
export async function peerAt(...args: Parameters<typeof RawClient.connect>): Promise<RawClient> {
  const peer = await RawClient.connect(...args)
  atEnd(() => peer.close())
  return peer
}

/** The bytes of the reply to one request on a new connection; undefined if the server does not answer. */
export async function askOnce(target: Target, ...words: readonly string[]): Promise<string | undefined> {
  using peer = await RawClient.tryConnect(target)
  return await peer?.tryAsk(requestOf(...words))
}

/** Sends a request, and expects that the next bytes are exactly `reply`. A string is split into words. */
export async function expectReply(
  client: RawClient,
  request: string | readonly string[],
  reply: string
): Promise<void> {
  const words = typeof request === 'string' ? request.split(' ') : request
  expect(await client.exchange(respOf(...words).toString(), reply)).toBe(reply)
}

/** Sends the words of each line as a request, all at once. Line ends in the replies become spaces. */
export async function askLines(peer: RawClient, ...lines: readonly string[]): Promise<string[]> {
  const replies = await peer.ask(lines.map((line) => requestOf(...line.split(' '))))
  return replies.map((reply) => reply.trimEnd().replaceAll('\r\n', ' '))
}

/** A connection as a function. It closes at the end of the test. */
export async function connectTo(target: Target): Promise<Ask> {
  const peer = await peerAt(target)
  const ask = (line: string, ...more: readonly (string | number)[]) =>
    peer.ask([requestOf(...line.split(' '), ...more)]).then(oneLine)
  return Object.assign(ask, { peer, next: () => peer.ask([], 1).then(oneLine) })
}
