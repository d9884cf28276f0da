// The program that `npm start` runs, as a process. test/system/cli/ has the other tests of it.
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../support/directory.ts'
import { startServerProcess, talk, varve } from '../support/varve.ts'

test('the session of the README works', async () => {
  using directory = temporaryDirectory()
  await using server = await startServerProcess(['--port', '0', '--data-dir', directory.path])
  const session = 'PUT hello world\nGET hello\nDELETE hello\nGET hello\nPING\nQUIT\n'
  expect(await talk(server.port, session)).toBe('+OK\nworld\n+OK\n-NOT_FOUND\n+PONG\n+OK\n')
})

test('the command line reads what a killed server had acknowledged', async () => {
  using directory = temporaryDirectory()
  const args = ['--port', '0', '--data-dir', directory.path]
  const killed = await startServerProcess(args)
  expect(await talk(killed.port, 'PUT lake deep\nQUIT\n')).toBe('+OK\n+OK\n')
  await killed.end('SIGKILL')
  await using server = await startServerProcess(args)
  expect(await varve(['get', 'lake', '--port', String(server.port)])).toEqual({ code: 0, stdout: 'deep\n', stderr: '' })
})
