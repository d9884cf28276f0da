// The cursors of a scan over all shards.
import { expect, test } from 'vitest'
import type { ShardMap } from '../../../server/base/topology/shards/map.ts'
import { CursorTable } from '../../../server/core/services/cursors.ts'
import { forAllShards } from '../../../server/http/rest/shards/all-shards.ts'

test('after slots have moved, a cursor is refused for a minute, and then begins again', async () => {
  const cursors = new CursorTable(() => 0.5, { cursorsMax: 10 })
  const scan = (cursor: string, epoch: number, nowMs: number) =>
    forAllShards.get('SCAN')?.([Buffer.from('SCAN'), Buffer.from(cursor)], {
      map: { ranges: ['a', 'b'].map((shardId, first) => ({ shardId, first, epoch })) } as unknown as ShardMap,
      askShard: async (id, words) => ['0', [`${id} from ${words[1]}`]],
      random: () => 0,
      admitOutdated: (outdated) => cursors.admitOutdated(outdated, nowMs)
    })
  const [stored] = (await scan('0', 1, 0)) as [string]
  expect(await scan(stored, 1, 0)).toEqual(['0', ['b from 0']])
  for (const nowMs of [0, 59_999])
    expect(await scan(stored, 2, nowMs)).toMatchObject({ message: expect.stringContaining('unknown cursor') })
  expect(await scan(stored, 2, 60_000)).toEqual([expect.any(String), ['a from 0']])
})
