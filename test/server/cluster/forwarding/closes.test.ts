// A write, the end of its connection and a newer write reach a follower together.
import { expect, test } from 'vitest'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { connectTo } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'
import { startCluster } from '../support/steered-cluster.ts'

test.runIf(skipUnless(...needsReactor)).for(['destroy', 'resetAndDestroy'] as const)(
  'a follower forwards the writes before %s ahead of a newer one',
  async (ending) => {
    const { group, follower } = await startCluster(() => ({ forwardsWrites: true }))
    const server = group.server(follower)
    const [old, newer] = [await connectTo(server.address), await connectTo(server.address)]
    for (const ask of [old, newer]) await ask('SET key first')
    old.peer.socket.write(Buffer.concat([respOf('INCR', 'ran'), respOf('SELECT', '0'), respOf('SET', 'key', 'old')]))
    old.peer.socket[ending]()
    await newer('SET key new')
    await expect.poll(() => server.activeConnections).toBe(1)
    expect(await newer('MGET key ran')).toBe('*2 $3 new $1 1')
  }
)
