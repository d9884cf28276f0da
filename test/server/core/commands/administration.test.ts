// The sizes of CONFIG, MIGRATE and SHUTDOWN.
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../../../support/directory.ts'
import { noiseBytes } from '../../../support/layouts.ts'
import { startServerProcess } from '../../../support/varve.ts'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, FakeClock } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { eventually, start } from '../scripts/support.ts'

useCheapHashes()

const mebibyte = noiseBytes('mebibyte', 2 ** 20).toString('latin1')

describe('above maxmemory', () => {
  test('only the requests that add data are refused', async () => {
    const { ask } = await start()
    for (const line of ['SET k 1', 'CONFIG SET maxmemory 1']) await ask(line)
    for (const line of ['SET a 1', 'INCR k', 'APPLY DEL k PUT a 1', "EVAL redis.call('set','a',1) 0"])
      expect(await ask(line), line).toMatch(/^-OOM/)
    for (const line of ['GET k', 'EXPIRE k 99', 'APPLY DEL PUT', 'DEL k', 'PUBLISH c m', 'FLUSHALL'])
      expect(await ask(line), line).toMatch(/^[^-]/)
  })

  test('a transaction that was queued before is discarded', async () => {
    const { ask, other } = await start()
    for (const line of ['SET k 1', 'MULTI', 'SET a 1']) await ask(line)
    await other('CONFIG SET maxmemory 1')
    expect(await ask('EXEC')).toMatch(/^-EXECABORT .* OOM/)
  })

  // The engine compacts only after some idle seconds.
  test('deletes make room again', async () => {
    const clock = new FakeClock()
    const { ask } = await start({ clock, dataBytesMax: 4 * 2 ** 20 })
    const write = (): Promise<string> => {
      clock.pass(1)
      return ask('SET small 1')
    }
    for (const key of 'abcdef') await ask(`SET ${key}`, mebibyte)
    for (let second = 0; second < 12; second++) expect(await write()).toMatch(/^-OOM/)
    await ask('DEL a b c d e')
    await expect.poll(write, { ...eventually, interval: 50 }).toBe('+OK')
  })
})

test('client-query-buffer-limit applies to open connections', async () => {
  const { ask, other } = await start()
  await other('PING')
  await ask('CONFIG SET maxclients 900 client-query-buffer-limit 1mb')
  expect(await other('SET k', mebibyte)).toMatch(/^-/)
})

test('maxmemory-clients limits requests and replies together', async () => {
  const { ask, server } = await start({ limits: { inputBytesTotalMax: 3e7, outputBytesTotalMax: 1e7 } })
  await ask('CONFIG SET maxmemory-clients 4m')
  expect(server.view.limits).toMatchObject({ inputBytesTotalMax: 3e6, outputBytesTotalMax: 1e6 })
})

test('CONFIG SET changes no size if one is invalid', async () => {
  const { ask } = await start()
  expect(await ask('CONFIG SET maxmemory 1gb client-query-buffer-limit much')).toContain('must be a memory value')
  expect(await ask('CONFIG GET maxmemory')).toBe('*2 $9 maxmemory $1 0')
})

test.each(['PEXPIREAT k 9223372036854770000', 'EXPIRE k 9007199254740991', 'SET k v PX 9007199254740991'])(
  '%s sets the latest expiry time',
  async (line) => {
    const { ask } = await start()
    for (const each of ['SET k v', line]) await ask(each)
    expect(await ask('PEXPIRETIME k')).toBe(`:${Number.MAX_SAFE_INTEGER}`)
  }
)

describe('MIGRATE', () => {
  const password = 'open-sesame'

  async function twoServers() {
    const [source, target] = [
      await start(),
      await start({ users: await usersWith('root', `on >${password} +@all ~* &*`) })
    ]
    await target.ask(`AUTH root ${password}`)
    for (const line of ['SET a 1 EX 9999', 'SET b 2']) await source.ask(line)
    const address = `127.0.0.1 ${target.server.address.port}`
    const migrate = (key: string, ...more: string[]) =>
      source.other(`MIGRATE ${address} ${key} 0 200000 AUTH2 root ${password}`, ...more)
    return { source, target, address, migrate }
  }

  test('moves keys with their expiry', async () => {
    const { source, target, migrate } = await twoServers()
    expect([await migrate('', 'KEYS', 'a', 'none', 'b'), await migrate('a')]).toEqual(['+OK', '+NOKEY'])
    expect([await source.ask('DBSIZE'), await target.ask('MGET a b')]).toEqual([':0', '*2 $1 1 $1 2'])
    expect(await target.ask('TTL a')).toMatch(/^:9\d{3}$/)
  })

  test('shows its password neither to monitors nor in the slow log', async () => {
    const { source, migrate } = await twoServers()
    const monitor = await connectTo(source.server.address)
    await source.ask('CONFIG SET slowlog-log-slower-than 0')
    await monitor('MONITOR')
    expect(await migrate('a')).toBe('+OK')
    await source.ask('PING')
    expect(await monitor.next()).toMatch(/"PING"$/)
    const slow = await source.ask('SLOWLOG GET')
    expect(slow).toContain('migrate $10 (redacted)')
    expect(slow).not.toContain(password)
  })

  test('keeps a key that is copied or refused', async () => {
    const { source, address, migrate } = await twoServers()
    expect(await source.ask(`MIGRATE ${address} a 0 200000`)).toContain('replied with error: NOAUTH')
    expect(await migrate('a', 'COPY')).toBe('+OK')
    expect(await migrate('', 'KEYS', 'a', 'b')).toContain('BUSYKEY')
    expect([await source.ask('EXISTS a'), await source.ask('EXISTS b')]).toEqual([':1', ':0'])
    expect(await migrate('a', 'REPLACE')).toBe('+OK')
  })

  test('keeps a key that is written meanwhile', async () => {
    const { source, target, migrate } = await twoServers()
    await target.ask('CLIENT PAUSE 9999999')
    const moved = migrate('a')
    await expect.poll(() => target.server.view.activity.pause.waitingCount, eventually).toBe(1)
    await source.ask('SET a new')
    await target.ask('CLIENT UNPAUSE')
    expect(await moved).toContain('changed during MIGRATE')
    expect(await source.ask('GET a')).toBe('$3 new')
  })

  test('loses no increment of a key that is written in the same batches', async () => {
    const store = await databaseStore()
    const [source, target] = [await start({ store }), await start()]
    const decide = store.decide.bind(store)
    const key = Buffer.from('n')
    let count = 0
    store.decide = (...asked) => {
      void decide({ keys: [key], decide: (view) => view.put(key, Buffer.from(String(++count))) })
      return decide(...asked)
    }
    await source.ask(`MIGRATE 127.0.0.1 ${target.server.address.port} n 0 200000`)
    expect(await source.ask('GET n')).toBe('$1 2')
  })

  test('keeps a key if the target is silent', async () => {
    const { source, target, address } = await twoServers()
    await target.ask('CLIENT PAUSE 9999999')
    expect(await source.ask(`MIGRATE ${address} a 0 20 AUTH2 root ${password}`)).toMatch(/^-IOERR .* 20 ms/)
    expect(await source.ask('GET a')).toBe('$1 1')
  })

  test('is refused in a script', async () => {
    const { source, target } = await twoServers()
    const script = `redis.call('migrate', '127.0.0.1', ${target.server.address.port}, 'a', 0, 100)`
    expect(await source.ask('EVAL', script, 0)).toContain('not allowed from script')
  })
})

test('SHUTDOWN ends the server with 0 and without a reply', async () => {
  using directory = temporaryDirectory()
  await using server = await startServerProcess(['--port', '0', '--data-dir', directory.path])
  const ask = await connectTo({ port: server.port })
  expect(await ask('SHUTDOWN LATER')).toBe('-ERR syntax error')
  await expect(ask('SHUTDOWN NOSAVE')).rejects.toThrow()
  expect(await server.exited).toEqual([0, null])
})
