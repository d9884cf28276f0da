// Tests the writes of clients while the disk of the leader fills.
import { expect, test } from 'vitest'
import native from '#native'
import { seedOf } from '../../../../support/campaign.ts'
import { ServedMembers } from '../../support/served-members.ts'

const seed = seedOf('full leader')
const engine = { memtableBytes: 256 << 10, tableBytes: 256 << 10, limits: { diskReserveBytes: 256 << 10 } }

async function start(): Promise<{ cluster: ServedMembers; fill: (...ids: number[]) => void }> {
  const full = new Set<number>()
  const cluster = await ServedMembers.start(seed, { engine, freeBytes: (id) => (full.has(id) ? 0 : undefined) })
  const fill = (...ids: number[]): void => {
    for (const id of ids) {
      native.memoryCapacity(cluster.members.node(id).fs, 1)
      cluster.members.node(id).member?.checkSpace()
      full.add(id)
    }
  }
  return { cluster, fill }
}

test.each([
  ['fit into its log', 100],
  ['do not fit', 300_000]
])('no write fails or runs twice if the writes in flight %s', async (_, bytes) => {
  const { cluster, fill } = await start()
  const value = 'v'.repeat(bytes)
  const rounds = [1, 2, 3, 4]
  const writers = await Promise.all([1, 1, 2, 3].map((id) => cluster.connect(id)))
  fill(1)
  const replies = writers.map(async (ask, i) => {
    const got: string[] = []
    for (const _ of rounds) {
      got.push(await ask('SET', `key${i}`, value), await ask(`INCR a${i}`))
      for (const line of ['MULTI', `INCR b${i}`]) await ask(line)
      got.push(await ask('EXEC'), await ask('EVAL', "return redis.call('incr', KEYS[1])", 1, `c${i}`))
    }
    return got
  })
  const expected = rounds.flatMap((n) => ['+OK', `:${n}`, `*1 :${n}`, `:${n}`])
  expect(await Promise.all(replies)).toEqual(writers.map(() => expected))
  expect(cluster.members.leader?.id).not.toBe(1)
  expect(cluster.members.failures).toEqual([])
})

test('puts are refused if no majority has room', async () => {
  const { cluster, fill } = await start()
  const ask = await cluster.connect(1)
  fill(1, 2, 3)
  await cluster.pass(2)
  expect(await ask('SET k v')).toMatch(/^-MISCONF/)
  expect(await ask('DEL k')).toBe(':0')
})

test('members whose disks fill at the same time do not pass the leadership back and forth', async () => {
  const { cluster, fill } = await start()
  const { members } = cluster
  // The next periodic report is as far away as it can be.
  await members.until(() => members.ticks % 4 === 1)
  const { term } = members.store(1).raftStatus
  fill(1, 2, 3)
  await cluster.pass(1)
  expect((await members.elected()).raftStatus.term).toBeLessThanOrEqual(term + 1)
})
