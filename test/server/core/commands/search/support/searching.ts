// A server with a connection, for the tests of the search commands.
import { expect } from 'vitest'
import type { ServerOptions } from '../../../../../../server/start/server.ts'
import { callOf, type Words } from '../../../../support/decoding-client.ts'
import { databaseStore, served } from '../../../../support/served.ts'

export const vectorOf = (...components: number[]): Buffer => Buffer.from(new Float32Array(components).buffer)

export async function searching(options: Partial<ServerOptions> = {}) {
  const server = await served({ ...options, store: options.store ?? (await databaseStore()) })
  const call = await callOf(server.address.port)
  /** Sends the words of `line`, and then each of `more` as one argument in UTF-8. */
  const send = (line: string, ...more: Words): Promise<unknown> =>
    call(...[...line.split(' '), ...more].map((word) => (typeof word === 'string' ? Buffer.from(word) : word)))
  /** Searches the index `i`. */
  const search = (query: string, line = 'DIALECT 2', ...more: Words): Promise<unknown> =>
    send('FT.SEARCH i', query, ...line.split(' '), ...more)
  /** The keys of all matches with spaces between them, or the error. It checks the total. */
  async function keys(query: string, line = 'DIALECT 2', ...more: Words): Promise<unknown> {
    const reply = await search(query, `NOCONTENT LIMIT 0 10000 ${line}`, ...more)
    if (!Array.isArray(reply)) return reply
    expect(reply[0], query).toBe(reply.length - 1)
    return reply.slice(1).join(' ')
  }
  return { server, send, search, keys }
}
