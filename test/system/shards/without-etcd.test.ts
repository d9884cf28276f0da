// etcd is needed only to change the map, and the shards can tell it the map again.
import { cpSync, rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { type ShardMap, slotsOfShard } from '../../../server/base/topology/shards/map.ts'
import { askOnce } from '../../server/support/ask.ts'
import { skipUnless } from '../../support/skip.ts'
import { ShardLoad, spreadTags } from './support/load.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const slotsOf = (map: ShardMap) => Object.fromEntries(map.shards.map(({ id }) => [id, slotsOfShard(map, id)]))

async function slotsInEtcd({ etcd }: ShardProcesses, clusterId: string): Promise<unknown> {
  const body = JSON.stringify({ key: btoa(`/varve/${clusterId}/wanted`) })
  const reply = await fetch(`${etcd.endpoints[0]}/v3/kv/range`, { method: 'POST', body })
  const { kvs } = (await reply.json()) as { kvs?: [{ value: string }] }
  return kvs && JSON.parse(atob(kvs[0].value)).slots
}

test.runIf(skipUnless(...needsEtcd))('shards work without etcd, and give the map to an empty or old one', async () => {
  await using shards = await ShardProcesses.start({ groups: { a: 1, b: 3 } })
  const { etcd } = shards
  const directory = etcd.members[0]?.directory ?? ''
  await shards.join()
  const old = await shards.map()
  const { id } = old
  await expect.poll(() => slotsInEtcd(shards, id)).toEqual(slotsOf(old))
  await etcd.stop()
  cpSync(directory, `${directory}-old`, { recursive: true })
  await etcd.start()
  await using load = await ShardLoad.start(shards)
  await shards.run(['rebalance'])
  const { ranges } = await shards.map()
  expect(ranges).not.toEqual(old.ranges)

  await etcd.stop()
  await load.progress()
  await expect(shards.run(['remove', 'b', '--wait', '0'])).rejects.toThrow(/etcd/)
  const b = shards.group('b')
  const lost = await b.leader()
  await b.kill(lost)
  await load.progress()
  const redirects = () => Promise.all(spreadTags(2).map((key) => askOnce(shards.node('a'), 'GET', key)))
  const redirectedPort = async () => Number(/MOVED .*:(\d+)/.exec((await redirects()).join())?.[1])
  await expect.poll(async () => askOnce({ port: await redirectedPort() }, 'ROLE')).toContain('master')

  for (const step of ['kill', 'restart'] as const)
    await Promise.all([...shards.groups.values()].flatMap((group) => group.nodes.map((node) => group[step](node))))
  await load.progress()

  for (const copy of [undefined, `${directory}-old`]) {
    await etcd.stop()
    rmSync(directory, { recursive: true })
    if (copy !== undefined) cpSync(copy, directory, { recursive: true })
    await etcd.start()
    await expect.poll(() => slotsInEtcd(shards, id)).toEqual(slotsOf({ ...old, ranges }))
    for (const node of shards.nodes) await expect.poll(() => shards.map(node)).toMatchObject({ id, ranges })
  }
  await shards.run(['remove', 'b'])
  await load.judge(shards)
})
