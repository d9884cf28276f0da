// A program whose embedded server is a member of a shard.
import { expect, test } from 'vitest'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { served } from '../../server/start/support.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { scratch } from '../../support/directory.ts'

test('server.client() reaches the other shards, with the certificates and the login of its member', async () => {
  const { ca, first } = makeCertificates(scratch())
  const config = { tls: { ...first, ca: ca.cert, client_auth: true }, auth: { password: 'a long secret' } }
  const site = await ServedShards.start({ a: 1, b: 1 }, () => config)
  await site.move('a', 'b', [[0, 8_191]])
  const member = site.member('a')
  await member.stop()
  const server = await served({ port: member.port, config: member.config })
  const client = await server.client()
  await client.put('{a}', 'here')
  await client.put('{b}', 'there')
  expect(await client.getMany(['{a}', '{b}'])).toEqual(['here', 'there'])
  expect(String(await site.member('b').store.getMany([Buffer.from('{b}')]))).toBe('there')
})
