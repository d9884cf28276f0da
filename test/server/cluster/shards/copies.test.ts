// The copies of shards: which slots they own after a restore, where they are kept, and what opens them.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { backups, open, verify } from '../../../../lib/index.ts'
import { type ShardMap, slotsIn } from '../../../../server/base/topology/shards/map.ts'
import type { Move } from '../../../../server/base/topology/shards/moves.ts'
import type { ShardRecord } from '../../../../server/base/topology/shards/record.ts'
import { allSlots, slotsText, unionOf } from '../../../../server/base/topology/shards/slot-set.ts'
import {
  assignSlotsInCluster,
  assignSlotsInSet,
  type Living,
  obstacleTo
} from '../../../../server/cluster/shards/copies/assign-slots.ts'
import { applyAssignment, recordAt, refuseUnassigned } from '../../../../server/cluster/shards/copies/directory.ts'
import { folderOfShard, groupPlace } from '../../../../server/cluster/shards/copies/folders.ts'
import { Backups } from '../../../../server/core/backup/backups.ts'
import { restoreMissing } from '../../../../server/start/archive.ts'
import { serve } from '../../../../server/start/index.ts'
import { startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'
import { until } from './support/served-shards.ts'

const [a, b] = ['a'.repeat(16), 'b'.repeat(16)]
const member = { id: '1', name: '1', host: '127.0.0.1', port: 1, tls: false, peer: ['127.0.0.1:1'], isOnline: true }
const before: ShardMap = {
  id: 'c'.repeat(16),
  shards: [a, b].map((id) => ({ id, name: id.charAt(0), members: [member], leaderId: '1', stamp: [0, 3, 1] })),
  removedIds: [],
  ranges: [{ first: 0, last: 16383, shardId: a, epoch: 1 }]
}
const after: ShardMap = {
  ...before,
  ranges: [
    { first: 0, last: 8191, shardId: a, epoch: 1 },
    { first: 8192, last: 16383, shardId: b, epoch: 2 }
  ]
}
const order = {
  id: 'm',
  sourceId: a,
  targetId: b,
  slots: [[8192, 16383]],
  bytesPerSecond: 1,
  epoch: 2,
  startedAt: 0
} as const

const recordOf = (shardId: string, map: ShardMap, step?: Move['step']): ShardRecord => ({
  formatVersion: 1,
  shardId,
  map,
  owned: map.ranges.filter((range) => range.shardId === shardId),
  move: step && { ...order, step },
  ended: map === after ? [{ ...order, outcome: 'done', endedAt: 1 }] : []
})

const source = {
  idle: recordOf(a, before),
  copying: recordOf(a, before, 'copying'),
  fenced: recordOf(a, before, 'fenced'),
  cleaning: recordOf(a, after, 'cleaning'),
  done: recordOf(a, after)
}
const target = { idle: recordOf(b, before), receiving: recordOf(b, before, 'receiving'), done: recordOf(b, after) }

test('every pair of moments of a move gives the slots to a shard with all their keys, or is a fault', () => {
  const outcomes = Object.entries(source).map(([step, ofSource]) => {
    const row = Object.values(target).map((ofTarget) => {
      const { shards, faults } = assignSlotsInSet([ofSource, ofTarget], 'new')
      const records = shards.map(({ record }) => record)
      expect(unionOf(...records.map(({ owned }) => slotsIn(owned)))).toEqual(allSlots)
      expect(JSON.stringify(records)).not.toMatch(/"move"|127\.0|ccc/)
      const keepers = shards.filter(({ kept }) => kept.at(-1)?.[1] === 16383).map(({ record }) => record.shardId[0])
      return [...keepers, ...faults.map((fault) => /8192-16383 have (\w+)/.exec(fault)?.[1])].join('/')
    })
    return `${step}: ${row.join(' ')}`
  })
  expect(outcomes).toEqual([
    'idle: a a b/two',
    'copying: a a b/two',
    'fenced: a a b',
    'cleaning: no no b',
    'done: no no b'
  ])
})

describe('a copy that rejoins', () => {
  const livingOf = (running: ShardRecord, map = running.map): Living => ({
    map,
    shards: map.shards.map(({ id, name }) => {
      const known = { id, name, slots: [], slotCount: 0, isReachable: id === running.shardId }
      return known.isReachable ? { ...known, slots: slotsIn(running.owned), move: running.move } : known
    })
  })

  test.each([
    ['drops the slots that it has given away', source.idle, livingOf(target.done), '0-8191', b, 0],
    ['keeps the slots of an open move', source.fenced, livingOf(target.receiving), '0-16383', a, 0],
    ['drops what it was receiving', target.receiving, livingOf(source.fenced), '', a, 0],
    ['keeps what it has taken from a fenced source', target.done, livingOf(source.fenced), '8192-16383', b, 0],
    ['takes nothing that another shard serves', target.done, livingOf(source.idle), '', a, 0],
    ['lacks the slots that it got later', target.receiving, livingOf(source.done), '', b, 1],
    ['does not abort a move that the map shows as done', target.idle, livingOf(source.fenced, after), '', b, 1]
  ])('%s', (_, copy, living, kept, owner, faultCount) => {
    expect(obstacleTo([copy], living)).toBeUndefined()
    const { shards, faults } = assignSlotsInCluster([copy], living)
    expect(shards.map((one) => [slotsText(one.kept), one.record.map.ranges.at(-1)?.shardId, one.record.move])).toEqual([
      [kept, owner, undefined]
    ])
    expect(faults).toHaveLength(faultCount)
  })

  test('needs its own cluster, in which all other shards answer and its own does not', () => {
    const living = livingOf(target.done)
    const silent = { ...living, shards: living.shards.map((shard) => ({ ...shard, isReachable: false })) }
    expect(obstacleTo([target.done], living)).toContain('"b" is running')
    expect(obstacleTo([source.idle], silent)).toContain('"b" does not answer')
    expect(obstacleTo([source.idle, source.done], living)).toContain('Two directories')
    expect(obstacleTo([source.idle], { ...living, shards: living.shards.slice(1) })).toContain('has been removed')
    expect(obstacleTo([source.idle], livingOf(target.done, { ...after, id: 'x' }))).toContain('another sharded cluster')
  })
})

/** The tag `b` is in slot 3300, and the tag `a` in slot 15495, which moves. */
async function backUp(place: string, record: ShardRecord, timeMs: number, encryptionKey?: string): Promise<void> {
  // The record goes to a value file, as that of many shards does.
  await using db = await open(scratch(), {
    clock: () => timeMs,
    largeValueBytes: 64,
    ...(encryptionKey && { encryptionKey })
  })
  await db.system.put('shard', record)
  await db.flush()
  if (record.shardId === a) await db.put('{b}', 'stays')
  await db.put('{a}', 'moves')
  await db.space('redis-db3').hash('{a}hash').set('field', 'long'.repeat(10_000))
  await db.backup(join(place, folderOfShard(record)))
}

async function keysAt(directory: string, encryptionKey?: string): Promise<string[]> {
  await using db = await open(directory, { readOnly: true, encryptionKey })
  return (await Promise.all([db, db.space('redis-db3')].map((one) => one.keys({ collections: true }).all()))).flat()
}

const failure = (text: string | RegExp) => ({
  code: expect.toSatisfy((code) => code > 0),
  stderr: expect.stringMatching(text)
})

test('shards with different keys are restored with the first one', async () => {
  const [place, dir, keys] = [scratch(), scratch(), ['1a'.repeat(32), '2b'.repeat(32)]]
  const flags = keys.flatMap((key) => {
    const file = join(scratch(), 'key')
    writeFileSync(file, key)
    return ['--storage-key-file', file]
  })
  await backUp(place, source.cleaning, Date.now(), keys[0])
  await backUp(place, target.done, Date.now(), keys[1])
  expect(await run(['restore', place, dir, ...flags.slice(0, 2)])).toMatchObject(failure('another key'))
  expect(await run(['restore', place, dir, ...flags])).toMatchObject({ code: 0 })
  expect(await run(['shards', 'detach', join(dir, 'a'), ...flags])).toMatchObject({ code: 0 })
  expect([await keysAt(join(dir, 'a'), keys[0]), await keysAt(join(dir, 'b'), keys[0])]).toEqual([
    ['{b}'],
    ['{a}', '{a}hash']
  ])
})

test('varve restore refuses a set with a slot that has no owner, and never restores hidden keys', async () => {
  const [place, dir, timeMs] = [scratch(), scratch(), Date.now() - 60_000]
  await backUp(place, source.copying, timeMs)
  await backUp(place, target.receiving, timeMs)
  await backUp(place, source.cleaning, timeMs + 1)
  const restore = (name: string, ...flags: string[]) => run(['restore', place, join(dir, name), ...flags])
  expect(await restore('new')).toMatchObject(failure(/8192-16383 have no owner: the copy of "b".*\n.*--time/))
  expect(existsSync(join(dir, 'new'))).toBe(false)
  expect(await restore('new', '--backup', '1')).toMatchObject(failure('with --time'))
  expect(await restore('new', '--accept-loss')).toMatchObject({ code: 0 })
  expect([await keysAt(join(dir, 'new/a')), await keysAt(join(dir, 'new/b'))]).toEqual([['{b}'], []])
  expect(await restore('new')).toMatchObject(failure('is not empty'))
  const { ok, collections } = await verify(join(dir, 'new/b'))
  expect([ok, collections?.orphans ?? 0]).toEqual([true, 0])

  await expect(serve({ path: join(dir, 'new') })).rejects.toThrow('has a directory for each shard')

  const idAfter = async (name: string): Promise<string> =>
    JSON.parse((await restore(name, '--shard', 'a', '--time', String(timeMs), '--json')).stdout).shards[0].clusterId
  const id = await idAfter('a')
  expect(await idAfter('drill')).not.toBe(id)
  const second = ['--shard', 'b', '--cluster-id', id]
  expect(await restore('b', ...second, '--accept-loss')).toMatchObject(failure('from other copies'))
  expect(await restore('b', ...second, '--time', String(timeMs))).toMatchObject({ code: 0 })
  expect([await keysAt(join(dir, 'a')), await keysAt(join(dir, 'b'))]).toEqual([['{a}', '{b}', '{a}hash'], []])
  expect((await recordAt(join(dir, 'a')))?.map).toEqual((await recordAt(join(dir, 'b')))?.map)
  await refuseUnassigned(join(dir, 'a'))

  expect(JSON.parse((await run(['backups', place, '--json'])).stdout).places).toMatchObject([
    { backups: [{}, {}] },
    { backups: [{}] }
  ])
  expect(await run(['verify', place])).toMatchObject({ code: 0 })
  const tables = join(place, folderOfShard(target.idle), 'tables')
  rmSync(join(tables, String(readdirSync(tables)[0])))
  expect(await run(['verify', place])).toMatchObject({ code: 1, stdout: expect.stringMatching(/DAMAGED .*b-bbb/) })

  await using later = await open(scratch())
  await later.backup(place)
  expect(await restore('plain')).toMatchObject(failure(/several clusters.*\n.*shards-ccc.*\n.*--unsharded/))
  expect(await restore('plain', '--unsharded')).toMatchObject({ code: 0 })
})

test('a set can have any name, and a restore tells of its damaged and missing copies', async () => {
  const [place, timeMs] = [scratch(), Date.now() - 60_000]
  for (const record of [source.idle, source.done]) await backUp(place, record, timeMs)
  const set = join(place, 'collected')
  writeFileSync(join(place, folderOfShard(source.idle), 'backups', '000002.catalogue'), 'damaged')
  renameSync(join(place, dirname(folderOfShard(source.idle))), set)
  expect(await run(['restore', set, scratch()])).toMatchObject(failure(/is damaged.*--time/))
  expect(await run(['restore', set, scratch(), '--time', String(timeMs)])).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/Warning: .*is damaged.*Warning: The set has no copy of "b"/s)
  })
})

test('a restored shard appears only when all are complete, and the remains of a killed restore are replaced', async () => {
  const [place, dir] = [scratch(), scratch()]
  for (const record of [source.done, target.done]) await backUp(place, record, Date.now())
  for (const name of ['.incomplete/a/left', '.snapshot', 'lost+found']) mkdirSync(join(dir, name), { recursive: true })
  const running = await open(join(dir, '.incomplete/.lock'))
  expect(await run(['restore', place, dir])).toMatchObject(failure('is open already'))
  await running.close()
  await expect(serve({ path: dir })).rejects.toThrow('was interrupted')
  const restored = run(['restore', place, dir])
  await until(() => existsSync(join(dir, 'a')))
  expect(['.incomplete/b', 'b'].some((path) => existsSync(join(dir, path, 'shard.settled')))).toBe(true)
  expect((await restored).stdout).toContain(`${join(dir, 'b')}: shard b`)
  expect(readdirSync(dir)).toEqual(['.snapshot', 'a', 'b', 'lost+found'])
})

test('the restore of a set shows its wait for the bucket, and later attempts keep the complete shard', async () => {
  await using s3 = await startMockS3()
  const [url, dir] = [`${s3.url}/set`, scratch()]
  const dataTables: string[] = []
  for (const record of [source.done, target.done]) {
    await using db = await open(scratch())
    const backUpShard = () => db.backup(`${url}/${folderOfShard(record)}`, s3.options)
    await db.system.put('shard', record)
    await backUpShard()
    const earlier = [...s3.objects.keys()]
    await db.put(record.shardId === a ? '{b}' : '{a}', 'value')
    await backUpShard()
    dataTables.push(...[...s3.objects.keys()].filter((key) => key.endsWith('.sst') && !earlier.includes(key)))
  }
  holdTime()
  s3.fault = ({ key }) => (key === dataTables[1] ? 503 : undefined)
  expect(await run(['restore', url, dir], { env: s3.env })).toMatchObject(failure('Waiting up to five minutes'))
  s3.fault = undefined
  expect(await run(['restore', url, dir, '--shard', 'typo'], { env: s3.env })).toMatchObject({ code: 2 })
  s3.fault = ({ key }) => (key === dataTables[0] ? 503 : undefined)
  expect(await run(['restore', url, dir], { env: s3.env })).toMatchObject({ code: 0 })
  expect([await keysAt(join(dir, 'a')), await keysAt(join(dir, 'b'))]).toEqual([['{b}'], ['{a}']])
})

test('the copy of one shard can be checked and exported, and is served only once it is detached', async () => {
  const [place, dir, file] = [scratch(), scratch(), join(scratch(), 'all.jsonl')]
  await backUp(place, source.cleaning, Date.now())
  expect((await run(['restore', join(place, folderOfShard(source.cleaning)), dir])).stderr).toContain('shards rejoin')
  for (const words of [['verify'], ['inspect', 'levels'], ['export', file, '--db', '0', '--limit', '1', '--dir']])
    expect(await run([...words, dir])).toMatchObject({ code: 0 })
  expect(readFileSync(file, 'utf8')).toBe('{"key":"{b}","value":"stays"}\n')
  expect(await run(['import', file, '--dir', dir])).toMatchObject(failure('shards detach'))
  await expect(refuseUnassigned(dir)).rejects.toThrow('shards rejoin')
  const archive = scratch()
  await expect(serve({ path: dir })).rejects.toThrow('shards detach')
  await expect(serve({ path: dir, config: { archive: { url: pathToFileURL(archive).href } } })).rejects.toThrow(
    'shards detach'
  )
  expect(readdirSync(archive)).toEqual([])
  expect((await run(['shards', 'detach', dir])).stdout).toContain('0-8191; deleted 2 keys')
  await (await serve({ path: dir })).close()
  expect(await keysAt(dir)).toEqual(['{b}'])
})

test('groups that share backup.dir remove only their own backups, before and after they become shards', async () => {
  const dir = scratch()
  for (const record of [source.idle, target.idle]) {
    await using database = await open(scratch(), { keyEncoding: 'buffer', valueEncoding: 'buffer' })
    const placeIn = groupPlace(database, record.shardId, true)
    const made = await Backups.open({
      source: { database, catchUp: async () => {} },
      dir,
      keep: 1,
      placeIn
    })
    const next = async () => (await made.start().ended).error ?? made.status.dir
    expect(await next()).toContain('empty-')
    await database.put(Buffer.of(1), Buffer.of())
    expect([await next(), await next()]).toEqual([dir, dir])
    await database.system.put('shard', record)
    expect(await next()).toBe(join(dir, folderOfShard(record)))
    await database.system.put('shard', { ...record, suspension: { cause: 'copy', sinceMs: 7 } })
    expect(await next()).toBe(join(dir, 'suspended-7'))
    await database.system.put('shard', { ...record, map: { ...before, shards: [], removedIds: [a, b] } })
    expect(await next()).toContain('empty-')
    await made.close()
  }
  expect((await backups(dir)).map(({ id }) => id)).toEqual([2, 4])
})

test('a group without data does not restore an archive that may be that of another shard', async () => {
  const place = scratch()
  const archive = { url: pathToFileURL(place).href, restoreIfMissing: true }
  await restoreMissing(scratch(), archive, true)
  await using first = await open(scratch(), { archive })
  await first.flushArchive()
  await expect(restoreMissing(scratch(), archive, true)).rejects.toThrow('cannot tell whether it is a new shard')
  await backUp(place, source.idle, Date.now())
  await expect(restoreMissing(scratch(), archive, false)).rejects.toThrow('varve restore')
  await first.put('still', 'uploaded')
  await first.flushArchive()
})

test('the drill needs all shards, and has the age of the oldest', async () => {
  const [place, timeMs] = [scratch(), Date.now() - 86_400_000]
  const drill = async () => JSON.parse((await run(['verify', place, '--restore', '--json'])).stdout)
  await backUp(place, source.done, Date.now())
  expect(await drill()).toEqual({ ok: false, error: expect.stringContaining('8192-16383') })
  await backUp(place, target.done, timeMs)
  expect(await drill()).toMatchObject({ ok: true, timeMs, shards: [{ name: 'a' }, { name: 'b' }] })
})

test.each([source.cleaning, target.receiving])(
  'assigning slots removes the index entries of deleted keys ($move.step)',
  async (record) => {
    const dir = scratch()
    {
      await using db = await open<string, unknown>(dir, { valueEncoding: 'json' })
      await db.index('n', 'n', { hashes: true }).ready
      for (const tag of ['{a}', '{b}']) {
        await db.put(tag, { n: 1 })
        await db.hash(`${tag}hash`).set('long', 'long'.repeat(10_000))
        await db.hash(`${tag}hash`).set('n', 1)
      }
      await db.system.put('shard', record)
    }
    expect(await applyAssignment(dir, { record: undefined, kept: [[0, 8191]] })).toBe(2)
    await using db = await open(dir, { valueEncoding: 'json', readOnly: true })
    expect(await db.index('n').verify()).toEqual({ ok: true, entries: 2, missing: 0, extra: 0 })
    expect(await db.system.count({ prefix: 'index-swept:' })).toBe(record === target.receiving ? 0 : 1)
  }
)
