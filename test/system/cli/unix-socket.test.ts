// Tests the Unix socket with the command line: alone, after a crash, and at the members of a cluster.
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { connectTo } from '../../server/support/ask.ts'
import { fieldsOf } from '../../server/support/hits.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { isWindows, skipUnless } from '../../support/skip.ts'
import { startServerProcess, varve } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

const directory = temporaryDirectory()
const inside = (name: string) => join(directory.path, name)

describe.runIf(skipUnless('Unix sockets', !isWindows, 'Windows has named pipes instead'))('a Unix socket', () => {
  test('is the only way into a server, also after a crash', async () => {
    const socket = inside('only')
    const args = ['--socket', socket, '--no-tcp', '--socket-mode', '660', '--data-dir', inside('data')]
    await using first = await startServerProcess(args)
    expect(first.output).toContain(`listening on ${socket}\n`)
    expect(statSync(socket).mode & 0o777).toBe(0o660)
    expect(await varve(['--socket', socket, 'set', 'a', '1'])).toMatchObject({ code: 0 })
    await first.end('SIGKILL')
    expect(await varve(['ping', '--socket', socket])).toMatchObject({
      code: 3,
      stderr: expect.stringContaining(`Nothing listens at ${socket}`)
    })
    await using second = await startServerProcess(args)
    expect(await varve(['get', 'a', '--socket', 'only'], { cwd: directory.path })).toMatchObject({
      code: 0,
      stdout: '1\n'
    })
    const env = { VARVE_SERVER_TCP: 'false', VARVE_SERVER_SOCKET: socket }
    expect(await varve(['ping'], { env })).toMatchObject({ code: 0 })
    await second.end('SIGTERM')
    expect(existsSync(socket)).toBe(false)
  })

  test('is not enough for a member', async () => {
    const file = inside('member.yaml')
    writeFileSync(file, 'replication: { port: 0 }\npeers: [{ host: 127.0.0.1, port: 0 }, { host: "::1", port: 0 }]')
    const ended = await varve([
      'serve',
      '-f',
      file,
      '--socket',
      inside('member'),
      '--no-tcp',
      '--data-dir',
      inside('none')
    ])
    expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining('needs its TCP port') })
  })

  test('of a follower forwards writes, and each member counts its own work', async () => {
    await using cluster = await ClusterProcesses.start({
      ...withoutElections,
      server: (id) => ({ socket: inside(`m${id}`) })
    })
    const members = await Promise.all(cluster.nodes.map(({ id }) => connectTo({ path: inside(`m${id}`) })))
    for (const member of members) {
      expect(await member('SET a 1')).toBe('+OK')
      expect(await member('GET a')).toBe('$1 1')
      await member('MGET x y')
      expect(await fieldsOf(member)).toMatchObject({ keyspace_hits: '1', keyspace_misses: '2' })
    }
    for (const [i, member] of members.entries()) await member(`SET e${i} 1 PX 20`)
    const expired = async () =>
      (await Promise.all(members.map((one) => fieldsOf(one, 'stats')))).map((one) => one['expired_keys']).sort()
    await expect.poll(expired, { timeout: 20_000 }).toEqual(['0', '0', '3'])
    expect(await varve(['cluster', 'verify', '--socket', inside('m2')])).toMatchObject({ code: 0 })
  })
})
