// Tests the limit for the watched keys of a connection, which needs too much data for `npm test`.
import { expect, test } from 'vitest'
import { connectTo } from '../../server/support/ask.ts'
import { requestOf } from '../../server/support/raw-client.ts'
import { databaseStore, served } from '../../server/support/served.ts'

test('watched keys above 64 MiB count toward limits.request', async () => {
  const watcher = await connectTo(
    (await served({ store: await databaseStore(), limits: { requestBytesMax: 2 ** 25 } })).address
  )
  const watch = (from: number) => {
    const keys = Array.from({ length: 256 }, (_, i) => String(from + i).padEnd(65_535))
    return watcher.peer.ask([requestOf('WATCH', ...keys)])
  }
  for (const from of [0, 256, 512]) expect(await watch(from)).toEqual(['+OK\r\n'])
  expect(String(await watch(768))).toContain('raise limits.request')
  await watcher('UNWATCH')
  expect(await watch(768)).toEqual(['+OK\r\n'])
  await watcher('CONFIG SET client-query-buffer-limit 1gb')
  for (const from of [0, 256, 512]) expect(await watch(from)).toEqual(['+OK\r\n'])
})
