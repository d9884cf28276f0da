// Import and export at the moments of a move that a test of processes meets only by chance.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { datasetOfServer } from '../../../../server/migration/export/dataset.ts'
import { withDatasetOfShards } from '../../../../server/migration/export/shards.ts'
import { checkShardsCover, nodesOf } from '../../../../server/migration/import/redis/live/nodes.ts'
import { sourceOf } from '../../../../server/migration/import/redis/live/source.ts'
import { ShardsTarget } from '../../../../server/migration/import/targets/shards.ts'
import { betweenHandovers } from '../../../../server/tooling/connection/handovers.ts'
import { rangeOf } from '../../../../server/tooling/connection/range.ts'
import { withShards } from '../../../../server/tooling/connection/shards.ts'
import type { Wire } from '../../../../server/tooling/connection/wire.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'
import { useCheapHashes } from '../../support/users.ts'
import { ServedShards } from './support/served-shards.ts'

useCheapHashes()

const password = 'a long password'
const upper = [[8192, 16383]] as const

test('slots move after an import has read the map, between the snapshots of an export, and after them', async () => {
  const site = await ServedShards.start({ a: 2, b: 2 }, () => ({ auth: { password } }))
  const { map, port } = site.leader('a')
  const keys = Array.from({ length: 2_500 }, (_, i) => `key${1_000 + i}`)
  await withShards({ host: '127.0.0.1', port, password }, map, async (shards) => {
    const rules = ['on', `>${password}`, '~*', '-@all', '+set', '+page', '+select']
    for (const { wire } of shards) await wire.call('ACL', 'SETUSER', 'copier', ...rules)
    const target = new ShardsTarget(shards)
    await site.move('a', 'b', upper)
    for (const key of keys.slice(50)) target.send({ line: 0, key, value: '123' })
    for (const [line, text] of [...'123'].entries())
      for (const key of keys.slice(0, 50))
        target.send({ line, words: ['APPEND', key, text].map((word) => Buffer.from(word)) })
    await target.drain()
    expect([target.failure, target.stored]).toEqual([undefined, 2_600])

    const range = rangeOf({})
    const pins: ReturnType<typeof datasetOfServer>[] = []
    const take = (wire: Wire) => datasetOfServer(wire, { database: 0, space: undefined, range }, true)
    // In the first attempt, neither snapshot has the slots that move.
    const pin = (wire: Wire) => {
      const moved = pins.length === 1 ? pins[0]?.then(() => site.move('b', 'a', upper)) : undefined
      const pinned = Promise.resolve(moved).then(() => take(wire))
      pins.push(pinned)
      return pinned
    }
    const entries: string[] = []
    await withDatasetOfShards(shards, range, pin, async ({ open }) => {
      await site.move('a', 'b', upper)
      for await (const page of (await open(0))(range)) entries.push(...page.map(({ key, value }) => `${key}=${value}`))
    })
    expect([pins.length, entries]).toEqual([4, keys.map((key) => `${key}=123`)])
  })

  const [file, follower] = [
    join(scratch(), 'all.csv'),
    ['--host', '127.0.0.1', '--port', String(site.member('b', 2).port)]
  ]
  writeFileSync(file, 'key,value\na,1\nb,2\n')
  for (const command of ['import', 'export'])
    expect(
      await run([command, file, ...follower, '--user', 'copier'], { env: { VARVE_PASSWORD: password } })
    ).toMatchObject({ code: 0 })
  expect(readFileSync(file, 'utf8').match(/^\w+/gm)).toEqual(['key', 'a', 'b', ...keys])
  expect((await run(['export', file, ...follower])).stderr).toContain('Log in with --user')
})

test('no copy takes some of the slots for all, and a refused import names its line', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', upper)
  const [{ map, port }, file] = [site.leader('a'), join(scratch(), 'in.redis')]
  for (const refused of ['RENAME b c', 'HSET b']) {
    writeFileSync(file, ['SELECT 2', 'SET a 1', 'SET b 1', 'APPEND b 2', refused].join('\n'))
    const { stderr } = await run(['import', file, '--host', '127.0.0.1', '--port', String(port)])
    expect(stderr).toMatch(/in.redis:5: .* 4 entries are stored/)
  }

  const url = `redis://127.0.0.1:${port}`
  const read = (...flags: string[]) => run(['import', url, '--dry-run', ...flags])
  expect((await read()).stderr).toContain('2 entries would be written')
  expect((await read('--single-node')).stderr).toMatch(/only its own keys.*1 entries would/s)
  const nodes = await nodesOf(await sourceOf(url, {}))
  await site.move('a', 'b', [[0, 0]])
  await expect(checkShardsCover(nodes)).rejects.toThrow('keys may be missing')

  // The state of a shard that was started from the disks of before its moves.
  await site.leader('b').store.shard?.change((record) => record && { ...record, owned: [] })
  expect(await read()).toMatchObject({ code: 1 })
  await withShards({ host: '127.0.0.1', port }, map, async (shards) => {
    await expect(betweenHandovers(shards, { attempts: 1, handoverMs: 0 }, async () => {})).rejects.toThrow(
      'The slots 0 8192-16383 have two owners or none'
    )
    await expect(shards[0]?.wire.call('PAGE', '', '', 'KEYS', 'PIN', 'COUNT', 1)).rejects.toThrow('only a part')
  })
})
