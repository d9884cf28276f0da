// Tests `varve serve`: its banner and configuration, how it stops, and why it may not start.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { program, startServerProcess, talk, tracked, varve } from '../../support/varve.ts'

const directory = temporaryDirectory()
const dataDir = (name: string) => join(directory.path, name)

test('keeps serving after its stdout and stderr are closed', async () => {
  const child = tracked(
    spawn(process.execPath, [program, 'serve', '--port', '0', '--data-dir', dataDir('unread'), '--log-level', 'debug'])
  )
  let port = 0
  while (port === 0) {
    const [text] = await once(child.stdout, 'data')
    port = Number(/listening on 127\.0\.0\.1:(\d+)/.exec(String(text))?.[1] ?? 0)
  }
  child.stdout.destroy()
  child.stderr.destroy()
  expect(await talk(port, 'PUT hello world\nGET hello\nQUIT\n')).toBe('+OK\nworld\n+OK\n')
  const exited = once(child, 'exit')
  child.kill('SIGTERM')
  // It writes to both closed streams when it stops.
  expect(await exited).toEqual([0, null])
})

test('a first start with the flags of redis-server has no warning, and names the way to the console', async () => {
  const flags = '--port 0 --bind 127.0.0.1 --maxmemory 100mb --timeout 3600 --maxclients 50 --appendonly yes'.split(' ')
  await using server = await startServerProcess([
    ...flags,
    '--save',
    '',
    '--loglevel',
    'notice',
    '--dir',
    dataDir('redis')
  ])
  expect(server.output).toContain(`  data   ${dataDir('redis')}\n  http   off; --http-port 9080 serves the console`)
  expect(server.output).not.toMatch(/"level":("warn"|40)/)
  expect(await talk(server.port, 'CONFIG GET maxclients maxmemory timeout\r\nQUIT\r\n')).toMatch(
    /\b50\b.*\b104857600\b.*\b3600\b/s
  )
})

test('the banner names no URL of the console if the ports are mapped', async () => {
  const env = { VARVE_SERVER_ADVERTISE: '127.0.0.1:1', VARVE_HTTP_HOST: '0.0.0.0' }
  const args = ['--port', '0', '--data-dir', dataDir('mapped'), '--http-port', '0']
  await using server = await startServerProcess(args, env)
  expect(server.output).toMatch(
    /^ {2}open {3}the path \/[0-9a-f]{32}\/ of the port at which \d+ is published in a browser/m
  )
})

test('the banner shows the addresses, the data directory and example commands', async () => {
  await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir('banner'), '--http-port', '0'])
  const { port } = server
  const [, http = ''] = /^ {2}http {3}(\S+)\/readyz/m.exec(server.output) ?? []
  const [first, ...others] = server.output.split('\n').filter((line) => !line.startsWith('{'))
  expect(first).toMatch(new RegExp(`^varve \\d+\\.\\d+\\.\\d+ listening on 127\\.0\\.0\\.1:${port}$`))
  expect(others).toEqual([
    `  data   ${dataDir('banner')}`,
    `  http   ${http}/readyz and ${http}/metrics`,
    expect.stringMatching(`^  open   ${http}/[0-9a-f]{32}/ in a browser for the console$`),
    '  disk   not encrypted, because no key was given',
    `  try    printf 'PUT hello world\\nGET hello\\nQUIT\\n' | nc 127.0.0.1 ${port}`,
    `  or     redis-cli -p ${port} set hello world`,
    `  or     npx --no-install varve set hello world --port ${port}`,
    '  stop   Ctrl-C',
    ''
  ])
  expect(await talk(port, 'PUT hello world\nGET hello\nQUIT\n')).toBe('+OK\nworld\n+OK\n')
  expect(await fetch(`${http}/readyz`).then((response) => response.text())).toBe('ok\n')
  const metrics = await fetch(`${http}/metrics`).then((response) => response.text())
  expect(metrics).toMatch(/^varve_command_duration_seconds_count\{command="put"\} 1$/m)
  expect(metrics).toMatch(/^varve_operations_written_total 1$/m)
  expect(await server.end('SIGTERM')).toEqual([0, null])
})

describe('stopping', () => {
  test.each(['SIGTERM', 'SIGINT'] as const)(
    'exits with 0 after %s, and keeps all acknowledged writes',
    async (signal) => {
      const args = ['--port', '0', '--data-dir', dataDir(`stop-${signal}`)]
      const server = await startServerProcess(args)
      expect(await talk(server.port, 'PUT a 1\nPUT b 2\nDELETE a\nQUIT\n')).toBe('+OK\n+OK\n+OK\n+OK\n')
      expect(await server.end(signal)).toEqual([0, null])
      expect(server.output).toContain('varve has stopped\n')
      await using again = await startServerProcess(args)
      expect(await talk(again.port, 'GET a\nGET b\nQUIT\n')).toBe('-NOT_FOUND\n2\n+OK\n')
    }
  )

  test('clients that read no replies do not prevent it', async () => {
    await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir('deaf')])
    const value = 'v'.repeat(900_000)
    expect(await talk(server.port, `PUT long ${value}\nQUIT\n`)).toBe('+OK\n+OK\n')
    const deaf = Array.from({ length: 3 }, () => connect({ host: '127.0.0.1', port: server.port }))
    for (const socket of deaf) {
      socket.on('error', () => {})
      await once(socket, 'connect')
      socket.pause()
      socket.write('GET long\n'.repeat(50))
    }
    // After this reply the server is answering the other clients.
    expect(await talk(server.port, 'PING\nQUIT\n')).toBe('+PONG\n+OK\n')
    expect(await server.end('SIGTERM')).toEqual([0, null])
    for (const socket of deaf) socket.destroy()
  })

  test('idle connections do not delay it', async () => {
    await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir('idle')])
    const idle = connect({ host: '127.0.0.1', port: server.port })
    await once(idle, 'connect')
    const ended = once(idle.resume(), 'close')
    expect(await server.end('SIGTERM')).toEqual([0, null])
    await ended
  })
})

test('a member that is waiting for its peers stops after SIGTERM', async () => {
  const peers = { VARVE_PEERS: '127.0.0.1:1', VARVE_REPLICATION_PORT: '0' }
  const child = tracked(
    spawn(process.execPath, [program, 'serve', '--data-dir', dataDir('waits')], { env: { ...process.env, ...peers } })
  )
  const exited = once(child, 'exit')
  let said = ''
  while (!said.includes('Waiting for peer')) said += String((await once(child.stderr, 'data'))[0])
  child.kill('SIGTERM')
  expect(await exited).toEqual([0, null])
})

describe('configuration', () => {
  test('flags override the configuration file', async () => {
    const file = join(directory.path, 'node7.yaml')
    writeFileSync(
      file,
      `node:\n  id: 7\nserver:\n  port: 1\nstorage:\n  data_dir: ${dataDir('file')}\n  cache_size: 1000\n`
    )
    await using server = await startServerProcess(['-f', file, '--port', '0'])
    expect(server.output).toContain(`  data   ${dataDir('file')}\n`)
    expect(server.output).toContain(':7: storage.cache_size: 1000 entries are taken as 4 KiB each, 4096000 bytes."}\n')
    expect(await talk(server.port, 'STATUS\nQUIT\n')).toBe(
      'Node ID: 7\nRole: LEADER\nTerm: 1\nCommit Index: 0\nActive Connections: 1\n\n+OK\n'
    )
  })

  test('exits with 2 and lists all errors of the configuration', async () => {
    const file = join(directory.path, 'bad.yaml')
    writeFileSync(file, 'server:\n  prot: 1\nnode:\n  id: x\n')
    const { code, stdout, stderr } = await varve(['serve', '-f', file])
    expect([code, stdout]).toEqual([2, ''])
    expect(stderr).toBe(
      `${file}:2: there is no key server.prot; did you mean port?\n` +
        `${file}:4: node.id must be a whole number from 1 to 2147483648, not "x".\n`
    )
  })

  test('refuses a missing file, and the role "follower" without peers', async () => {
    const missing = await varve(['serve', '-f', join(directory.path, 'no.yaml')])
    expect(missing.code).toBe(2)
    expect(missing.stderr).toMatch(/^The configuration cannot be read: ENOENT/)
    const file = join(directory.path, 'follower.yaml')
    writeFileSync(file, 'node:\n  role: follower\n')
    const follower = await varve(['serve', '-f', file])
    expect(follower.code).toBe(2)
    expect(follower.stderr).toContain('this server runs alone: use "leader"')
  })
})

describe('not starting', () => {
  /** A start that takes over a second logs what it waits for. */
  const quiet = ['--log-level', 'warn']

  test('the port is in use', async () => {
    await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir('taken')])
    const flags = ['--port', `${server.port}`, '--data-dir', dataDir('taken-2'), ...quiet]
    const { code, stderr } = await varve(['serve', ...flags])
    expect(code).toBe(3)
    expect(stderr).toBe(
      `Port ${server.port} of 127.0.0.1 is taken. Is varve running already? Choose another with --port.\n`
    )
  })

  test('the address belongs to another machine', async () => {
    const { code, stderr } = await varve([
      'serve',
      '--host',
      '192.0.2.1',
      '--insecure',
      '--port',
      '0',
      '--data-dir',
      dataDir('far'),
      ...quiet
    ])
    expect([code, stderr]).toEqual([3, '192.0.2.1 is no address of this machine. Choose another with --host.\n'])
  })

  test('the data directory is in use', async () => {
    await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir('locked')])
    const { code, stderr } = await varve(['serve', '--port', '0', '--data-dir', dataDir('locked')])
    expect(server.port).toBeGreaterThan(0)
    expect(code).toBe(3)
    expect(stderr).not.toContain('    at ')
  })

  test('the data directory is a file', async () => {
    const file = join(directory.path, 'a-file')
    writeFileSync(file, 'x')
    const { code, stderr } = await varve(['serve', '--port', '0', '--data-dir', file])
    expect(code).toBe(3)
    expect(stderr).not.toContain('    at ')
  })
})
