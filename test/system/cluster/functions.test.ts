// FUNCTION and FCALL on members with real sockets and disks.
import { expect, test } from 'vitest'
import { Site } from '../../server/cluster/support/site.ts'
import { eventually, library } from '../../server/core/scripts/support.ts'
import { connectTo } from '../../server/support/ask.ts'
import { served } from '../../server/support/served.ts'

test('every member loads and calls the libraries of the cluster', async () => {
  const site = await Site.ofThree()
  const servers = await Promise.all([1, 2, 3].map((n) => served({ store: site.node(n).store, forwardsWrites: true })))
  for (const [i, { address }] of servers.entries()) {
    const load = async () => (await connectTo(address))('FUNCTION LOAD REPLACE', library(`return ${i}`))
    await expect.poll(load, eventually).toBe('$4 of_f')
    for (const server of servers)
      await expect.poll(async () => (await connectTo(server.address))('FCALL f 0'), eventually).toBe(`:${i}`)
  }
  await Promise.all(servers.map((server) => server.stop(0)))
})
