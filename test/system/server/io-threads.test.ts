// A server with I/O threads and many clients, as it is started from the command line or by a program.
import { once } from 'node:events'
import { connect as connectTls } from 'node:tls'
import { expect, onTestFinished, test, vi } from 'vitest'
import { availableMemoryBytes, machineLimits } from '../../../lib/base/memory.ts'
import { serving } from '../../../scripts/support/servers.mjs'
import { serve } from '../../../server/start/index.ts'
import { connectTo } from '../../server/support/ask.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { respOf } from '../../server/support/raw-client.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { scratch } from '../../support/directory.ts'
import { needsReactor, skipUnless } from '../../support/skip.ts'
import { spawnServer, startServerProcess } from '../../support/varve.ts'

const fieldOf = (info: string, name: string): number => Number(new RegExp(` ${name}:(\\S*)`).exec(info)?.[1])

function assumeMemory(mebibytes: number): void {
  const { memoryBytes } = machineLimits
  machineLimits.memoryBytes = mebibytes * 2 ** 20
  onTestFinished(() => {
    machineLimits.memoryBytes = memoryBytes
  })
}

const hasMemory = skipUnless('four I/O threads', availableMemoryBytes() >= 2 ** 30, 'needs 1 GiB of memory')

test.runIf(skipUnless(...needsReactor) && hasMemory)(
  'threads serve many clients of both protocols, but not a single one',
  async () => {
    const flags = [
      '--port',
      '0',
      '--http-port',
      '0',
      '--dir',
      scratch(),
      '--io-threads',
      '4',
      '--io-threads-do-reads',
      'yes'
    ]
    await using server = await startServerProcess(flags)
    const connect = () => connectTo(server)
    const admin = await connect()
    for (let i = 0; i < 100; i++) await admin('INCR alone')
    const isForced = process.env['NODE_OPTIONS']?.includes('io-threads.cjs') === true
    expect(fieldOf(await admin('INFO'), 'io_threads_active')).toBe(Number(isForced))
    expect(await admin('CONFIG GET io-threads')).toBe('*2 $10 io-threads $1 4')

    const clients = await Promise.all(Array.from({ length: 200 }, connect))
    let info = ''
    for (let round = 0; round < 20 || !(fieldOf(info, 'io_threaded_reads_processed') > 0); round++) {
      const counting = clients.map(async (client, at) => {
        for (let i = 10 * round + 1; i <= 10 * round + 10; i++) {
          if (at % 2 === 0) expect(await client(`INCR count${at}`)).toBe(`:${i}`)
          else
            expect(await client.peer.exchange(`PUT key${at} ${i}\nGET key${at}\n`, `+OK\n${i}\n`)).toBe(`+OK\n${i}\n`)
        }
      })
      await Promise.all(counting)
      info = await admin('INFO')
    }
    for (const name of ['io_threads_active', 'io_threaded_writes_processed', 'used_cpu_io_threads'])
      expect(fieldOf(info, name), name).toBeGreaterThan(0)
    const metrics = await (await fetch(`${/http:\/\/127[\d.:]+/.exec(server.output)?.[0]}/metrics`)).text()
    expect(metrics).toMatch(/^varve_io_threads 3$/m)
    expect(metrics).toMatch(/^varve_io_thread_sends_total [1-9]/m)
  }
)

test('a server in a program has one thread and 1 000 connections, unless it is told otherwise', async () => {
  assumeMemory(1024)
  const settingsOf = async (config = {}) => {
    await using server = await serve({ temporary: true, port: 0, config })
    const ask = await connectTo({ port: server.port as number })
    return (await ask('CONFIG GET io-threads maxclients')).match(/ \d+/g)?.map(Number)
  }
  expect(await settingsOf()).toEqual([1, 1000])
  expect(await settingsOf({ server: { io_threads: 3 }, limits: { connections: 5000 } })).toEqual([3, 5000])
})

test.runIf(skipUnless(...needsReactor))(
  'a server with little memory has fewer threads than it is told, and says so',
  async () => {
    assumeMemory(256)
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    await using server = await serve({ temporary: true, port: 0, logger, config: { server: { io_threads: 4 } } })
    const ask = await connectTo({ port: server.port as number })
    expect(await ask('CONFIG GET io-threads')).toBe('*2 $10 io-threads $1 1')
    expect(logger.warn.mock.calls.flat()).toContainEqual(
      expect.stringContaining('server.io_threads is lowered to 1, because 4 threads need 1024 MiB of memory')
    )
  }
)

test.runIf(skipUnless(...needsReactor) && hasMemory).each(
  sampleInCi(
    [
      { given: '', threads: 1, connections: 1348 },
      { given: '675', threads: 1, connections: 675 },
      { given: '674', threads: 3, connections: 674 }
    ],
    3
  )
)('with TLS and 4 096 descriptors, $connections connections leave $threads of 3 threads', async (row) => {
  const { cert, key } = makeCertificates(scratch()).first
  const env = { ...process.env, VARVE_TLS_CERT: cert, VARVE_TLS_KEY: key, VARVE_LIMITS_CONNECTIONS: row.given }
  const node = ['sh', '-c', 'ulimit -n 4096; exec "$@"', 'sh', process.execPath]
  await using server = await serving(
    spawnServer(['--port', '0', '--dir', scratch(), '--io-threads', '3'], { env, node })
  )
  await using socket = connectTls({ host: '127.0.0.1', port: server.port, rejectUnauthorized: false })
  socket.write(respOf('CONFIG', 'GET', 'io-threads', 'maxclients'))
  const [reply] = await once(socket, 'data')
  expect(String(reply).match(/^\d+/gm)?.map(Number)).toEqual([row.threads, row.connections])
})
