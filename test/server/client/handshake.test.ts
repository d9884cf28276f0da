// How the client connects: its options, the login, and servers that do not answer as expected.
import { describe, expect, test } from 'vitest'
import { Client } from '../../../server/client/client.ts'
import type { ClientError } from '../../../server/client/errors.ts'
import type { ClientOptions } from '../../../server/client/options.ts'
import { codeOf, connect, environment, listen, useFakeConnections } from './support/fake-connections.ts'

useFakeConnections()

describe('the handshake', () => {
  test('sends user, password and name', async () => {
    const server = await listen()
    await connect(server, { user: 'ann', password: 'secret', name: 'app' })
    expect(server.asked[0]?.words).toEqual(['HELLO', '3', 'AUTH', 'ann', 'secret', 'SETNAME', 'app'])
  })

  test.each(["-ERR unknown command 'HELLO'\r\n", '-NOPROTO unsupported protocol version\r\n'])(
    'falls back to RESP2: %j',
    async (refusal) => {
      const server = await listen(({ words }) => (words[0] === 'HELLO' ? refusal : '+OK\r\n'))
      const client = await connect(server, { password: 'secret', name: 'app' })
      server.answer = () => '*3\r\n:0\r\n*-1\r\n*3\r\n$1\r\n1\r\n:1\r\n:-1\r\n'
      expect(await client.getMany(['a', 'b'])).toEqual([undefined, '1'])
      expect(server.lines).toEqual(['AUTH default secret', 'CLIENT SETNAME app', 'ENTRIES a b'])
    }
  )

  test.each([
    ['-WRONGPASS invalid username-password pair\r\n', 'DENIED', 'invalid username-password pair'],
    ['-NOAUTH Authentication required.\r\n', 'DENIED', 'Authentication required.'],
    ['-ERR too many connections, the limit is 1\r\n', 'REFUSED', 'too many connections, the limit is 1']
  ])('the refusal %j rejects connect()', async (said, code, message) => {
    const server = await listen(() => said)
    await expect(Client.connect({ port: server.port, environment })).rejects.toMatchObject({ code, message })
  })

  test('rejects with PROTOCOL if the server does not speak RESP', async () => {
    const server = await listen(({ socket }) => {
      socket.write('HTTP/1.1 400 Bad Request\r\n\r\n')
      return undefined
    })
    await expect(Client.connect({ port: server.port, environment })).rejects.toMatchObject({ code: 'PROTOCOL' })
  })

  test('rejects with UNREACHABLE for a silent and for a missing server', async () => {
    const server = await listen()
    server.answer = () => undefined
    const { port } = server
    const connecting = codeOf(Client.connect({ port, environment, connectTimeoutMs: 777, silenceMs: 10_000 }))
    await server.until(() => server.sockets.length === 1)
    environment.advance(777)
    expect(await connecting).toBe('UNREACHABLE')
    await server.close()
    await expect(Client.connect({ port, environment })).rejects.toMatchObject({
      code: 'UNREACHABLE',
      cause: { code: 'ECONNREFUSED' }
    })
  })

  test('rejects waiting calls if the password is refused when reconnecting', async () => {
    const server = await listen()
    const client = await connect(server)
    await client.ping()
    server.answer = ({ words }) => (words[0] === 'HELLO' ? '-WRONGPASS no\r\n' : undefined)
    const write = codeOf(client.put('a', '1'))
    await server.until(() => server.lines.length === 2)
    server.sockets[0]?.destroy()
    expect(await write).toBe('OUTCOME_UNKNOWN')
    expect(await codeOf(client.get('a'))).toBe('DENIED')
  })
})

test('invalid options are refused', async () => {
  const faults = await Promise.all(
    [{ prot: 1 }, { port: 0 }, { poolSize: 1.5 }, { user: 'ann' }, { keyEncoding: 'json' }, { timeoutMs: 2 ** 31 }].map(
      (options) => Client.connect(options as ClientOptions).catch((error: ClientError) => error.message)
    )
  )
  expect(faults).toEqual([
    'There is no option prot.',
    'port must be a whole number from 1 to 65535, not 0.',
    'poolSize must be a whole number from 1 to 1000, not 1.5.',
    'user needs a password beside it.',
    "keyEncoding must be 'utf8' or 'buffer'.",
    'timeoutMs must be a whole number from 1 to 2147483647, not 2147483648.'
  ])
})
