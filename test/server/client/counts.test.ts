// The client's count of a range, for which the server sends no keys.
import { expect, test } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'
import { connect, listen, useFakeConnections } from './support/fake-connections.ts'

useFakeConnections()

test('count agrees with keys, also beyond a page', async () => {
  const client = await Client.connect({ port: (await served({ store: await databaseStore() })).address.port })
  atEnd(() => client.close())
  const keyOf = (i: number): string => `k${String(i).padStart(4, '0')}`
  await client.batch(Array.from({ length: 2500 }, (_, i) => ({ type: 'put', key: keyOf(i), value: '' })))
  await client.batch(Array.from({ length: 300 }, (_, i) => ({ type: 'put', key: `long${i}`.padEnd(2000), value: '' })))
  await client.hash('k0005h').set('a', 'b')
  await client.call(['SETBIT', 'k0005b', 1_000_000, 1])
  const ranges = [{}, { prefix: 'long' }, { prefix: 'none' }, ...[9, 998, 999, 1000].map((i) => ({ lt: keyOf(i) }))]
  for (const range of ranges)
    for (const more of [{}, { collections: true }, { limit: 10 }, { limit: 1500, reverse: true }]) {
      const options = { ...range, ...more }
      expect(await client.count(options), JSON.stringify(options)).toBe((await client.keys(options).toArray()).length)
    }
  expect(await client.call(['PAGE', 'k', 'k0003', 'KEYS', 'TALLY'])).toEqual([0, 3, null])
  expect(await client.call(['PAGE', 'k', '', 'KEYS', 'TALLY', 'COUNT', 2])).toEqual([1, 2, Buffer.from('k0001')])
})

test('a server without TALLY is asked for it only once', async () => {
  let refusals = 0
  const server = await listen(({ words }) => {
    if (words[0] !== 'PAGE') return '+OK\r\n'
    if (!words.includes('TALLY')) return '*3\r\n:0\r\n$1\r\na\r\n$1\r\nb\r\n'
    refusals++
    return '-ERR syntax error\r\n'
  })
  const client = await connect(server)
  expect([await client.count(), await client.count(), refusals]).toEqual([2, 2, 1])
})
