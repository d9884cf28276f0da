// Servers with Redis over HTTP, and plain requests to them.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { Budget, Share } from '../../../../server/http/rest/budget.ts'
import type { Config, EmbeddedServer } from '../../../../server/start/index.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { served } from '../../start/support.ts'

export type Rest = EmbeddedServer['rest']

export const servedRest = (config: Config = {}): Promise<EmbeddedServer> =>
  served({ temporary: true, rest: true, config })

export const budgetOf = (bytes: number): Budget =>
  new Budget({ bytesMax: () => bytes, refusal: 'no room', dataBytesMax: bytes, tooLong: '', waitTicksMax: 50 })

export const shareOf = (bytes: number): Share => new Share(budgetOf(bytes))

/** Resolves with the status and the body. An array is sent as JSON. */
export async function call(
  { url, token }: Rest,
  path: string,
  body?: string | Buffer | unknown[],
  headers = {}
): Promise<string> {
  const response = await fetch(url + path, {
    headers: { authorization: `Bearer ${token}`, ...headers },
    ...(body !== undefined && { method: 'POST', body: Array.isArray(body) ? JSON.stringify(body) : (body as string) })
  })
  return `${response.status} ${await response.text()}`
}

export const commands = (...lines: string[]): string[][] => lines.map((line) => line.split(' '))

/** Resolves with a response whose body is not read yet. */
export async function opened({ url, token }: Rest, path: string): Promise<IncomingMessage> {
  const sent = request(url + path, { agent: false, headers: { authorization: `Bearer ${token}` } }).end()
  atEnd(() => sent.destroy())
  return (await once(sent, 'response'))[0]
}
