// The cursors of a scan over all shards.
import { expect, test } from 'vitest'
import type { ShardMap } from '../../../server/base/topology/shards/map.ts'
import { CursorTable } from '../../../server/core/services/cursors.ts'
import { forAllShards } from '../../../server/http/rest/shards/all-shards.ts'

type Page = [cursor: string, found: string[]]

/** The cursor between the two pages of each shard. */
const own = '235807255757474'

function member(random = 0.5) {
  const cursors = new CursorTable(() => random, { cursorsMax: 10 })
  return (cursor: string, { epoch = 1, nowMs = 0, user = 'app' } = {}) =>
    forAllShards.get('SCAN')?.([Buffer.from('SCAN'), Buffer.from(cursor)], {
      map: { ranges: ['a', 'b'].map((shardId, first) => ({ shardId, first, epoch })) } as unknown as ShardMap,
      askShard: async (id, words) => [String(words[1]) === '0' ? own : '0', [`${id} from ${words[1]}`]],
      random: () => 0,
      cursors,
      user,
      monotonicMs: () => nowMs
    }) as Promise<Page>
}

const unknown = { message: expect.stringContaining('unknown cursor') }

test('the cursors stay below 2^31, and can be used again', async () => {
  const scan = member()
  const cursors = ['0']
  for (let i = 0; i < 4; i++) cursors.push((await scan(cursors[i] as string))[0])
  expect(cursors.pop()).toBe('0')
  expect(Math.max(...cursors.map(Number))).toBeLessThan(2 ** 31)
  const pages = await Promise.all(cursors.map((cursor) => scan(cursor)))
  expect(pages.flatMap(([, found]) => found)).toEqual(['a from 0', `a from ${own}`, 'b from 0', `b from ${own}`])
})

test('the cursor of another member begins again, and other ones are refused', async () => {
  const scan = member()
  const [foreign] = await member(0.25)('0')
  expect((await scan(foreign))[1]).toEqual(['a from 0'])
  expect(await scan((await scan('0'))[0], { user: 'reader' })).toMatchObject(unknown)
  expect(await scan('x')).toMatchObject({ message: expect.stringContaining('invalid cursor') })
})

test('after slots have moved, a cursor is refused for a minute, and then begins again', async () => {
  const scan = member()
  const [stored] = await scan('0')
  expect((await scan(stored))[1]).toEqual([`a from ${own}`])
  for (const nowMs of [0, 59_999]) expect(await scan(stored, { epoch: 2, nowMs })).toMatchObject(unknown)
  expect((await scan(stored, { epoch: 2, nowMs: 60_000 }))[1]).toEqual(['a from 0'])
})
