// An import from Redis that was stopped and has not ended: operators are told, and clients get the true expiry times.
import { readFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { type ImportPhase, shiftedTime } from '../../../server/core/store/import-record.ts'
import { serve } from '../../../server/start/index.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { scratch } from '../../support/directory.ts'
import { ServedShards } from '../cluster/shards/support/served-shards.ts'
import { bytes, callerOf } from '../http/console/support/calls.ts'
import { serveConsole } from '../http/console/support/console.ts'
import { consoleOf } from '../http/console/support/directory.ts'
import { call } from '../http/rest/support.ts'
import { served } from '../start/support.ts'
import { run } from './support/in-process.ts'
import { startServer } from './support/local-server.ts'
import { leaveImportOpen, times, timesAt, trueTimes } from './support/open-import.ts'

const note = /An import from Redis is open.*--(finish|detach)/
const finding = /^WARN +import +An import from Redis is open/m
const at = ({ port }: { readonly port: number }): string[] => ['--host', '127.0.0.1', '--port', String(port)]
const detach = (...target: string[]) => run(['import', 'redis://127.0.0.1:1', '--detach', ...target])

async function connect({ port }: { readonly port: number }): Promise<Wire> {
  const wire = await Wire.connect({ host: '127.0.0.1', port })
  onTestFinished(() => wire.close())
  return wire
}

async function started(phase?: ImportPhase) {
  const server = await startServer()
  onTestFinished(server[Symbol.asyncDispose])
  const wire = await connect(server)
  if (phase !== undefined) await leaveImportOpen(wire, phase)
  return { ...server, wire }
}

/** Imports a file or a URL into a new server. */
async function imported(source: string): Promise<Wire> {
  const other = await started()
  const { code, stderr } = await run(['import', source, ...at(other)])
  expect(code, stderr).toBe(0)
  return other.wire
}

async function exported(name: string, ...flags: string[]): Promise<string> {
  const path = join(scratch(), name)
  expect(await run(['export', path, ...flags])).toMatchObject({ code: 0, stderr: expect.stringMatching(note) })
  return path
}

const phases: readonly ImportPhase[] = ['following', 'ending']

test.each(phases)('commands have the true times in the phase %s', async (phase) => {
  const { wire, port } = await started(phase)
  expect(await timesAt(wire)).toEqual(trueTimes)
  const leftMs = times.key - Date.now()
  expect(await wire.call('PTTL', 'session')).toBeLessThanOrEqual(leftMs)
  expect(await wire.call('EVAL_RO', "return redis.call('EXPIRETIME', KEYS[1])", 1, 'list')).toBe(times.key / 1000)
  const past = await Promise.all(['EXISTS', 'TTL', 'PEXPIRETIME'].map((name) => wire.call(name, 'past')))
  expect(past).toEqual([1, 0, times.past])
  const shifted = /\b3[5-9]\d{12}\b/
  for (const line of [
    'ENTRIES session',
    'CHANGES SINCE START WITHCOLLECTIONS',
    'PAGE a z TIMES COLLECTIONS FIELDTIMES PIN'
  ]) {
    const reply = String(await wire.request(line.split(' ')))
    expect(reply, line).toContain(times.key)
    expect(reply, line).not.toMatch(shifted)
  }
  const elements = String(await wire.call('ELEMENTS', 'wide', 0, 'FIELDTIMES'))
  expect([elements.includes(String(times.field)), shifted.test(elements)]).toEqual([true, false])
  const other = await started()
  for (const key of ['hash', 'wide']) await other.wire.call('RESTORE', key, 0, (await wire.call('DUMP', key)) as Buffer)
  expect((await timesAt(other.wire)).slice(5)).toEqual(trueTimes.slice(5))
  // This import reads the server with SYNC.
  expect(await timesAt(await imported(`redis://127.0.0.1:${port}`))).toEqual(trueTimes)
})

test('during the end, conditions and MIGRATE use the true times', async () => {
  const [{ wire }, other] = [await started('ending'), await started()]
  await wire.call('MIGRATE', '127.0.0.1', other.port, 'list', 0, 600_000, 'COPY')
  expect(await other.wire.call('PEXPIRETIME', 'list')).toBeLessThan(times.never)
  const replies = ['LT', 'GT'].flatMap((condition) => [
    wire.call('PEXPIREAT', 'session', times.key + 5, condition),
    wire.call('HPEXPIREAT', 'hash', times.field + 5, condition, 'FIELDS', 1, 'f0')
  ])
  expect(await Promise.all(replies)).toEqual([0, [0], 1, [1]])
})

test('a snapshot keeps its true times after the end, and without an import no time is converted', async () => {
  const server = await started('following')
  const { wire } = server
  const page = async (option: string) => String(await wire.call('PAGE', 'session', 't', 'TIMES', option))
  const before = await page('PIN')
  expect((await detach(...at(server))).code).toBe(0)
  expect([await page('PINNED'), await timesAt(wire), await wire.call('EXISTS', 'past')]).toEqual([before, trueTimes, 0])
  const late = shiftedTime(times.key, 'key')
  await wire.call('SET', 'session', 1, 'PXAT', late)
  expect(await wire.call('PEXPIRETIME', 'session')).toBe(late)
  expect(await run(['export', '-', '--skip-collections', ...at(server)])).toMatchObject({
    stdout: expect.stringContaining(String(late)),
    stderr: expect.not.stringMatching(note)
  })
  expect((await run(['status', ...at(server)])).stdout).toMatch(/^Health: ok\nUptime/m)
})

test('each export of a server and of a directory has the true times', async () => {
  const path = scratch()
  const check = async (...flags: string[]): Promise<void> => {
    for (const name of ['all.jsonl', 'all.rdb'])
      expect(await timesAt(await imported(await exported(name, ...flags))), name).toEqual(trueTimes)
    const csv = readFileSync(await exported('all.csv', '--skip-collections', ...flags), 'utf8')
    expect(csv).toContain(`past,1,${times.past}\nsession,ann,${times.key}\n`)
  }
  {
    await using server = await serve({ path, port: 0 })
    const target = { port: server.port as number }
    await leaveImportOpen(await connect(target), 'ending')
    await check(...at(target))
  }
  await check('--dir', path)
})

test('status, doctor and backup tell of it', async () => {
  const server = await started('following')
  expect((await run(['status', ...at(server)])).stdout).toMatch(/^Health: import open\nImport: following\. .*--finish/m)
  const status = JSON.parse((await run(['status', '--json', ...at(server)])).stdout)
  expect(status).toMatchObject({ health: 'import open', importPhase: 'following' })
  expect((await run(['doctor', join(server.directory, 'served')])).stdout).toMatch(finding)
  expect(await run(['backup', ...at(server)])).toMatchObject({ code: 0, stderr: expect.stringMatching(note) })
})

test('doctor of a server and all copies tell of it, and a restored backup can end it', async () => {
  const server = await started('following')
  const [backups, restored] = [scratch(), scratch()]
  expect((await run(['doctor', `redis://127.0.0.1:${server.port}`])).stdout).toMatch(finding)
  for (const args of [
    ['backup', ...at(server)],
    ['restore', join(server.directory, 'served-backups'), restored],
    ['backup', restored, backups, '--json'],
    ['checkpoint', restored, scratch()]
  ])
    expect(await run(args), args.join(' ')).toMatchObject({ code: 0, stderr: expect.stringMatching(note) })
  expect((await detach('--dir', restored)).code).toBe(0)
  expect(await run(['backup', restored, backups])).toMatchObject({ code: 0, stderr: expect.not.stringMatching(note) })
  await using again = await serve({ path: restored, port: 0 })
  expect(await timesAt(await connect({ port: again.port as number }))).toEqual(trueTimes)
})

test('the consoles and the metrics tell of it, and show the true times', async () => {
  const server = await started('following')
  const http = await serveConsole(server)
  onTestFinished(() => http.stop())
  const metrics = await fetch(`http://127.0.0.1:${http.address.port}/metrics`).then((answer) => answer.text())
  expect(metrics).toMatch(/^varve_import_open 1$.*^varve_import_batches_total 1$/ms)
  const key = bytes('hash').toString('base64')
  for (const call of [callerOf(http), (await consoleOf(join(server.directory, 'served'))).call]) {
    expect((await call('state')).openImport).toMatch(note)
    const { expiresAt, rows } = await call('value', { key })
    const ofFields = new Set(rows.map((row: { expiresAt?: number }) => row.expiresAt))
    expect([expiresAt, ofFields]).toEqual([times.key, new Set([times.field, times.field + 1, undefined])])
  }
})

test('HTTP and inline commands have the true times', async () => {
  const server = await served({ temporary: true, port: 0, rest: true })
  const port = server.port as number
  await leaveImportOpen(await connect({ port }))
  expect(await call(server.rest, '/pexpiretime/session')).toBe(`200 {"result":${times.key}}`)
  const socket = createConnection(port, '127.0.0.1')
  socket.write('PEXPIRETIME session\r\nQUIT\r\n')
  expect(await text(socket)).toBe(`:${times.key}\r\n+OK\r\n`)
})

test('with shards, a follower tells of it, and the export converts slots that have moved since', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  // The tag has the slot 15495.
  await leaveImportOpen(await connect(site.leader('a')), 'following', '{a}')
  await site.caughtUp('a')
  const follower = site.group('a').find((member) => member !== site.leader('a')) as { readonly port: number }
  const wire = await connect(follower)
  await wire.call('READONLY')
  expect(await timesAt(wire, '{a}')).toEqual(trueTimes)
  expect((await run(['status', ...at(follower)])).stdout).toMatch(note)
  await site.move('a', 'b', [[8192, 16383]])
  for (const name of ['all.rdb', 'all.jsonl'])
    expect(await timesAt(await imported(await exported(name, ...at(follower))), '{a}'), name).toEqual(trueTimes)
  expect((await detach(...at(follower))).code).toBe(0)
  expect(await timesAt(await connect(site.leader('b')), '{a}')).toEqual(trueTimes)
})
