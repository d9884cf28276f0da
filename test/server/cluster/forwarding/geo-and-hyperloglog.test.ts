// Geo commands and HyperLogLogs on the members of a cluster, of which the first leads.
import { expect, test } from 'vitest'
import { waitingCluster } from '../support/waits.ts'

test('followers forward the writes and answer the reads, and only the leader stores the cache of PFCOUNT', async () => {
  const { members, ask, wait, successor } = await waitingCluster()
  const isCached = async (id: number): Promise<boolean> => (await ask(id, 'GETRANGE h 15 15')) === '$1 \0'
  expect([await ask(2, 'PFADD part a b'), await ask(3, 'PFMERGE h part')]).toEqual([':1', '+OK'])
  expect([await ask(2, 'PFCOUNT h'), await isCached(2)]).toEqual([':2', false])
  expect([await ask(1, 'PFCOUNT h'), await isCached(3)]).toEqual([':2', true])
  expect(await ask(2, 'GEOADD g 13.361389 38.115556 Palermo')).toBe(':1')
  const palermo = '*1 *2 $7 Palermo *2 ,13.36138933897018433 ,38.11555639549629859'
  for (const name of ['GEORADIUS', 'GEORADIUS_RO'])
    expect(await (await wait(3, 'HELLO 3', `${name} g 15 37 200 km WITHCOORD`)).done).toBe(palermo)
  expect(await ask(3, 'GEOSEARCHSTORE near g FROMLONLAT 15 37 BYBOX 400 400 km')).toBe(':1')
  members.isolate(1)
  const leader = await successor()
  expect([await ask(leader, 'PFCOUNT h'), await ask(leader, 'GEOHASH near Palermo')]).toEqual([
    ':2',
    '*1 $11 sqc8b49rny0'
  ])
})
