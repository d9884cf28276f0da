// Inline commands of Redis, beside the line protocol and RESP on one connection.
import { expect, test } from 'vitest'
import { respOf } from '../../support/raw-client.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { usersWith } from '../../support/users.ts'

const echo = respOf('ECHO', 'end').toString()

test.each([
  ['get the replies of Redis', 'SET n  "4\\x31"\r\n  incr n\n', '+OK\r\n:42\r\n'],
  [
    'leave the line protocol its replies',
    'SET a b\nGET a\nPUT a "c"\nSTRLEN a\nGET b\n',
    '+OK\r\nb\n+OK\n:3\r\n-NOT_FOUND\n'
  ],
  ['may be followed by RESP, as in redis-cli --pipe', `SET a b\n\n\r\n${echo}`, '+OK\r\n$3\r\nend\r\n'],
  ['may follow RESP', `${echo}\n \r\nSET a 'b c'\nGET a\r\n${echo}`, '$3\r\nend\r\n+OK\r\n$3\r\nb c\r\n$3\r\nend\r\n'],
  ['make a transaction', 'multi\nSET a b\nGET a\nEXEC\n', '+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$1\r\nb\r\n'],
  ['include SCAN with a cursor', 'SCAN 0\nSCAN 0 9\n', '*2\r\n$1\r\n0\r\n*0\r\n+END 0 skipped 0\n'],
  ['end at an open quote', 'SET a "b\nPING\n', '-ERR Protocol error: unbalanced quotes in request\r\n'],
  ['are not taken from an HTTP request', 'POST / HTTP/1.1\r\nHost: a\r\n\r\nSET a b\r\n', ''],
  ['need their line break', 'INCR n\nINCR n', ':1\r\n-ERR the last line has no line break, it was not executed\n']
])('inline commands %s', async (_, requests, replies) => {
  for (const chunkBytesMax of [1, 1_000]) {
    const client = await clientOf(await served({ store: await databaseStore(), limits: { chunkBytesMax } }))
    client.send(requests)
    client.end()
    expect(await client.rest()).toBe(replies)
  }
})

test('the health check of HAProxy logs in and finds the master', async () => {
  const client = await clientOf(await served({ users: await usersWith('default', 'on >secret +@all ~*') }))
  client.send('info replication\r\nAUTH secret\r\nPING\r\ninfo replication\r\nQUIT\r\n')
  expect(await client.rest()).toMatch(/^-NOAUTH .*\+OK\r\n\+PONG\r\n\$\d+\r\n# Replication\r\nrole:master.*\+OK\r\n$/s)
})
