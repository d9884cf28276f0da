// A following import from a real Redis that is stopped, exported and then finished.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { leaveImportOpen, timesAt, trueTimes } from '../../server/cli/support/open-import.ts'
import { connectTo } from './support/content.ts'
import { follow, importArgs } from './support/following.ts'
import { redis7, redis8, valkey9 } from './support/products.ts'

test.runIf(redis7.isThere())(
  'Ctrl-C says that the import stays open, and --finish accepts what a replica has too',
  async () => {
    await using source = await redis7.start({
      options: ['--hll-sparse-max-bytes', '10000', '--repl-diskless-sync', 'no']
    })
    await using target = await startServer()
    await using wire = await connectTo(source)
    const args = importArgs(source, target)
    await using running = follow(args, '--compare', 'none')
    await running.event('copied')
    running.child.kill('SIGINT')
    expect([(await running.ended).code, running.all('interrupted')]).toMatchObject([
      130,
      [{ message: expect.stringMatching(/An import from Redis is open.*--finish ends it/) }]
    ])
    const numbers = Array.from({ length: 2_500 }, (_, i) => i)
    await wire.request(['PFADD', 'visitors', ...numbers])
    await wire.request(['GEOADD', 'places', ...numbers.slice(0, 300).flatMap((i) => [i / 3, i / 5, i])])
    await wire.request('GEOSEARCHSTORE near places FROMLONLAT 30 30 BYRADIUS 9000 km STOREDIST'.split(' '))
    await wire.request('BITFIELD full OVERFLOW FAIL INCRBY u2 100 9'.split(' '))
    await wire.request(['SADD', 'names', ...numbers.slice(0, 300).map((i) => `name${i}`)])
    await wire.request('SORT names BY weight:* ALPHA STORE sorted'.split(' '))
    await wire.call('SET', 'forever', 1, 'PXAT', '9000000000000000000')
    const { code, stdout } = await run([...args, '--finish', '--json'])
    expect([code, JSON.parse(/.*"compared".*/.exec(stdout)?.[0] as string)]).toMatchObject([
      0,
      {
        keys: 7,
        differences: 0,
        deviationExamples: expect.arrayContaining([
          { database: 0, key: 'full', difference: 'padding' },
          { database: 0, key: 'sorted', difference: 'order' }
        ])
      }
    ])
  }
)

for (const [product, loader] of [
  [redis8, 'redis-8.8'],
  [valkey9, 'valkey-9.1']
] as const) {
  test.runIf(product.isThere())(`${product.name} loads the true times of an export`, async () => {
    await using server = await startServer()
    await using wire = await connectTo(server)
    await leaveImportOpen(wire, 'ending')
    const loads = join(server.directory, 'dump.rdb')
    await run(['export', loads, '--for', loader, '--host', '127.0.0.1', '--port', String(server.port)])
    await using redis = await product.start({ loads })
    await using loaded = await connectTo(redis)
    expect([await timesAt(loaded), await loaded.call('EXISTS', 'past')]).toEqual([trueTimes, 0])
  })
}
