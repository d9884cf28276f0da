// The parts of `varve import --follow` that need no Redis. test/system/redis/follow.test.ts has the whole.
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { encodeRequest } from '../../../server/base/protocol/resp-requests.ts'
import { shiftedTime } from '../../../server/core/store/import-record.ts'
import { requestsOfCommand } from '../../../server/migration/import/redis/follow/requests.ts'
import { Spool, TransactionReader } from '../../../server/migration/import/redis/follow/stream.ts'
import { serve } from '../../../server/start/index.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { commandDirectory } from '../../../server/tooling/local/temporary-directory.ts'
import { scratch } from '../../support/directory.ts'
import { run } from '../cli/support/in-process.ts'
import { startServer } from '../cli/support/local-server.ts'

async function claimed() {
  const server = await startServer()
  const wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  await wire.call('VARVE.IMPORT', 'CLAIM', 'me', '')
  const apply = (batch: number, lines: readonly string[], state = `after ${batch}`) => {
    const words = lines.map((line) => line.split(' ')).flatMap((one) => [one.length, ...one])
    return wire.request(['VARVE.IMPORT', 'APPLY', 'me', batch, state, ...words])
  }
  const target = ['--host', '127.0.0.1', '--port', String(server.port)]
  const importing = (...flags: string[]) => run(['import', `redis://127.0.0.1:${server.port}`, ...target, ...flags])
  return { wire, apply, importing, [Symbol.asyncDispose]: () => wire.close().then(server[Symbol.asyncDispose]) }
}

test.each([1, 5_000])('a batch of %i commands is stored once and with its state, or not at all', async (count) => {
  await using target = await claimed()
  const { wire, apply } = target
  const pushes = new Array<string>(count).fill('RPUSH list x')
  await apply(1, pushes)
  await apply(1, pushes)
  for (const last of ['INCR list', 'JSON.SET a', 'CONFIG SET maxmemory 1', 'EVAL return 0', 'VARVE.IMPORT END me'])
    await expect(apply(2, [...pushes, last])).rejects.toMatchObject({ word: 'NOTAPPLIED' })
  await expect(wire.call('VARVE.IMPORT', 'APPLY', 'me', 2, '', 2, 'DEL', 'list', 9, 'x')).rejects.toThrow('syntax')
  await expect(apply(3, pushes)).rejects.toMatchObject({ word: 'OUTDATED' })
  await expect(wire.call('VARVE.IMPORT', 'CLAIM', 'you', '')).rejects.toMatchObject({ word: 'NOTOWNER' })
  expect(JSON.parse(String(await wire.call('VARVE.IMPORT', 'CLAIM', 'you', 'me'))).state).toBe('after 1')
  await expect(apply(2, pushes)).rejects.toMatchObject({ word: 'NOTOWNER' })
  expect([await wire.call('LLEN', 'list'), await wire.call('DBSIZE')]).toEqual([count, 1])
})

test('a batch can delete from a document as RedisJSON 2 does', async () => {
  await using target = await claimed()
  await target.apply(1, ['JSON.SET a $ [1]', 'AOF.JSON.DEL a $[0]', 'JSON.ARRAPPEND a $ 2'])
  expect(String(await target.wire.call('JSON.GET', 'a'))).toBe('[2]')
})

test('an end that was interrupted is completed, and no time is released twice', async () => {
  await using target = await claimed()
  const { wire, apply, importing } = target
  const times = Array.from({ length: 1_500 }, (_, i) => (i % 5 === 0 ? 1_000 : 4e12 + i))
  const writes = times.flatMap((time, i) => [
    `SET ${i} v PXAT ${shiftedTime(time, 'key')}`,
    `HSETEX hash PXAT ${shiftedTime(time, 'field')} FIELDS 1 ${i} v`
  ])
  await apply(
    1,
    [...writes, `HSETEX gone PXAT ${shiftedTime(1, 'field')} FIELDS 1 f v`],
    JSON.stringify({ phase: 'ending' })
  )
  expect([await wire.call('DBSIZE'), await wire.call('HLEN', 'hash')]).toEqual([1_502, 1_500])
  expect(await wire.call('VARVE.IMPORT', 'RELEASE', 'me', 0, '', '')).not.toBeNull()
  expect((await importing('--follow', '--start-over')).stderr).toContain('may have writes of clients')
  expect(await importing('--follow')).toMatchObject({ code: 0, stdout: expect.stringContaining('has ended') })
  const expected = times.map((time) => (time === 1_000 ? -2 : time))
  expect(await Promise.all(times.map((_, i) => wire.call('PEXPIRETIME', i)))).toEqual(expected)
  expect(await wire.request(['HPEXPIRETIME', 'hash', 'FIELDS', times.length, ...times.keys()])).toEqual(expected)
  expect([await wire.call('EXISTS', 'gone'), await wire.call('VARVE.IMPORT', 'STATE')]).toEqual([0, null])
})

test('--detach waits until a running import has completed its copy', async () => {
  await using target = await claimed()
  const { wire, apply, importing } = target
  const readings = async () =>
    Number(/varve\.import\|state:calls=(\d+)/.exec(String(await wire.call('INFO', 'commandstats')))?.[1] ?? 0)
  const state = (phase: string): string => JSON.stringify({ phase, positions: {} })
  let batch = 0
  await apply(++batch, [], state('copying'))
  const detaching = importing('--detach')
  for (; (await readings()) < 3; await sleep(20)) await apply(++batch, [], state('copying'))
  await apply(++batch, ['SET last 1'], state('following'))
  expect(await detaching).toMatchObject({ code: 0, stdout: expect.stringMatching(/to complete its copy.*has ended/s) })
  expect(await wire.call('EXISTS', 'last')).toBe(1)
})

test('clients cannot write while a new copy could erase their writes, also after a restart', async () => {
  const path = scratch()
  const refusal = /an import from Redis is open.*--finish/
  for (const isRestarted of [false, true]) {
    await using server = await serve({ path, port: 0 })
    await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port as number })
    const phase = async () => /import_phase:(\w+)/.exec(String(await wire.call('INFO', 'persistence')))?.[1]
    const enter = (batch: number, phase: string) =>
      wire.call('VARVE.IMPORT', 'APPLY', 'me', batch, JSON.stringify({ phase }), 3, 'SET', 'a', batch)
    if (!isRestarted) await wire.call('VARVE.IMPORT', 'CLAIM', 'me', '').then(() => enter(1, 'following'))
    const lines = ['SET a 9', 'SET b 9', 'DEL a', 'FLUSHALL', "EVAL redis.call('INCR','a') 0"]
    await Promise.all(lines.map((line) => expect(wire.request(line.split(' '))).rejects.toThrow(refusal)))
    expect([String(await wire.call('GET', 'a')), await phase()]).toEqual(['1', 'following'])
    if (!isRestarted) continue
    await enter(2, 'ending')
    expect(await wire.call('INCR', 'a')).toBe(3)
    await expect(wire.call('RENAME', 'a', 'b')).rejects.toThrow(refusal)
    await wire.call('VARVE.IMPORT', 'END', 'me')
    await wire.call('RENAME', 'a', 'b')
    expect(await phase()).toBe('none')
  }
})

test('options that would leave keys out or rename them are refused', async () => {
  await using target = await claimed()
  const alone = ['--compare full', '--start-over', '--finish --start-over']
  for (const flags of ['--follow --prefix a', '--follow --skip-unsupported', '--follow --detach', ...alone])
    expect((await target.importing(...flags.split(' '))).code).toBe(2)
})

test('a time that cannot be shifted exactly is refused, and a value is never taken for an option', () => {
  const sent = (line: string): string[] => {
    const [name = '', ...words] = line.split(' ')
    return requestsOfCommand({ name, args: words.map((word) => Buffer.from(word)) }, { rdb: 12 }).map(({ args }) =>
      args.join(' ')
    )
  }
  expect(sent('HSETEX h FIELDS 1 PXAT 5 PXAT 7')[0]).toContain('FIELDS 1 PXAT 5')
  expect(sent('SET PXAT PXAT PXAT 7')).toEqual([`PXAT PXAT PXAT ${shiftedTime(7, 'key')}`])
  expect(() => sent('EXPIRE k 5')).toThrow('not in milliseconds since 1970')
  expect(() => sent('PEXPIREAT k 35000000000000')).toThrow('year 3079')
})

test('a transaction is read as a whole, wherever the stream pauses', () => {
  const stream = Buffer.concat(
    ['PING', 'MULTI', 'SET a 1', 'DEL b', 'EXEC'].map((line) => encodeRequest(line.split(' ')))
  )
  const spool = new Spool(scratch())
  const reader = new TransactionReader(spool, 100)
  const transactions = [...stream].flatMap((byte) => {
    spool.append(Buffer.of(byte))
    return reader.next() ?? []
  })
  expect(transactions).toMatchObject([
    { commands: [{ name: 'PING' }], offset: 114 },
    { commands: [{ name: 'SET' }, { name: 'DEL' }], offset: 100 + stream.length }
  ])
  spool.append(Buffer.from('*9999999\r\n'))
  expect(() => reader.next()).toThrow('a transaction may have')
  spool.close()
})

test('a spool keeps its order over several files, which have no names', () => {
  const directory = scratch()
  const spool = new Spool(directory)
  for (let i = 0; i < 40; i++) spool.append(Buffer.alloc(2 ** 20, i))
  expect(readdirSync(directory)).toEqual([])
  for (let i = 0; i < 40; i++) expect(spool.take(2 ** 20)?.equals(Buffer.alloc(2 ** 20, i))).toBe(true)
  expect(spool.take(1)).toBeUndefined()
  spool.close()
})

test('a spool that cannot be written names the directory that the user has chosen', async () => {
  const parent = scratch()
  const { path, remove } = await commandDirectory(parent)
  remove()
  expect(() => new Spool(path).append(Buffer.of(1))).toThrow(`cannot be stored in ${parent}: `)
})
