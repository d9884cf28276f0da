// A bitmap in pages is a string for every reader and writer. Each row runs on a short one, which is joined within a
// command, and on a long one, which is joined in slices.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import native from '#native'
import { open, repair, restore, verify } from '../../../../lib/index.ts'
import { openMemory } from '../../../lib/support/databases.ts'
import { scratch } from '../../../support/directory.ts'
import { run as varve } from '../../cli/support/in-process.ts'
import { opened, served } from '../../start/support.ts'
import { type Call, callOf, outcomeOf, type Words } from '../../support/decoding-client.ts'
import { atEnd, clientOf, databaseStore } from '../../support/served.ts'
import { examplesOf } from './support/examples.ts'
import { idsOfSubkeys, type World, worldOn } from './support/world.ts'

const atMs = 4_000_000_000_000
const lengths = [5_000, 270_000]

/** Its text has a '@' at the start of the second page and at the end, and zeros elsewhere. */
async function makeBitmap(call: Call, length: number, key = 'k'): Promise<string> {
  await Promise.all([call('DEL', key), call('SETBIT', key, 8 * length - 7, 1), call('SETBIT', key, 8 * 1_024 + 1, 1)])
  return `${'\0'.repeat(1_024)}@${'\0'.repeat(length - 1_026)}@`
}

const all = (call: Call, ...requests: Words[]): Promise<unknown[]> =>
  Promise.all(requests.map((words) => call(...words)))
const transact = async (call: Call, ...requests: Words[]): Promise<unknown> =>
  (await all(call, ['MULTI'], ...requests, ['EXEC'])).at(-1)

/** Compares without printing long values. */
function expectSame(found: unknown, expected: unknown): void {
  const short = (value: unknown): string =>
    JSON.stringify(value)?.replace(/(?:\\u0000)+/g, (zeros) => `<${zeros.length / 6}>`)
  if (!isDeepStrictEqual(found, expected)) expect(short(found)).toBe(short(expected))
}

/** The requests of a row, each with its reply. */
const rows: Record<string, (value: string) => [Words, unknown][]> = {
  'TYPE, OBJECT and SCAN': () => [
    [['TYPE', 'k'], 'string'],
    [['OBJECT', 'ENCODING', 'k'], 'raw'],
    [
      ['SCAN', 0, 'TYPE', 'string'],
      ['0', ['k']]
    ],
    [['DBSIZE'], 1]
  ],
  'GET, MGET and parts of it': (value) => [
    [['GET', 'k'], value],
    [['GET', 'k'], value],
    [
      ['MGET', 'k', 'none', 'k'],
      [value, null, value]
    ],
    [['STRLEN', 'k'], value.length],
    [['GETRANGE', 'k', 1_000, -2], value.slice(1_000, -1)]
  ],
  'SETRANGE and APPEND': (value) => [
    [['APPEND', 'k', 'end'], value.length + 3],
    [['SETRANGE', 'k', 1_020, 'over an edge'], value.length + 3],
    [['GET', 'k'], `${value.slice(0, 1_020)}over an edge${value.slice(1_032)}end`],
    [['SETRANGE', 'k', 2 ** 29, 'x'], '-ERR string exceeds maximum allowed size (proto-max-bulk-len)']
  ],
  'expiry, GETEX and GETDEL': (value) => [
    [['GETEX', 'k', 'PXAT', atMs], value],
    [['SETBIT', 'k', 0, 1], 0],
    [['BITFIELD', 'k', 'SET', 'u1', 0, 0], [1]],
    [['PEXPIRETIME', 'k'], atMs],
    [['GETEX', 'k', 'PERSIST'], value],
    [['TTL', 'k'], -1],
    [['GETDEL', 'k'], value],
    [['EXISTS', 'k'], 0]
  ],
  GETSET: (value) => [
    [['GETSET', 'k', 'v'], value],
    [['GET', 'k'], 'v']
  ],
  'the options of SET': (value) => [
    [['PEXPIREAT', 'k', atMs], 1],
    [['SET', 'k', 'v', 'NX'], null],
    [['SET', 'k', 'v', 'XX', 'GET', 'KEEPTTL'], value],
    [['PEXPIRETIME', 'k'], atMs]
  ],
  numbers: () => [
    [['INCR', 'k'], '-ERR value is not an integer or out of range'],
    [['INCRBYFLOAT', 'k', 1], '-ERR value is not a valid float']
  ],
  'LCS, CAS and APPLY': (value) => [
    [['SET', 'short', 'a@b@'], 'OK'],
    [['LCS', 'k', 'short'], '@@'],
    [['CAS', 'k', 'other', 'v'], 0],
    [['COPY', 'k', 'copy'], 1],
    [['APPLY', 'IFVALUE', 'k', value, 'IFVALUE', 'copy', value, 'DEL', 'copy'], 'OK'],
    [['CAS', 'k', value, 'v'], 1]
  ],
  'SORT BY and GET': (value) => [
    [['RPUSH', 'list', 'k', 'none'], 2],
    [
      ['SORT', 'list', 'BY', '*', 'ALPHA', 'GET', '*'],
      [null, value]
    ],
    [['SORT', 'k'], '-WRONGTYPE Operation against a key holding the wrong kind of value']
  ],
  RANGE: (value) => [
    [['MSET', 'a', 1, 'z', 2], 'OK'],
    [['SADD', 'set', 1], 1],
    [['SETBIT', 'k', 1, 1], 0],
    [
      ['RANGE', '', ''],
      ['a', '1', 'k', `@${value.slice(1)}`, 'z', '2']
    ],
    [
      ['RANGE', '', 'z', 'REV', 'LIMIT', 1],
      ['k', `@${value.slice(1)}`]
    ]
  ],
  'COPY, RENAME and MOVE': (value) => [
    [['COPY', 'k', 'copy'], 1],
    [['SETBIT', 'k', 1, 1], 0],
    [['RENAME', 'copy', 'k'], 'OK'],
    [['MOVE', 'k', 1], 1],
    [['SELECT', 1], 'OK'],
    [['GET', 'k'], value],
    [['SELECT', 0], 'OK']
  ],
  Lua: (value) => [
    [
      ['EVAL', "redis.call('SETBIT', 'k', 17000, 1) return redis.call('GET', 'k')", 0],
      `${value.slice(0, 2_125)}\x80${value.slice(2_126)}`
    ],
    [['EVAL', "redis.call('SETBIT', 'k', 17000, 0) return redis.call('MGET', 'k')", 0], [value]]
  ]
}

test.each(lengths)('commands on %i bytes, by themselves and in a transaction', async (length) => {
  const { call } = await worldOn(await databaseStore())
  for (const [name, row] of Object.entries(rows)) {
    for (const isTransaction of [false, true]) {
      await call('FLUSHALL')
      const pairs = row(await makeBitmap(call, length))
      const requests = pairs.map(([words]) => words)
      const replies = await (isTransaction ? transact(call, ...requests) : all(call, ...requests))
      expectSame([name, replies], [name, pairs.map(([, reply]) => reply)])
    }
  }
})

const port = ({ server }: World): string => `${server.address.port}`

test.each(lengths)('pages, dumps, the line protocol and the command line on %i bytes', async (length) => {
  const [world, other] = [await worldOn(await databaseStore()), await worldOn(await databaseStore())]
  const { call } = world
  const value = await makeBitmap(call, length)
  for (const options of [[], ['COLLECTIONS']]) {
    expectSame(await call('PAGE', '', '', ...options), [Number(length > 2 ** 18), 'k', value])
    expectSame(await call('PAGE', '', '', 'KEYS', ...options), [0, 'k'])
    expectSame(await call('PAGE', '', '', 'TIMES', 'PIN', ...options), [Number(length > 2 ** 18), 'k', value, -1])
  }
  expect(outcomeOf(await call('ELEMENTS', 'k', 0))).toBe('-WRONGTYPE')
  expectSame(((await call('ENTRIES', 'k')) as unknown[][])[1]?.[0], value)
  expect(await call('MEMORY', 'USAGE', 'k')).toSatisfy((bytes: number) => bytes > 2_000 && bytes < 2_500)
  await other.call('RESTORE', 'restored', 0, Buffer.from((await call('DUMP', 'k')) as string, 'latin1'))
  await call('MIGRATE', '127.0.0.1', port(other), 'k', 0, 5_000, 'COPY')
  expectSame(await other.call('MGET', 'restored', 'k'), [value, value])
  expectSame(await (await clientOf(world.server)).exchange('GET k\n', `${value}\n`), `${value}\n`)
  expectSame((await varve(['get', 'k', '--port', port(world)])).stdout.trim(), value)
  for (const words of [
    ['scan', '--json'],
    ['export', '-', '--format', 'jsonl']
  ])
    expectSame(JSON.parse((await varve([...words, '--port', port(world)])).stdout), { key: 'k', value })
})

test('commands of collections refuse it, and those of bitmaps refuse collections', async () => {
  const { call } = await worldOn(await databaseStore())
  await Promise.all([makeBitmap(call, 5_000), call('SADD', 'set', 1)])
  const requests = [
    ...['hash', 'list', 'set', 'sorted-set', 'stream'].flatMap((group) => examplesOf(group, 'k')),
    ...examplesOf('bitmap', 'set').filter(([name]) => name !== 'BITOP'),
    ['BITOP', 'OR', 'result', 'k', 'set']
  ]
  expect(new Set((await all(call, ...requests)).map(outcomeOf))).toEqual(new Set(['-WRONGTYPE']))
})

test('WATCH, tracking, notifications and the change feed see each change, and no write that changes nothing', async () => {
  const { call, connect } = await worldOn(await databaseStore())
  const other = await connect()
  await makeBitmap(call, 5_000)
  await all(
    call,
    ['HELLO', 3],
    ['CONFIG', 'SET', 'notify-keyspace-events', 'K$'],
    ['PSUBSCRIBE', '*'],
    ['CLIENT', 'TRACKING', 'ON']
  )
  const [since] = (await call('CHANGES', 'SINCE', 'NOW')) as [number]
  for (const [bit, reply] of [
    [0, [0]],
    [1, null]
  ] as const) {
    await all(call, ['GETBIT', 'k', 0], ['WATCH', 'k'])
    await all(other, ['SETBIT', 'k', 0, bit], ['BITFIELD', 'k', 'SET', 'u1', 0, bit])
    expect(await transact(call, ['GETBIT', 'k', 0])).toEqual(reply)
  }
  expect(call.pushes.map(String).sort()).toEqual(['invalidate,k', 'pmessage,*,__keyspace@0__:k,setbit'])
  const [, changes] = (await call('CHANGES', 'SINCE', since, 'WITHCOLLECTIONS')) as [number, unknown[][]]
  expect(changes.map(([type, , , key]) => [type, key])).toEqual([['collection', 'k']])
})

test('the last bit of 512 MiB takes one page, and reads skip the zeros', async () => {
  const { call, store } = await worldOn(await databaseStore())
  const last = 2 ** 32 - 1
  const replies = await all(
    call,
    ['SETBIT', 'k', last, 1],
    ['SETBIT', 'k', last + 1, 1],
    ['SETBIT', 'other', 9, 1],
    ['BITOP', 'XOR', 'both', 'k', 'other'],
    ['BITCOUNT', 'both'],
    ['BITPOS', 'both', 1, 2],
    ['BITFIELD', 'k', 'INCRBY', 'u2', last, 1],
    ['STRLEN', 'k'],
    ['RANGE', '', ''],
    ['LCS', 'k', 'other'],
    ['EVAL', "return redis.pcall('GET', 'k')", 0]
  )
  expect(replies.map((reply) => (typeof reply === 'string' ? outcomeOf(reply) : reply))).toEqual([
    0,
    '-ERR',
    0,
    2 ** 29,
    2,
    last,
    [3],
    2 ** 29 + 1,
    '-TOO_LARGE',
    '-ERR',
    '-TOO_LARGE'
  ])
  // Each has two pages and an owner.
  expect(await store.database.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(3) })).toBe(6)
})

test('a long plain string is converted once, and then a bit logs about a page', async () => {
  const { call, store } = await worldOn(await databaseStore())
  const value = 'U'.repeat(1_200_000)
  // `log.bytesAppended` would also count the sync marks that the log appends in the background.
  const loggedBy = async (...words: Words): Promise<number> => {
    const before = store.database.stats().writes.payloadBytes
    await call(...words)
    return store.database.stats().writes.payloadBytes - before
  }
  await call('SET', 'k', value)
  expect([await call('GETBIT', 'k', 1), await call('GETBIT', 'k', 1), await loggedBy('SETBIT', 'k', 1, 1)]).toEqual([
    1, 1, 0
  ])
  expect(await loggedBy('SETBIT', 'k', 1, 0)).toBeGreaterThan(value.length)
  expect(await call('GETBIT', 'k', 1)).toBe(0)
  for (const words of [
    ['SETBIT', 'k', 5_000_000, 1],
    ['BITFIELD', 'k', 'INCRBY', 'u16', 800, 1, 'INCRBY', 'u16', 816, 1]
  ])
    expect(await loggedBy(...words)).toSatisfy((bytes: number) => bytes > 1_024 && bytes < 1_220)
  const changed = `\x15${value.slice(1, 101)}VUV${value.slice(104, 625_000)}\xd5${value.slice(625_001)}`
  // This reply is sent in pieces.
  expect((await all(call, ['GET', 'k'], ['PING'])).join() === `${changed},PONG`).toBe(true)
  await call('DEL', 'k')
  expect(await idsOfSubkeys(store.database)).toEqual([])
})

test('the library reads it as a value, also at a snapshot and after a compaction', async () => {
  const db = await opened()
  const call = await callOf((await served({ db, port: 0 })).port as number)
  const value = await makeBitmap(call, 270_000)
  await Promise.all([db.put('a', '1'), db.put('z', '2'), db.set('set').add('1')])
  using snapshot = db.snapshot()
  const early = db.iterator()
  await call('SETBIT', 'k', 1, 1)
  await db.compact()
  const later = `@${value.slice(1)}`
  expectSame(await early.all(), [
    ['a', '1'],
    ['k', value],
    ['z', '2']
  ])
  expectSame([await db.get('k', { snapshot }), db.getSync('k', { snapshot })], [value, value])
  expectSame([await db.get('k'), db.getSync('k'), (await db.getEntry('k'))?.value], [later, later, later])
  expectSame(await db.getMany(['a', 'k']), ['1', later])
  const target = Buffer.alloc(300_000)
  expectSame(target.toString('utf8', 0, await db.getInto('k', target)), later)
  expectSame(target.toString('utf8', 0, db.getIntoSync('k', target, { snapshot })), value)
  await expect(db.getInto('k', Buffer.alloc(1000))).rejects.toMatchObject({ valueBytes: Buffer.byteLength(later) })
  expectSame(
    [[...db.values({ reverse: true })], await db.values({ gt: 'a', limit: 1 }).all()],
    [['2', later, '1'], [later]]
  )
  expect([await db.keys().all(), await db.count(), await db.type('k')]).toEqual([['a', 'k', 'z'], 3, 'string'])
  await expect(db.increment('k')).rejects.toThrow('not a whole number')
  await expect(db.get('set')).rejects.toMatchObject({ code: 'VARVE_WRONG_TYPE' })
  await expect(db.hash('k').get('f')).rejects.toThrow('holds a string')
  const seen = await db.transaction(async (tx) => {
    tx.put('b', '3')
    await tx.touch('k', { ttl: 1e9 })
    return [await tx.get('k'), await tx.values().all()]
  })
  expectSame(seen, [later, ['1', '3', later, '2']])
  await using attached = await open(db.path, { attach: true })
  const decided = await attached.decide(['k'], ([entry]) => ({ result: entry?.value }))
  expectSame(
    [await attached.get('k'), decided, await attached.values({ gt: 'b', limit: 1 }).all()],
    [later, later, [later]]
  )
  await db.touch('k', { ttl: 100_000 })
  const before = db.get('k')
  expect(await db.putIf('k', 'v', { value: later })).toBe(true)
  expectSame(await before, later)
  await makeBitmap(call, 5_000)
  expect(await db.decide(['k'], ([entry]) => ({ result: entry?.value.length }))).toBe(5_000)
})

test('update gets it as a value and keeps its expiry, also in a transaction', async () => {
  const db = await opened()
  const call = await callOf((await served({ db, port: 0 })).port as number)
  const change = (old = '') => `${old}!`
  for (const update of [() => db.update('k', change), () => db.transaction((tx) => tx.update('k', change))]) {
    const value = await makeBitmap(call, 5_000)
    await call('PEXPIREAT', 'k', 4e12)
    expectSame([await update(), await call('GET', 'k')], [`${value}!`, `${value}!`])
    expect(await call('PEXPIRETIME', 'k')).toBe(4e12)
  }
})

test('an iterator reads it as bytes although the values before it have filled their slab', async () => {
  const db = await opened()
  const call = await callOf((await served({ db, port: 0 })).port as number)
  const value = await makeBitmap(call, 5_000)
  const [first, second] = ['a'.repeat(4_096), 'b'.repeat(4_095)]
  await Promise.all([db.put('a', first), db.put('b', second)])
  // The two values leave one byte of the first slab.
  const found = await db.values({ valueEncoding: 'buffer' }).all()
  expectSame(found.map(String), [first, second, value])
})

test('when each read needs the disk', async () => {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs, { blockCacheBytes: 0 })
  atEnd(() => db.close())
  const call = await callOf((await served({ db, port: 0 })).port as number)
  const value = 'U'.repeat(270_000)
  await all(call, ['SET', 'plain', value], ['BITOP', 'OR', 'k', 'plain'], ['COPY', 'k', 'l'], ['DEL', 'plain'])
  await db.flush()
  native.memoryCold(fs, true)
  expectSame(
    [await db.get('k'), await db.values().all(), await db.getMany(['k', 'l'])],
    [value, [value, value], [value, value]]
  )
  expect([
    await db.decide(['k'], ([entry]) => ({ result: entry?.value === value })),
    await db.delIf('k', { value: 'v' })
  ]).toEqual([true, false])
  const replies = await all(
    call,
    ['GET', 'k'],
    ['BITCOUNT', 'k'],
    ['APPLY', 'IFVALUE', 'k', value, 'IFVALUE', 'l', value, 'DEL', 'none'],
    ['BITFIELD', 'k', 'SET', 'u16', 8_184, 0, 'SET', 'u8', 800_000, 0],
    ['BITOP', 'XOR', 'l', 'k', 'l'],
    ['BITCOUNT', 'l']
  )
  expectSame(replies, [value, 4 * value.length, 'OK', [0x5555, 0x55], value.length, 12])
})

test('an iterator of a read-only database keeps its pages through a refresh', async () => {
  const { call, store } = await worldOn(await databaseStore())
  const value = await makeBitmap(call, 5_000)
  const reader = await open(store.database.path, { readOnly: true })
  atEnd(() => reader.close())
  const values = reader.values()
  await call('DEL', 'k')
  await store.database.compact()
  await reader.refresh()
  expectSame([await values.all(), await reader.has('k')], [[value], false])
})

test('in a space with an index it stays plain, so that the index sees each write', async () => {
  const db = await opened()
  const call = await callOf((await served({ db, port: 0 })).port as number)
  const byLength = db.index('length', (value) => value.length)
  await byLength.ready
  await makeBitmap(call, 5_000)
  expect(await byLength.get(5_000)).toHaveLength(5_000)
})

test('restart, backup, export of a directory, verify and repair', async () => {
  const { call, server, store } = await worldOn(await databaseStore())
  const [value, { path }, directory] = [await makeBitmap(call, 270_000), store.database, scratch()]
  await store.database.backup(join(directory, 'backups'))
  await server.stop(0)
  await store.close()
  await restore(join(directory, 'backups'), join(directory, 'restored'))
  const restored = await worldOn(await databaseStore(join(directory, 'restored')))
  expectSame(await restored.call('GET', 'k'), value)
  expectSame(JSON.parse((await varve(['export', '-', '--dir', path, '--format', 'jsonl'])).stdout), {
    key: 'k',
    value
  })
  expect(await verify(path)).toMatchObject({ ok: true })

  let db = await open(path)
  atEnd(() => db.close())
  const pages = await db.systemBytes.keys({ gte: Buffer.of(1), lt: Buffer.of(2) }).all()
  for (const key of pages) if (key.at(-1) === 1) await db.systemBytes.del(key)
  await expect(db.get('k')).rejects.toThrow('its head counts 2 chunks, but it has 1')
  await db.close()
  expect(await verify(path)).toMatchObject({ ok: false, collections: { damaged: [{ type: 'string', size: 270_000 }] } })
  expect(await repair(path)).toMatchObject({ collections: [{ action: 'rebuilt', sizeKept: 270_000 }] })
  expect(await verify(path)).toMatchObject({ ok: true })
  db = await open(path)
  expectSame(await db.get('k'), value.replace('@', '\0'))
})
