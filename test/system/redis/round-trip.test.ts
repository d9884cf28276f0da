// The dump.rdb of each real server, with every type in every encoding, goes into varve and back by the command line.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { Site } from '../../server/cluster/support/site.ts'
import type { RedisOnPort } from '../../server/support/redis-server.ts'
import { served } from '../../server/support/served.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { withoutElections } from '../cluster/support/nodes.ts'
import { type Content, connectTo, contentOf } from './support/content.ts'
import { fill } from './support/fill.ts'
import { products, redis7, redis8 } from './support/products.ts'

async function varve(...args: (string | number)[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await run([...args.map(String), '--json'])
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

for (const product of products)
  describe.runIf(product.isThere())(product.name, () => {
    let redis: RedisOnPort
    let content: Content
    let dump: string
    beforeAll(async () => {
      redis = await product.start()
      await fill(redis)
      content = await contentOf(redis)
      await using wire = await connectTo(redis)
      await wire.call('SAVE')
      dump = join(redis.directory, 'dump.rdb')
    })
    afterAll(() => redis.stop())

    async function checkExport(...place: (string | number)[]): Promise<void> {
      const file = join(redis.directory, 'exported.rdb')
      const loader = product === redis7 ? [] : ['--for', product === redis8 ? 'redis-8.8' : 'valkey-9.1']
      const keys = Object.values(content.keys)
      expect(await varve('export', file, ...place, ...loader)).toMatchObject({
        entries: keys.length,
        expiring: keys.filter(({ expiresAt }) => expiresAt > 0).length,
        types: { stream: keys.filter(({ type }) => type === 'stream').length },
        databases: [0, 1, 9, 15],
        libraries: 2
      })
      expect(String(execFileSync(product.tool('redis-check-rdb'), [file]))).toMatch(/Checksum OK.*RDB looks OK/s)
      await using loaded = await product.start({ loads: file })
      expect(await contentOf(loaded)).toEqual(content)
    }

    test('every key is the same in a server, and after its export', async () => {
      await using server = await startServer()
      await varve('import', dump, '--port', server.port)
      expect(await contentOf(server)).toEqual(content)
      await checkExport('--port', server.port)
    })

    test('every key is the same in a data directory, and after its export', async () => {
      using directory = temporaryDirectory()
      await varve('import', dump, '--dir', directory.path)
      await checkExport('--dir', directory.path)
      await using store = await DatabaseStore.open(directory.path)
      const server = await served({ store })
      expect(await contentOf(server.address)).toEqual(content)
      await server.stop(0)
    })

    if (product === redis7)
      test('every key is the same in the export of a follower', async () => {
        const site = await Site.ofThree(withoutElections)
        const stores = [1, 2, 3].map((n) => site.node(n).store)
        const servers = await Promise.all(stores.map((store) => served({ store, forwardsWrites: true })))
        const portOf = (role: string) =>
          servers[stores.findIndex((store) => store.status().role === role)]?.address.port
        await varve('del', 'first', '--port', `${portOf('LEADER')}`)
        await varve('import', dump, '--port', `${portOf('LEADER')}`)
        await checkExport('--port', `${portOf('FOLLOWER')}`)
        await Promise.all(servers.map((server) => server.stop(0)))
      })
  })
