import { describe, expect, test } from 'vitest'
import native from '#native'
import { allTimers } from '../../../../../lib/collections/structures/subkeys.ts'
import { Database } from '../../../../../lib/database/database.ts'
import { mergeRanges } from '../../../../../server/base/topology/shards/map.ts'
import type { ShardOperation } from '../../../../../server/base/topology/shards/operation.ts'
import { deleteReplies } from '../../../../../server/core/services/sessions/member-session.ts'
import { systemDatabase } from '../../../../../server/core/store/store.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'
import { noiseBytes } from '../../../../support/layouts.ts'
import { randomOf } from '../../../../support/random.mjs'
import type { Ask } from '../../../support/ask.ts'
import { batchOf, type Call, endsScan, fillDisk, isFenced, isSecondBatch, Shards, words } from './support/shards.ts'

const back = { sourceId: 'b', targetId: 'a' }
const nothing = { keys: 0, subkeys: 0 }
const largeBatches = { batchLimits: { entriesMax: 128, bytesMax: 2 ** 16 } }
const hash = words(140, (i) => `f${i} ${'v'.repeat(70)}`)
const abortedFor = (cause: RegExp) => ({ outcome: 'aborted', reason: expect.stringMatching(cause) })

/** 20 keys move, and one stays. */
async function filled(options?: Parameters<typeof Shards.start>[0]): Promise<{ shards: Shards; a: Ask; b: Ask }> {
  const shards = await Shards.start(options)
  const [a, b] = [await shards.connect('a'), await shards.connect('b')]
  await a(`MSET ${words(20, (i) => `{b}${i} ${i}`)}`)
  await a('SET {a} stays')
  return { shards, a, b }
}

describe('the steps', () => {
  test('hand the slots over and clean up, at the rate of the move', async () => {
    const { shards, a, b } = await filled()
    const { ticks } = shards.members
    await shards.move({ bytesPerSecond: 400 })
    expect(shards.members.ticks - ticks).toBeGreaterThan(3 * 40)
    expect(shards.steps).toEqual(['a copying', 'b receiving', 'a fenced', 'b owned', 'a released', 'a cleaned'])
    expect(shards.record('b').owned).toEqual([{ first: 0, last: 8_191, shardId: 'b', epoch: 2 }])
    expect([await a('GET {b}7'), await b('GET {b}7')]).toEqual(['-MOVED 3300 b:6379', '$1 7'])
    expect([(await shards.stored('a')).keys, (await shards.stored('b')).keys]).toEqual([1, 20])
    await shards.begin({ id: 'move1' })
    await expect(shards.begin()).rejects.toThrow('does not own the slots 0-8191')
    await expect(shards.begin({ slots: [[9_000, 16_384]] })).rejects.toThrow('ranges of slots')
  })

  test('do not begin if the target knows of a later owner than the source does', async () => {
    const { shards } = await filled({ count: 3 })
    const record = shards.record('b')
    const ranges = mergeRanges(record.map.ranges, [{ first: 7, last: 7, shardId: 'c', epoch: 2 }])
    await shards.store('b').shard.change(() => ({ ...record, map: { ...record.map, ranges } }))
    expect(await shards.end(await shards.begin())).toMatchObject(abortedFor(/knows of a later owner/))
    expect(await shards.stored('b')).toEqual(nothing)
  })

  test('are continued by new leaders of both shards', async () => {
    const { shards } = await filled({ groupSize: 3 })
    const moments = [({ name }: Call) => name === 'move.begin', isSecondBatch, isFenced]
    let elections: Promise<unknown> | undefined
    shards.carry = async (call) => {
      await elections
      if (moments[0]?.(call) !== true) return call.deliver()
      moments.shift()
      const answer = await call.deliver()
      elections = shards.replaceLeader('a').then(() => shards.replaceLeader('b'))
      await elections
      return answer
    }
    const order = await shards.begin({ bytesPerSecond: 1_000 })
    await shards.members.until(() => shards.steps.includes('a released'))
    await shards.replaceLeader('a')
    expect([moments, (await shards.end(order))?.outcome]).toEqual([[], 'done'])
    expect([(await shards.stored('a')).keys, (await shards.stored('b')).keys]).toEqual([1, 20])
  })

  test('can be cancelled before and after the fence, and ignore old calls even of forgotten moves', async () => {
    const { shards, a, b } = await filled()
    for (const moment of [({ name }: Call) => name === 'move.begin', isSecondBatch, isFenced]) {
      const held = shards.hold(moment)
      const order = await shards.begin()
      const release = await held
      await shards.moves('a').cancel(order.id)
      release()
      expect(await shards.end(order)).toMatchObject(abortedFor(/cancelled/))
      expect(await shards.stored('b')).toEqual(nothing)
    }
    const replay = async () => {
      await shards.store('b').shard.change((record) => record && { ...record, ended: [] })
      const before = [shards.record('a'), shards.record('b')]
      for (const call of [...shards.calls]) await call.deliver().catch(() => undefined)
      expect([shards.record('a'), shards.record('b')]).toEqual(before)
    }
    await replay()
    await shards.move()
    await b('DEL {b}0')
    await replay()
    await shards.move(back)
    await replay()
    expect([await a('MGET {b}0 {b}1'), await shards.stored('b')]).toEqual(['*2 $-1 $1 1', nothing])
  })

  test('keep the fence until the target answers, which may have passed the slots on and forgotten the move', async () => {
    const { shards } = await filled({ count: 3 })
    let isCut = true
    shards.carry = async (call) => {
      const answer = await call.deliver()
      if (isCut && isFenced(call) && JSON.stringify(call.fields).includes('move1')) throw new Error('lost')
      return answer
    }
    const order = await shards.begin()
    await shards.members.until(() => shards.steps.includes('b owned'))
    await shards.begin({ sourceId: 'b', targetId: 'c' })
    await shards.members.until(() => shards.steps.includes('b cleaned'))
    await shards.store('b').shard.change((record) => record && { ...record, ended: [] })
    expect([shards.record('a').move?.step, shards.moves('a').progress?.obstacle]).toEqual(['fenced', 'lost'])
    isCut = false
    expect((await shards.end(order))?.outcome).toBe('done')
  })

  test('do not lift the fence for a refusal that was given before it', async () => {
    const { shards } = await filled()
    let refuse: (() => void) | undefined
    const { carry } = shards
    shards.carry = () =>
      new Promise((resolve) => {
        refuse = () => resolve({ fields: { state: 'aborted', reason: 'busy' } })
      })
    const moved = shards.move()
    await shards.members.until(() => refuse !== undefined)
    shards.carry = carry
    const held = shards.hold(isFenced)
    shards.restartMoves(1)
    const release = await held
    refuse?.()
    await shards.members.pass(4)
    release()
    await moved
  })

  test('let two sources take turns at one target, and do not deadlock in a cycle', async () => {
    const { shards } = await filled({ count: 3 })
    await shards.move()
    const [up, down] = await Promise.all([
      shards.begin({ slots: [[9_000, 9_000]] }),
      shards.begin({ ...back, slots: [[0, 0]] })
    ])
    expect([await shards.end(up), await shards.end(down)]).toContainEqual(
      expect.objectContaining(abortedFor(/another/))
    )
    await Promise.all([
      shards.move({ targetId: 'c', slots: [[10_000, 16_383]] }),
      shards.move({ sourceId: 'b', targetId: 'c', slots: [[1, 8_191]] })
    ])
    expect((await shards.stored('c')).keys).toBe(21)
  })

  const disturbances: [string, RegExp, (given: Awaited<ReturnType<typeof filled>>) => unknown][] = [
    ['SWAPDB in the source', /./, ({ a }) => a('SWAPDB 1 2')],
    ['FLUSHDB in the target', /./, ({ b }) => b('FLUSHDB')],
    ['the quota of the target', /maxmemory/, ({ shards }) => shards.overQuota.add('b')],
    ['a full target', /full/, ({ shards }) => fillDisk(shards, 2)],
    [
      'a gap in the log',
      /lacks changes/,
      async ({ shards, a }) => {
        const store = shards.store('a')
        const index = store.status().commitIndex + 1
        for (let i = 0; i < 10; i++) await a('SET {b}0', 'v'.repeat(20_000))
        // The log gives up what its readers need when it becomes too large.
        for (const reader of ['feeds', 'moves'] as const)
          store.database.history.context.log.keepFrom(Number.POSITIVE_INFINITY, reader)
        await shards.members.cutLog(shards.members.node(1), index)
      }
    ]
  ]

  test.each(disturbances)('are aborted by %s', async (_, cause, disturb) => {
    const { shards, a, b } = await filled({ engine: { memtableBytes: 2 ** 16 } })
    const held = shards.hold(isSecondBatch)
    const order = await shards.begin()
    const release = await held
    await disturb({ shards, a, b })
    release()
    expect(await shards.end(order)).toMatchObject(abortedFor(cause))
    expect([await a('DBSIZE'), await shards.stored('b')]).toEqual([':21', nothing])
  })

  test('keep no table while they stall, and give up their log before the disk is full', async () => {
    const { shards, a } = await filled({ engine: { memtableBytes: 2 ** 16, limits: { diskReserveBytes: 2 ** 17 } } })
    const { database } = shards.store('a')
    const { tree, fileGc, health, pins } = Database.componentsOf(database)
    native.memoryCapacity(shards.members.node(1).fs, 3e6)
    await database.flush()
    const held = shards.hold(isSecondBatch)
    const order = await shards.begin()
    const release = await held
    for (let i = 0; i < 200; i++)
      expect(await a(`SET {b}${i % 5}`, Buffer.from(noiseBytes(i, 15_000)).toString('base64'))).toBe('+OK')
    await database.compact()
    await fileGc.collect()
    expect([tree.obsolete.size, pins.live().length, health.counts.stops]).toEqual([0, 0, 0])
    release()
    expect(await shards.end(order)).toMatchObject(abortedFor(/lacks changes/))
  })

  test.each([true, false])('delay a removal for an element on its way, which arrives: %s', async (arrives) => {
    const { shards } = await filled()
    const [{ members }, store] = [shards, shards.store('a')]
    const operation = { kind: 'remove', shard: { id: 'a', name: 'a' } } as ShardOperation
    await store.shard.change((record, { workspace }) => {
      workspace.put(systemDatabase, Buffer.from('client:wait:f:1'), Buffer.alloc(8))
      return record && { ...record, operation }
    })
    const order = await shards.begin({ slots: [[0, 16_383]] })
    await members.until(() => shards.moves('a').progress?.obstacle !== undefined || !shards.record('a').move)
    expect(shards.moves('a').progress?.obstacle).toContain('blocking pops')
    const beganMs = members.wallMs
    if (arrives) await deleteReplies(store, 'f', [1])
    await shards.end(order)
    expect(members.wallMs - beganMs < 10_000).toBe(arrives)
  })

  test('take slots away from a full shard', async () => {
    const { shards, a } = await filled()
    await fillDisk(shards, 1)
    expect(await a('SET {a} more')).toMatch(/^-/)
    await shards.move()
  })

  test('end although the writes are faster than the stream', async () => {
    const { shards, a, b } = await filled()
    let count = 0
    const moved = shards.move({ bytesPerSecond: 10_000 })
    while (!shards.steps.includes('a fenced') && count < 1_000) {
      if ((await a(`MSET ${words(20, () => `{b}0 ${count + 1}`)}`)) === '+OK') count++
    }
    await moved
    expect(count).toBeLessThan(1_000)
    expect(await b('INCRBY {b}0 0')).toBe(`:${count}`)
  })
})

function commandsOf(below: (count: number) => number, serial: number): string[] {
  const tag = below(4) === 0 ? '{a}' : '{b}'
  const type = below(6)
  const [key, other] = [`${tag}${type}${below(2)}`, `${tag}${type}${below(2)}`]
  const some = (before = '') => words(below(3) === 0 ? 2 : 40, () => `${before}${'m'.repeat(70)}${below(99)}`)
  const ofType = [
    [`APPEND ${key} ${serial}`],
    [`HSET ${key} ${some()} ${some()}`, `HDEL ${key} ${some()}`],
    [`RPUSH ${key} ${some()}`, `LPOP ${key} ${below(9)}`],
    [`ZADD ${key} ${some(`${serial} `)}`, `ZUNIONSTORE ${other} 2 ${key} ${other}`],
    [`SETBIT ${key} ${below(400_000)} 1`],
    [`XADD ${key} ${serial}-1 ${some()}`, `XGROUP CREATE ${key} g 0`, `XREADGROUP GROUP g c STREAMS ${key} >`]
  ]
  const general = [
    `RENAME ${key} ${other}`,
    `COPY ${key} ${other} REPLACE`,
    `MOVE ${key} 15`,
    `DEL ${key}`,
    `SET ${key} s`,
    `PEXPIREAT ${key} ${2e12 + serial}`
  ]
  return [`SELECT ${15 * below(2)}`, ...(ofType[type] ?? []), general[below(12)] ?? 'PING']
}

/** The order of fields and the times of deliveries differ between two servers, so hashes and streams are not dumped. */
async function contentOf(ask: Ask, tag: string): Promise<string[]> {
  const content: string[] = []
  for (const database of [0, 15]) {
    await ask(`SELECT ${database}`)
    for (const key of words(12, (i) => `${tag}${i >> 1}${i & 1}`).split(' ')) {
      const fields = words(99, (i) => `${'m'.repeat(70)}${i}`)
      const special = new Map([
        ['1', [`HMGET ${key} ${fields}`, `HLEN ${key}`]],
        ['5', [`XRANGE ${key} - +`, `XPENDING ${key} g`]]
      ])
      const reads = special.get(key.charAt(3)) ?? [`DUMP ${key}`]
      for (const read of [...reads, `PEXPIRETIME ${key}`]) content.push(`${key}: ${await ask(read)}`)
    }
  }
  return content
}

describe('the copy', () => {
  const { seeds } = campaign('moves of all types', { short: { seeds: 1 }, long: { seeds: 20 } })
  const first = seedOf('moves of all types')

  test.each(Array.from({ length: seeds }, (_, i) => first + i))(
    'has all types as they are changed between lost and repeated batches, there and back (seed %i)',
    async (seed) => {
      const random = randomOf(seed)
      const below = (count: number) => Math.floor(random() * count)
      const shards = await Shards.start({ count: 3, batchLimits: { entriesMax: 24, bytesMax: 2 ** 16 } })
      await shards.store('c').shard.change(() => undefined)
      const [a, b, model] = [await shards.connect('a'), await shards.connect('b'), await shards.connect('c')]
      await Promise.all([a('SWAPDB 0 3'), b('SWAPDB 15 0')])
      let [serial, owner] = [0, a]
      const change = async () => {
        const commands = commandsOf(below, ++serial)
        const ask = commands[1]?.includes('{a}') ? a : owner
        for (const command of commands) expect(await ask(command)).toBe(await model(command))
      }
      while (serial < 30) await change()
      shards.stopThrottling()
      // Several batches may be in flight, and the model needs the changes in one order.
      let changed = Promise.resolve()
      shards.carry = async (call) => {
        if (batchOf(call) === undefined) return call.deliver()
        if (!isFenced(call)) changed = changed.then(change)
        await changed
        await shards.calls[below(shards.calls.length)]?.deliver().catch(() => undefined)
        const answer = below(10) > 0 && (await call.deliver())
        if (answer === false || below(10) === 0) throw new Error('lost')
        return answer
      }
      for (const [order, next] of [
        [{}, b],
        [back, a]
      ] as const) {
        await shards.move(order)
        owner = next
        expect(await contentOf(owner, '{b}')).toEqual(await contentOf(model, '{b}'))
      }
      expect(await contentOf(a, '{a}')).toEqual(await contentOf(model, '{a}'))
      expect(await shards.stored('b')).toEqual(nothing)
    }
  )

  test('has all databases, and values that need several messages', async () => {
    const { shards, a, b } = await filled(largeBatches)
    for (let database = 15; database >= 0; database--) {
      await a(`SELECT ${database}`)
      await a(`SET {b} ${database}`)
    }
    await a('SETRANGE {b}scanned 2500000 one')
    const held = shards.hold(endsScan)
    const moved = shards.move()
    const release = await held
    await a('SETRANGE {b}logged 2500000 two')
    release()
    await moved
    expect(Math.max(...shards.calls.map(({ bytes }) => bytes?.length ?? 0))).toBe(2 ** 20)
    expect([await b('GETRANGE {b}scanned 2500000 -1'), await b('GETRANGE {b}logged 2500000 -1')]).toEqual([
      '$3 one',
      '$3 two'
    ])
    for (let database = 0; database < 16; database++) {
      await b(`SELECT ${database}`)
      expect(await b('INCRBY {b} 0')).toBe(`:${database}`)
    }
  })

  test('keeps subkeys from the orphan GC while their head is yet to come, or was prolonged only in the source', async () => {
    const { shards, a, b } = await filled(largeBatches)
    await a(`SADD {b}set ${words(2_500, (i) => `m${i}`)}`)
    await a(`HSET {b}hash ${hash}`)
    await a('EXPIRE {b}hash 10')
    const scanned = shards.hold(endsScan)
    const moved = shards.move()
    const release = await scanned
    expect([await a('COPY {b}set {b}built'), await a('PERSIST {b}hash')]).toEqual([':1', ':1'])
    let batches = 0
    const halfBuilt = shards.hold((call) => batchOf(call) !== undefined && ++batches === 3)
    release()
    const goOn = await halfBuilt
    await shards.members.pass(21 * 40)
    goOn()
    await moved
    expect(await b('SINTERCARD 2 {b}set {b}built')).toBe(':2500')
    expect(await b('HVALS {b}hash')).toMatch(/^\*140 /)
    expect(await shards.stored('a')).toEqual({ keys: 1, subkeys: 0 })
  })
})

describe('expiry', () => {
  test('is not undone by a target whose clock is behind', async () => {
    const { shards, a, b } = await filled({ wallMs: (id, trueMs) => trueMs - (id === 2 ? 1_500 : 0) })
    await a('SET {b}lock 1 PX 2000')
    const held = shards.hold(endsScan)
    await shards.begin()
    const release = await held
    while ((await a('EXISTS {b}lock')) === ':1') await shards.members.pass(4)
    release()
    await shards.members.until(() => shards.steps.includes('b owned'))
    expect(await b('EXISTS {b}lock')).toBe(':0')
  })

  test.each([-60_000, 60_000])('forbids a move to a shard whose clock is off by %i ms', async (ms) => {
    const shards = await Shards.start({ wallMs: (id, trueMs) => trueMs + (id === 2 ? ms : 0) })
    expect(await shards.end(await shards.begin())).toMatchObject(abortedFor(/differ by 60 s/))
  })

  test('of hash fields keeps its time between shards whose log times differ, and the target removes them', async () => {
    let aheadMs = 3_600_000
    const { shards, a, b } = await filled({ wallMs: (id, trueMs) => trueMs + (id === 1 ? aheadMs : 0) })
    aheadMs = 0
    await shards.members.until(() => shards.store('a').time.leadMs > 0)
    const timersIn = (shard: string) => shards.store(shard).database.systemBytes.count(allTimers)
    await a('HSETEX {b}many EX 1000 FIELDS 200', ...Array.from({ length: 400 }, (_, i) => i))
    await a('HSETEX {b}few EX 1000 FIELDS 2 0 v 2 v')
    for (const key of ['{b}many', '{b}few']) await a(`HEXPIRE ${key} 10 FIELDS 1 0`)
    await shards.move()
    expect([await timersIn('a'), await timersIn('b')]).toEqual([0, 2])
    await shards.members.pass(12 * 40)
    expect(await b('INFO stats')).toContain('expired_subkeys:2 ')
    await shards.move(back)
    for (const key of ['{b}many', '{b}few']) expect(await a(`HTTL ${key} FIELDS 2 0 2`)).toMatch(/^\*2 :-2 :9\d\d$/)
  })

  test('keeps its time between shards whose log times differ', async () => {
    let aheadMs = 3_600_000
    const { shards, a, b } = await filled({ wallMs: (id, trueMs) => trueMs + (id === 1 ? aheadMs : 0) })
    aheadMs = 0
    await shards.members.until(() => shards.store('a').time.leadMs > 0)
    await a('EXPIRE {b}0 1000')
    await shards.move()
    expect(await b('TTL {b}0')).toMatch(/^:(9\d\d|1000)$/)
    await shards.move(back)
    expect(await a('TTL {b}0')).toMatch(/^:(9\d\d|1000)$/)
  })
})

test('feeds and subscribers get markers and each expiry once, but no moved entry', async () => {
  const { shards, a, b } = await filled({ engine: { logExpiries: true, historyBytes: 2 ** 20 } })
  const subscribers = [await shards.connect('a'), await shards.connect('b')]
  for (const ask of subscribers) {
    await ask('CONFIG SET notify-keyspace-events EA')
    await ask('PSUBSCRIBE *')
  }
  await a('PEXPIRE {b}0 1500')
  await a('PEXPIRE {b}1 6000')
  const since = await shards.store('a').changeLog.now()
  const waiting = b('CHANGES SINCE 0 PREFIX other BLOCK 0 WITHMOVES')
  const held = shards.hold(endsScan)
  const moved = shards.move()
  const release = await held
  await shards.members.pass(2 * 40)
  release()
  await moved
  const [, sourceSequence] =
    /\*1 \*8 \+slotsIn :\d+ :\d+ \$5 move1 \$6 0-8191 \$1 a :(\d+) \$1 b$/.exec(await waiting) ?? []
  await shards.members.pass(5 * 40)
  const changes = async (ask: Ask, from: unknown) => (await ask(`CHANGES SINCE ${from}`)).match(/\+\w+|\{b\}\d+/g)
  expect(await changes(a, `${since} WITHMOVES`)).toEqual(['+expire', '{b}0', '+slotsOut'])
  expect(await a(`CHANGES SINCE ${sourceSequence} WITHMOVES`)).toMatch(/\*0$/)
  for (let from = 0; from < 12; from++)
    expect((await changes(b, `${from} WITHMOVES`))?.filter((word) => word !== '+slotsIn')).toEqual(['+expire', '{b}1'])
  const events = subscribers.map(async (ask) => {
    const all: string[] = []
    for (let line = await ask('PING'); !line.includes('pong'); line = await ask.next())
      all.push(line.replace(/.*__:| \$\d+/g, ''))
    return all
  })
  expect(await Promise.all(events)).toEqual([['expire {b}0', 'expire {b}1', 'expired {b}0'], ['expired {b}1']])
})
