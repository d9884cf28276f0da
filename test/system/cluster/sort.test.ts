// SORT with patterns, which Redis Cluster refuses, on members with real sockets and disks.
import { expect, test } from 'vitest'
import { Site } from '../../server/cluster/support/site.ts'
import { connectTo } from '../../server/support/ask.ts'
import { served } from '../../server/support/served.ts'
import { withoutElections } from './support/nodes.ts'

test('SORT reads the keys of its patterns on every member', async () => {
  const site = await Site.ofThree(withoutElections)
  const stores = [1, 2, 3].map((n) => site.node(n).store)
  const servers = await Promise.all(stores.map((store) => served({ store })))
  const clients = await Promise.all(servers.map(({ address }) => connectTo(address)))
  await site.atLeader(async ({ store }) => {
    const ask = clients[stores.indexOf(store)] as (typeof clients)[number]
    for (const line of ['SADD s a b', 'MSET weight-a 2 weight-b 1', 'HSET of-a name Ada']) await ask(line)
    expect(await ask('SORT s BY weight-* STORE l')).toBe(':2')
  })
  for (const ask of clients) {
    expect(await ask('SORT_RO s BY weight-* GET # GET of-*->name')).toBe('*4 $1 b $-1 $1 a $3 Ada')
    expect(await ask('LRANGE l 0 -1')).toBe('*2 $1 b $1 a')
  }
  await Promise.all(servers.map((server) => server.stop(0)))
})
