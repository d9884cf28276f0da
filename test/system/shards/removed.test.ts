// The members of a removed shard, while they still run.
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'

test('a subscriber is redirected and disconnected, after its earlier replies', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.leader('b').shards.leave()
  for (const name of ['SUBSCRIBE', 'PSUBSCRIBE']) {
    const socket = connect(site.member('b').port, '127.0.0.1')
    let text = ''
    socket.on('data', (bytes) => (text += bytes))
    socket.write(`*1\r\n$6\r\nDBSIZE\r\n*2\r\n$${name.length}\r\n${name}\r\n$1\r\nb\r\n*1\r\n$4\r\nQUIT\r\n`)
    await once(socket, 'close')
    expect(text).toMatch(/^:0\r\n-MOVED 3300 \S+\r\n$/)
  }
})
