// Feeds share one reader of the log, in the owner, in attached threads and in read-only databases.
import { describe, expect, test, vi } from 'vitest'
import { FeedReader } from '../../../lib/changes/feed-reader.ts'
import { noEnd, RangeTree } from '../../../lib/changes/range-tree.ts'
import { type Change, open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { failureOf } from '../support/databases.ts'
import { read, textOf } from '../support/feeds.ts'

const put = (key: string, value = '') => ({ type: 'put' as const, key, value })
const never = new Promise<void>(() => undefined)

test.each([0, 'now'] as const)('among 1 000 feeds since %s, a put is read once and wakes one', async (since) => {
  await using db = await open(scratch())
  await db.put('earlier', '')
  const feeds = Array.from({ length: 1000 }, (_, i) => db.changes({ prefix: `${i}:`, since }))
  await db.clear()
  await Promise.all(feeds.map((feed) => feed.next()))
  const waiting = feeds.map((feed) => feed.next().catch(() => undefined))
  await db.put('0:', '')
  await waiting[0]
  using reads = vi.spyOn(db.history, 'read')
  using wakes = vi.spyOn(FeedReader.prototype, 'onReady')
  for (let i = 1; i <= 10; i++) {
    await db.put(`${i}:inbox`, '')
    expect(await waiting[i]).toMatchObject({ key: `${i}:inbox` })
  }
  expect([reads.mock.calls.length, wakes.mock.calls.length, feeds[999]?.position]).toEqual([10, 10, 13])
})

test('a range tree finds what a search of all ranges finds', () => {
  const { below } = drawsOf(randomOf(seedOf('range tree')))
  const draw = () => ({ start: below(9) === 0 ? '' : `${below(99)}`, end: below(9) === 0 ? noEnd : `${below(99)}` })
  const tree = new RangeTree<{ start: string; end: string; id: number }>()
  for (let id = 0; id < 600; id++) {
    if (below(3) === 0 && tree.size > 0) tree.delete(tree.items()[below(tree.size)] as never)
    else tree.add({ ...draw(), id })
    const range = draw()
    const expected = tree.items().filter(({ start, end }) => start < range.end && end > range.start)
    expect(tree.overlapping(range).sort((a, b) => a.id - b.id)).toEqual(expected)
    expect(tree.containing(range.start)).toEqual(tree.overlapping({ start: range.start, end: `${range.start}\0` }))
  }
})

test.each(['owner', 'attached'])('fast, slow and late feeds of the %s thread get each change once', async (role) => {
  const rounds = campaign('many feeds', { short: 40, long: 2000 })
  const { below } = drawsOf(randomOf(seedOf('many feeds')))
  await using owner = await open(scratch(), { memtableBytes: 128 << 10, durability: 'os' })
  await using attached = await open(owner.path, { attach: true })
  const db = role === 'owner' ? owner : attached
  const consumers = Array.from({ length: 6 }, (_, i) => {
    const prefix = ['', 'a', 'b'][i % 3] as string
    return { prefix, feed: db.changes({ prefix }), due: [] as string[], seen: [] as string[] }
  })
  const consume = async ({ feed, due, seen }: (typeof consumers)[number], most: number): Promise<void> => {
    for (let left = Math.min(most, due.length - seen.length); left > 0; left--) {
      seen.push(textOf((await feed.next()) as Change))
    }
  }
  for (let round = 0; round < rounds; round++) {
    const keys = Array.from(
      { length: 1 + below(below(5) === 0 ? 1500 : 20) },
      (_, i) => `${'abc'[below(3)]}${round}.${i}`
    )
    for (const { prefix, due } of consumers)
      due.push(...keys.filter((key) => key.startsWith(prefix)).map((key) => `put ${key}`))
    const writing = owner.batch(keys.map((key) => put(key, 'v'.repeat(50))))
    await Promise.all([
      writing,
      ...consumers.map((one, i) => consume(one, i < 3 ? 2000 : below(4) === 0 ? below(600) : 0))
    ])
    if (below(8) === 0) await owner.flush()
  }
  for (const one of consumers) {
    await consume(one, Number.POSITIVE_INFINITY)
    expect(one.seen.join()).toBe(one.due.join())
  }
})

test('feeds do not share the memory of a value', async () => {
  await using db = await open(scratch(), { valueEncoding: 'buffer' })
  const [one, other] = [db.changes(), db.changes()]
  await db.put('a', Buffer.from('kept'))
  ;((await one.next()) as { value: Buffer }).value.fill(0)
  expect(await other.next()).toMatchObject({ value: Buffer.from('kept') })
})

test.each([0, 'now'] as const)('a feed since %s obeys its signal while it waits for the disk', async (since) => {
  await using db = await open(scratch())
  await db.put('a', '')
  const controller = new AbortController()
  using _ = vi.spyOn(db.history, 'sync').mockImplementation(() => {
    controller.abort()
    return never
  })
  const feed = db.changes({ since, signal: controller.signal })
  const failure = failureOf(() => feed.next())
  await db.put('b', '')
  expect([(await failure).code, feed.position]).toEqual(['VARVE_ABORTED', since === 0 ? 0 : 1])
})

describe('a value that cannot be decoded', () => {
  async function written() {
    const db = await open(scratch(), { valueEncoding: 'json' })
    await Promise.all([db.put('a', 1), db.put('odd', '{', { valueEncoding: 'utf8' }), db.put('c', 3)])
    return db
  }

  test('is named, and the next call passes it', async () => {
    await using db = await written()
    using feed = db.changes({ since: 1 })
    const error = await failureOf(() => feed.next())
    expect([error.code, error.sequence, feed.position]).toEqual(['VARVE_ENCODING_MISMATCH', 2, 1])
    expect(error.message).toContain('"odd"')
    expect(await feed.next()).toMatchObject({ key: 'c', value: 3 })
  })

  test('closes the feed of a loop, and can be read with another encoding', async () => {
    await using db = await written()
    const feed = db.changes({ since: 0 })
    await failureOf(() => read(feed as never))
    expect(await feed.next()).toBeUndefined()
    using raw = db.changes({
      since: feed.token,
      keyEncoding: 'buffer',
      valueEncoding: 'utf8',
      prefix: Buffer.from('o')
    })
    expect(await raw.next()).toMatchObject({ key: Buffer.from('odd'), value: '{' })
  })
})

describe('in an attached thread', () => {
  test('a feed has every kind of change, also of a space that does not exist yet, and the tokens of the owner', async () => {
    let nowMs = 1000
    await using owner = await open(scratch(), { historyBytes: 64 << 20, logExpiries: true, clock: () => nowMs })
    await using db = await open(owner.path, { attach: true, clock: () => nowMs })
    using feed = db.space('s').changes()
    const space = owner.space('s')
    await Promise.all([
      space.put('a', '1'),
      space.del('a'),
      space.deleteRange({ gte: 'x' }),
      space.put('b', '', { ttl: 1 })
    ])
    expect(await feed.next()).toMatchObject({ key: 'a', value: '1', timeMs: 1000 })
    const { token } = feed
    nowMs += 1
    const rest = ['del a', 'deleteRange x-', 'put b', 'expire b']
    expect([await read(feed, 'expire b'), await read(space.changes({ since: token }), 'expire b')]).toEqual([
      rest,
      rest
    ])
  })

  test('a waiting feed holds up no read, and ends with the thread or its owner', async () => {
    const owner = await open(scratch())
    const [one, other] = [await open(owner.path, { attach: true }), await open(owner.path, { attach: true })]
    const ends = [one, other].map((db) => failureOf(() => db.changes({ prefix: 'x' }).next()))
    await one.put('a', '1')
    expect(await one.get('a')).toBe('1')
    await one.close()
    expect((await ends[0])?.code).toBe('VARVE_CLOSED')
    await owner.close()
    expect((await ends[1])?.code).toBe('VARVE_CLOSED')
  })
})

describe('a read-only database with follow: true', () => {
  test('follows its writer through flushes, a new space and a restart', async () => {
    const first = await open(scratch(), { historyBytes: 64 << 20 })
    const db = await open(first.path, { readOnly: true })
    const feed = db.space('s').changes({ follow: true })
    await first.space('s').put('a', '')
    expect(await feed.next()).toMatchObject({ key: 'a' })
    await first.space('s').put('b', '')
    await first.flush()
    await first.close()
    await using second = await open(first.path)
    await second.space('s').put('c', '')
    expect([await feed.next(), await feed.next()]).toMatchObject([{ key: 'b' }, { key: 'c' }])
    expect(await read(second.space('s').changes({ since: feed.token, follow: false }))).toEqual([])
    const end = failureOf(() => feed.next())
    await db.close()
    expect((await end).code).toBe('VARVE_CLOSED')
  })

  test('follows a checkpoint into its new line', async () => {
    await using original = await open(scratch())
    const path = scratch()
    await original.put('a', '')
    await original.checkpoint(path)
    await using db = await open(path, { readOnly: true })
    const texts = read(db.changes({ follow: true }), 'put b')
    await using writer = await open(path)
    await writer.put('b', '')
    expect(await texts).toEqual(['put b'])
  })
})
