// A server or shared directory whose archive has got another writer.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { Client } from '../../../server/client/index.ts'
import { withoutActivationTimer } from '../../lib/support/activation.ts'
import { type MockS3, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
import { archiveKeys, archiveVariables } from '../support/archive.ts'
import { opened, redisOf, served } from './support.ts'

const url = 's3://bucket/orders'
let s3: MockS3

beforeEach(async () => {
  s3 = await startMockS3()
  atEnd(() => s3.close())
})

async function start(changes = {}) {
  const [port] = await steadyPorts(1)
  const config = { archive: { ...archiveKeys(s3), ...changes }, http: { port }, auth: { password: 'word' } }
  const server = await served({ temporary: true, port: 0, config })
  const http = async (path: string, init = {}) => (await fetch(`http://127.0.0.1:${port}/${path}`, init)).text()
  return { server, redis: redisOf(server), http, httpPort: port }
}

const varve = (...args: string[]) => run(args, { env: { ...s3.env, ...archiveVariables(s3) } })

test('a replaced server refuses writes, serves reads and its administrator, and takes the archive over by a command', async () => {
  const { server, redis, http, httpPort } = await start({ every: '1h' })
  const administer = (...args: string[]) =>
    run([...args, '--host', '127.0.0.1', '--port', String(server.port), '--user', 'default'], {
      env: { VARVE_PASSWORD: 'word' }
    })
  await redis.pipeline().set('a', '1').hset('h', 'f', '1').pfadd('p', 'x').exec()
  await administer('backup', '--archive')
  const next = await start({ every: '1h' })
  await next.redis.set('b', '2')
  await expect.poll(() => next.redis.info()).toContain('archive_state:ok')
  expect((await administer('backup', '--archive')).stderr).toContain('--take-over-archive')

  const writes = ['SET b 1', 'DEL a', 'EXPIRE a 9', 'HSET h f 2', 'HDEL h f', 'INCR a', 'FLUSHALL', 'SWAPDB 0 1']
  const commands = writes.flatMap((write) => [write.split(' '), ['GET', 'a']])
  const replies = await redis.pipeline(commands.map((words) => ['call', ...words])).exec()
  expect(replies?.map(([error, reply]) => error?.message.split(' ')[0] ?? reply)).toEqual(
    writes.flatMap(() => ['MISCONF', '1'])
  )
  const library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
  await expect(redis.call('FUNCTION', 'LOAD', library)).rejects.toThrow('MISCONF')
  await expect(redis.eval("return redis.call('DEL', 'a')", 0)).rejects.toThrow('MISCONF')
  expect([await redis.eval("return redis.call('GET', 'a')", 0), await redis.pfcount('p')]).toEqual(['1', 1])
  expect([await redis.acl('SETUSER', 'ann'), await redis.acl('DELUSER', 'ann'), await redis.save()]).toEqual([
    'OK',
    1,
    'OK'
  ])
  expect(await http('readyz')).toMatch(/^archive: .*another writer/m)
  expect(await http('readyz')).not.toContain('disk')
  expect(await http('readyz?serving')).toMatch(/^warning: archive/)
  expect(await redis.info()).toMatch(/health:stopped.*archive_state:conflict/s)
  expect((await administer('status')).stdout).toMatch(/Health: stopped.*Archive: it has another writer/s)
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(
    file,
    JSON.stringify({ server: { port: server.port }, http: { port: httpPort }, archive: archiveKeys(s3) })
  )
  expect((await varve('doctor', '-f', file)).stdout).toMatch(/^BAD +archive +it has another writer/m)

  expect((await administer('backup', '--take-over-archive')).code).toBe(0)
  expect([await redis.set('b', '1'), await http('readyz')]).toEqual(['OK', expect.stringMatching(/^ok/)])
  await next.redis.call('VARVE.BACKUP', 'BASE')
  await expect.poll(() => next.redis.info()).toContain('archive_state:conflict')
  await expect(next.redis.set('c', '1')).rejects.toThrow('MISCONF')
})

test('a server that is restarted in a conflict starts, and refuses the writes of varve/client', async () => {
  const archive = { url, ...s3.options, intervalMs: 60_000, restoreIfMissing: true }
  const old = await opened({ archive })
  await old.put('a', '1')
  await old.close()
  await (await opened({ archive })).flushArchive()
  const { encryption_key: _, ...keys } = archiveKeys(s3)
  const config = { archive: keys, auth: { password: 'word' } }
  const server = await served({ path: old.path, port: 0, config })
  await expect.poll(() => redisOf(server).info()).toContain('archive_state:conflict')
  await using client = await Client.connect({ host: '127.0.0.1', port: Number(server.port), password: 'word' })
  await expect(client.put('b', '1')).rejects.toThrow('has taken over')
  expect([await client.get('a'), await client.get('b')]).toEqual(['1', undefined])
})

test('a server that has left its archive complete finds a conflict without a write', async () => {
  using _noTimer = withoutActivationTimer()
  const options = { path: scratch(), port: 0, config: { archive: archiveKeys(s3) } }
  const old = await served(options)
  await redisOf(old).set('a', '1')
  await old.close()
  const next = await start()
  await expect.poll(() => next.redis.info()).toContain('archive_state:ok')
  const redis = redisOf(await served(options))
  await expect.poll(() => redis.info()).toContain('archive_state:conflict')
})

test('the command asks the owner of a shared directory', async () => {
  const db = await opened({ shared: true, archive: { url, ...s3.options, intervalMs: 60_000 } })
  await db.put('a', '1')
  await db.flushArchive()
  const next = await opened({
    archive: { url, ...s3.options, restoreIfMissing: true },
    events: { 'archive-error': () => {} }
  })
  await next.flushArchive()
  expect((await varve('backup', '--take-over-archive', db.path)).code).toBe(0)
  await db.put('b', '1')
  await expect(next.flushArchive()).rejects.toThrow('has taken over')
})
