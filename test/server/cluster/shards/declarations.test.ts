// Shards whose indexes differ, or have failed.
import { expect, test, vi } from 'vitest'
import { filled, high, intercept, low, namesIn, patient } from './support/queries.ts'
import { until } from './support/served-shards.ts'

/** As two columns, it has too many combinations. */
const unindexable = JSON.stringify({ text: Array.from({ length: 101 }, (_, i) => i) })

test('a shard that cannot store a declaration still serves the other indexes', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  await a('FT.CREATE ft ON JSON SCHEMA $.n AS n NUMERIC')
  vi.spyOn(site.leader('b').store.indexes, 'declare').mockImplementation(() => {
    throw new Error('The disk is full.')
  })
  expect(await a('FT.CREATE late SCHEMA t TAG')).toBe('OK')
  expect([await a('VARVE.COUNT'), await a('VARVE.COUNT WHERE n >= 5')]).toEqual([20, 15])
  expect(await a('FT.SEARCH ft * LIMIT 0 0')).toEqual([20])
  for (const line of ['VARVE.QUERY ORDERBY n', 'VARVE.INDEX LIST n', 'FT.INFO ft'])
    expect(await a(line)).toBeInstanceOf(Array)
  expect([await a('FT.DROPINDEX late'), await a('FT._LIST')]).toEqual(['OK', ['ft']])
})

test('DD does not delete by an outdated declaration', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  await a('FT.CREATE ft ON JSON SCHEMA $.n AS n NUMERIC')
  let isCut = true
  intercept(site.leader('b'), (name, _, deliver) =>
    isCut && name === 'indexes.read' ? Promise.reject(new Error('cut')) : deliver()
  )
  await a('FT.DROPINDEX ft')
  await a('FT.CREATE ft ON JSON PREFIX 1 k1 SCHEMA $.n AS n NUMERIC')
  isCut = false
  expect([await a('FT.DROPINDEX ft DD'), await a('VARVE.COUNT')]).toEqual(['OK', 9])
})

test('a document that an index refuses aborts a move, and only its own declaration restarts the build', async () => {
  const { site, a } = await filled()
  await site.move('a', 'b', high)
  const [source, b] = [site.leader('b'), await patient(site.leader('b'))]
  const status = async () => String(await a('VARVE.INDEX LIST text'))
  await b('SET {a}long', unindexable)
  await a('VARVE.INDEX CREATE text COLUMNS 2 text text')
  await until(async () => (await status()).includes('state,failed'))
  const ids = { sourceId: source.shardId, targetId: site.leader('a').shardId }
  await source.shards.moves.begin({ id: 'back', ...ids, slots: high, bytesPerSecond: 2 ** 30 })
  const ended = () => source.store.shard?.record?.ended.find(({ id }) => id === 'back')
  await until(ended)
  expect(ended()?.reason).toMatch(/'text'.*drop the index/)
  await b('DEL {a}long')
  await a('VARVE.INDEX CREATE n')
  expect(await status()).toContain('state,failed')
  await a('VARVE.INDEX CREATE text')
  await until(async () => (await status()).includes('state,ready'))
})

test('no index is lost or comes back when the owner of slot 0 is removed', async () => {
  const { site, a } = await filled()
  const [target, b] = [site.leader('b'), await patient(site.leader('b'))]
  intercept(target, (name, _, deliver) => (name === 'indexes.read' ? Promise.reject(new Error('cut')) : deliver()))
  for (const line of ['VARVE.INDEX CREATE m ON n', 'VARVE.INDEX DROP n']) await a(line)
  await site.move('a', 'b', [...low, ...high])
  await site.leader('a').shards.leave()
  target.shards.learn(site.leader('a').map)
  expect(await a('VARVE.INDEX CREATE n')).toMatch(/^-CLUSTERDOWN This shard was removed/)
  await site.member('a').stop()
  expect([await b('VARVE.INDEX CREATE o'), await b('VARVE.COUNT WHERE m >= 0')]).toEqual(['OK', 20])
  expect(namesIn(target).sort()).toEqual(['m', 'o'])
})
