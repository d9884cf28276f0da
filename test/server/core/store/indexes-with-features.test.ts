// Indexes together with the other features of a server and a cluster.
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { shiftedTime } from '../../../../server/core/store/import-record.ts'
import { needsRequests } from '../../../../server/core/store/signals.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Call, callOf, type Words } from '../../support/decoding-client.ts'
import { declaring, pipeline, transaction, withProbes } from '../../support/index-probes.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

const byMail = declaring('mail', { fields: 'mail', unique: true, hashes: true })
const user = (mail: string): string => JSON.stringify({ mail })
const fields = (count: number): string[] => Array.from({ length: count }, (_, i) => [`f${i}`, 'v']).flat()
const duplicate = expect.stringMatching(/^-DUPLICATE/)

async function start(declaration = byMail, path?: string) {
  const store = await (path === undefined ? databaseStore() : DatabaseStore.open(path))
  atEnd(() => store.close())
  const server = await served({ store, ...withProbes })
  const { port } = server.address
  const call = await callOf(port)
  expect(await call(...declaration)).toBe('OK')
  return { store, call, port, stop: () => server.stop().then(() => store.close()) }
}

test('a duplicate names no key to a restricted user', async () => {
  const { call } = await start()
  await call('SET', 'secret', user('x'))
  expect(await call('SET', 'own', user('x'))).toContain('secret')
  await call('ACL', 'SETUSER', 'u', 'on', '>password', '~own', '%W~*', '+@all')
  expect(await call('AUTH', 'u', 'password')).toBe('OK')
  const set = ['SET', 'own', user('x')]
  const replies = [
    await call(...set),
    await transaction(call, [set, ['VARVE.INDEX', 'VERIFY', 'mail']]),
    await call('EVAL', `redis.call(unpack(ARGV)) return redis.pcall('CHECK')`, 0, ...set)
  ]
  expect(replies).toEqual([duplicate, duplicate, duplicate])
  expect(replies.join()).not.toContain('secret')
})

test('a refused transaction serves no blocked client', async () => {
  const { call, port } = await start()
  await call('SET', 'a', user('x'))
  const popped = (await callOf(port))('BLPOP', 'list', 0)
  await expect.poll(() => call('INFO', 'clients')).toContain('blocked_clients:1')
  expect(
    await transaction(call, [
      ['RPUSH', 'list', 'undone'],
      ['COPY', 'a', 'b']
    ])
  ).toEqual(duplicate)
  await transaction(call, [
    ['RPUSH', 'list', 'stored'],
    ['SET', 'b', user('y')]
  ])
  expect([await popped, await call('CHECK')]).toEqual([['list', 'stored'], 'mail:2'])
})

test('a copy that takes several batches is indexed, or refused without harm to its target', async () => {
  const { call, store } = await start()
  await call('HSET', 'old', 'mail', 'old', ...fields(200))
  await pipeline(call, [
    ['SELECT', 1],
    ['HSET', 'h', 'mail', 'x', ...fields(10_000)]
  ])
  const decide = vi.spyOn(store, 'decide')
  expect(await call('COPY', 'h', 'new', 'DB', 0)).toBe(1)
  expect(decide.mock.calls.filter(([{ workspace }]) => workspace !== undefined).length).toBeGreaterThan(1)
  expect(await call('COPY', 'h', 'old', 'DB', 0, 'REPLACE')).toEqual(duplicate)
  expect(await pipeline(call, [['SELECT', 0], ['HGET', 'old', 'mail'], ['CHECK']])).toEqual(['OK', 'old', 'mail:2'])
})

test('an eviction deletes few index entries in one decision', async () => {
  const { call, store } = await start(declaring('n', { fields: 'n' }))
  const value = JSON.stringify({ n: Array.from({ length: 100 }, (_, i) => i) })
  await call('MSET', ...Array.from({ length: 100 }, (_, i) => [`k${i}`, value]).flat())
  const decide = vi.spyOn(store, 'decide')
  await call('CONFIG', 'SET', 'maxmemory', 10_000, 'maxmemory-policy', 'allkeys-random')
  await expect.poll(() => call('DBSIZE')).toBeLessThan(20)
  expect(Math.max(...decide.mock.calls.map(([{ keys }]) => keys.length))).toBeLessThan(30)
  expect(await call('CHECK')).toMatch(/^n:\d+$/)
})

test('VARVE.IMPORT indexes its batches and released times, and repeats a refused batch', async () => {
  const { call } = await start()
  const apply = (batch: number, ...requests: Words[]) =>
    call('VARVE.IMPORT', 'APPLY', 'me', batch, '', ...requests.flatMap((words) => [words.length, ...words]))
  const shifted = [1_000, 4e12].flatMap((time) => [
    ['SET', `s${time}`, user(`s${time}`), 'PXAT', shiftedTime(time, 'key')],
    ['HSETEX', `h${time}`, 'PXAT', shiftedTime(time, 'field'), 'FIELDS', 1, 'mail', time]
  ])
  await call('VARVE.IMPORT', 'CLAIM', 'me', '')
  expect([await apply(1, ...shifted), await apply(2, ['COPY', 's1000', 'b'])]).toEqual(['OK', duplicate])
  expect([await apply(2, ['SET', 'b', user('b')]), await call('CHECK')]).toEqual(['OK', 'mail:5'])
  await call('VARVE.IMPORT', 'RELEASE', 'me', 0, '', '')
  expect(await call('CHECK')).toBe('mail:3')
})

test.each(['server', 'directory'])('an import into a %s replaces indexed strings and hashes', async (target) => {
  const [path, file] = [scratch(), join(scratch(), 'data.jsonl')]
  const { call, port, stop } = await start(byMail, path)
  const address = ['--host', '127.0.0.1', '--port', String(port)]
  const fill = (mail: string) =>
    pipeline(call, [
      ['SET', 's', user(`s${mail}`)],
      ['HSET', 'small', 'mail', `h${mail}`],
      ['HSET', 'large', 'mail', mail, ...fields(1_500)]
    ])
  await fill('exported')
  expect(await run(['export', file, ...address])).toMatchObject({ code: 0 })
  await fill('replaced')
  if (target === 'directory') await stop()
  expect(await run(['import', file, ...(target === 'server' ? address : ['--dir', path])])).toMatchObject({ code: 0 })
  const after = target === 'server' ? call : (await start(byMail, path)).call
  expect(await pipeline(after, [['CHECK'], ['SET', 'b', user('exported')]])).toEqual(['mail:3', duplicate])
})

async function startLeader(): Promise<{ store: Store; call: Call }> {
  const { group } = await startCluster(() => withProbes)
  await (await callOf(group.port(1)))(...byMail)
  await lead(group, 2)
  return { store: group.members.store(2), call: await callOf(group.port(2)) }
}

test.each([
  ['server', start],
  ['leader', startLeader]
] as const)('SET on a %s has its fast path until a swap brings an index', async (_, begin) => {
  const { call, store }: { store: Store; call: Call } = await begin()
  await call('SWAPDB', 0, 1)
  const bursts = vi.spyOn(store, 'putZeroCopy')
  await pipeline(call, [
    ['SET', 'a', user('x')],
    ['SET', 'b', user('x')]
  ])
  expect(bursts).toHaveBeenCalled()
  const source = Buffer.from(`a${user('x')}`)
  const decide = store.decide.bind(store)
  let written: Promise<unknown> | undefined
  vi.spyOn(store, 'decide').mockImplementationOnce((swap) =>
    decide({
      keys: [],
      decide: (view) => {
        written ??= store
          .putZeroCopy({ source, spans: Uint32Array.of(0, 1, 1, source.length - 1), from: 0, count: 1 })
          .catch((error) => error)
        return swap.decide(view)
      }
    })
  )
  await call('SWAPDB', 0, 1)
  expect(await written).toBe(needsRequests)
  await call('SET', 'a', user('x'))
  expect(await pipeline(call, [['SET', 'b', user('x')], ['CHECK']])).toEqual([duplicate, 'mail:1'])
})

test('a member that got an index with a snapshot maintains it, and gives out other ids', async () => {
  const options = {
    version: newestClusterVersion,
    hasManualTicks: true,
    nowMs: () => 0,
    engine: { memtableBytes: 16 << 10 }
  }
  const group = await ServedMembers.start(1, options, withProbes)
  const { members } = group
  expect(members.store(2).indexes.mayExist).toBe(false)
  members.isolate(2)
  const first = await callOf(group.port(1))
  await pipeline(first, [byMail, ['SET', 'a', user('x')]])
  for (let i = 0; i < 10; i++) await first('SET', `filler${i}`, 'v'.repeat(20_000))
  await first('DELRANGE', 'f', 'g')
  await members.cutLog(members.node(1), members.store(2).raftStatus.lastIndex + 1)
  members.mend()
  while (members.installed.length === 0) {
    members.tick()
    await members.quiet()
  }
  await lead(group, 2)
  const call = await callOf(group.port(2))
  expect(await call('SET', 'b', user('x'))).toEqual(duplicate)
  await pipeline(call, [['COPY', 'a', 'a', 'DB', 1], declaring('again', { fields: 'mail' })])
  expect(await pipeline(call, [['CHECK'], ['SELECT', 1], ['KEYS', '*']])).toEqual(['again:1 mail:1', 'OK', ['a']])
})

test('index entries expire with their keys and fields under a shifted log time and logged expiries', async () => {
  let aheadMs = 3_600_000
  const engine = { historyBytes: 2 ** 20, logExpiries: true }
  const wallMs = (_: number, trueMs: number): number => trueMs + aheadMs
  const group = await ServedMembers.start(1, { version: newestClusterVersion, engine, wallMs }, withProbes)
  const call = await callOf(group.port(1))
  await call(...byMail)
  await call('SET', 's', '', 'EX', 10_000)
  aheadMs = 0
  await group.members.until(() => group.members.store(1).time.leadMs > 0)
  await pipeline(call, [
    ['SET', 's', user('s'), 'EX', 10_000],
    ['SET', 'stays', user('stays'), 'EX', 20_000],
    ['HSETEX', 'small', 'EX', 10_000, 'FIELDS', 1, 'mail', 'small'],
    ['HSET', 'large', 'mail', 'large', ...fields(200)],
    ['HEXPIRE', 'large', 10_000, 'FIELDS', 1, 'mail']
  ])
  expect(await call('CHECK')).toBe('mail:4')
  // Log time loses its lead during a pause, so the entries live an hour longer.
  group.members.jump(14_000_000)
  await group.pass(2)
  await expect.poll(() => call('EXISTS', 's')).toBe(0)
  expect(await call('MSET', 'a', user('s'), 'b', user('small'), 'c', user('large'))).toBe('OK')
  await group.members.pass(80)
  expect(await pipeline(call, [['COPY', 'stays', 'd'], ['CHECK']])).toEqual([duplicate, 'mail:5'])
})
