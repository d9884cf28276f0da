// Imports, exports and restores a large collection on members with real sockets and disks.
import { expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { served } from '../../server/support/served.ts'
import { withoutElections } from './support/nodes.ts'

test('what the leader has imported and restored, every member exports', async () => {
  const site = await Site.ofThree(withoutElections)
  const stores = [1, 2, 3].map((n) => site.node(n).store)
  const servers = await Promise.all(stores.map((store) => served({ store })))
  const elements = Array.from({ length: 5_000 }, (_, i) => [`m${i}`, i])
  await site.atLeader(async ({ store }) => {
    const port = servers[stores.indexOf(store)]?.address.port as number
    const input = JSON.stringify({ key: 'z:a', type: 'zset', elements })
    const { code, stderr } = await run(['import', '-', '--format', 'jsonl', '--port', String(port)], { input })
    expect(code, stderr).toBe(0)
    await using wire = await Wire.connect({ host: '127.0.0.1', port })
    await wire.call('RESTORE', 'z:b', 0, (await wire.call('DUMP', 'z:a')) as Buffer, 'REPLACE')
  })
  for (const { address } of servers) {
    const { stdout } = await run(['export', '-', '--prefix', 'z:', '--port', String(address.port)])
    const lines = stdout.trim().split('\n')
    expect(lines.flatMap((line) => JSON.parse(line).elements)).toEqual([...elements, ...elements])
  }
  await Promise.all(servers.map((server) => server.stop(0)))
})
