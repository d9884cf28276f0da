// Tests nodes with real sockets and disks that join a cluster, leave it, and change their addresses.

import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { changeAnswers } from '../../server/cluster/support/answers.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

test('a member that was away follows a cluster whose other voters are all new to it', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  for (const n of [4, 5]) await site.start(n, await site.invite(n))
  await site.until(() => site.node(5).store.raftStatus.membership.voters.length === 5)
  for (const n of [2, 1]) await site.remove(n)
  await site.put('second', '2')
  await site.start(3, { peers: [{ addresses: [`127.0.0.1:${site.ports[5]}`] }] })
  await site.voters(3, 4, 5)
  expect([await site.get(3, 'second'), await site.get(5, 'first')]).toEqual(['2', '1'])
})

test('a node joins although the first node that answers became a member only after the handshake', async () => {
  const site = await Site.ofThree()
  const token = await site.invite(4)
  // Members that are connected to each other send no discovery requests.
  await site.voters(1, 2, 3)
  let isFirst = true
  changeAnswers((answer) => {
    const clusterId = isFirst ? '' : answer.peer.clusterId
    isFirst = false
    return { ...answer, peer: { ...answer.peer, clusterId } }
  })
  const peers = [{ addresses: [`127.0.0.1:${site.ports[1]}`] }]
  await Promise.race([site.start(4, { ...token, peers }), site.says(/another cluster/).catch(() => undefined)])
  expect(site.said.join('\n')).not.toContain('another cluster')
  await site.voters(1, 2, 3, 4)
})

test('a replica gets a snapshot and serves reads, but votes only after its promotion', async () => {
  const site = await Site.empty()
  const before = await open(site.directory(1))
  await before.put('first', 'from before the cluster')
  await before.close()
  await site.startAll(1, 2, 3)
  await site.start(4, await site.invite(4, 'replica'))
  expect(await site.get(4, 'first')).toBe('from before the cluster')
  await site.start(5, await site.invite(5))
  await site.voters(1, 2, 3, 5)
  expect(site.node(1).view.members[3]).toMatchObject({ name: '4', role: 'learner', standing: 'replica' })
  await site.change((control) => control.promote('4'))
  await site.voters(1, 2, 3, 4, 5)
})

test('a token is stored only as a hash and admits its node once; a removed member stays refused', async () => {
  const site = await Site.ofThree()
  const token = await site.invite(4)
  await expect(site.start(4)).rejects.toThrow('varve cluster add 4')
  await site.start(4, token)
  await site.voters(1, 2, 3, 4)
  await site.remove(4)
  await site.says(/^4: Member "4" was removed/)
  await expect(site.start(4, token)).rejects.toThrow(/was removed.*was used/)
  await site.stop(1)
  for (const file of readdirSync(site.directory(1), { withFileTypes: true }).filter((one) => one.isFile())) {
    expect(readFileSync(join(site.directory(1), file.name)).includes(token.joinToken), file.name).toBe(false)
  }
})

test.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates'))(
  'a node joins over TLS',
  async () => {
    const site = await Site.empty()
    const { ca, first, second } = makeCertificates(site.root)
    await site.start(1, { peers: [], tls: { ...first, ca: ca.cert } })
    await site.put('first', '1')
    await site.change((control) => control.invite({ name: 'second', as: 'voter', token: 'secret', validMs: 600_000 }))
    await site.start(4, { name: 'second', joinToken: 'secret', tls: { ...second, ca: ca.cert } })
    expect(await site.get(4, 'first')).toBe('1')
  }
)

test('a member that was removed while it was down learns it at its start', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  await site.remove(3)
  await site.start(3)
  await site.says(/^3: Member "3" was removed/)
  expect(site.nodes.has(3)).toBe(false)
})

async function putDatabase(site: Site, n: number): Promise<void> {
  await using own = await open(site.directory(n))
  await own.put('mine', '1')
}

test('a node with a database of its own does not join', async () => {
  const site = await Site.ofThree()
  await putDatabase(site, 4)
  await expect(site.start(4, await site.invite(4))).rejects.toThrow('empty data directory')
})

test.each([
  { holder: 1, withToken: [2, 3] },
  { holder: 3, withToken: [1] },
  { holder: 2, withToken: [1, 2, 3] }
])('used tokens do not hinder a restore: %j', async ({ holder, withToken }) => {
  const site = await Site.empty()
  await putDatabase(site, holder)
  await Promise.all([1, 2, 3].map((n) => site.start(n, withToken.includes(n) ? { joinToken: 'used' } : {})))
  for (const n of [1, 2, 3]) expect(await site.get(n, 'mine')).toBe('1')
})

test.each([2, 3])('%i used tokens do not hinder the restore of an archive', async (count) => {
  const site = await Site.empty()
  const start = (n: number) =>
    site.start(n, { seed: () => putDatabase(site, n), ...(n <= count && { joinToken: 'used' }) })
  await Promise.all([1, 2, 3].map(start))
  for (const n of [1, 2, 3]) expect(await site.get(n, 'mine')).toBe('1')
})

test('nodes that all have a token begin no empty cluster if the archive is empty', async () => {
  const site = await Site.empty()
  const starts = [1, 2, 3].map((n) => site.start(n, { seed: async () => {}, joinToken: 'used' }))
  await expect(Promise.race(starts)).rejects.toThrow('remove cluster.join_token')
  expect(site.nodes.size).toBe(0)
})

test.each([1, 3])('node %i begins no empty cluster if it has a token', async (withToken) => {
  const site = await Site.empty()
  const starts = [1, 2, 3].map((n) => site.start(n, n === withToken ? { joinToken: 'used' } : {}))
  await expect(starts[withToken - 1]).rejects.toThrow(/has a join token, but.*remove cluster\.join_token/)
  expect(site.nodes.size).toBe(0)
})

test('nodes that all have a token and no data name the token while they wait', async () => {
  const site = await Site.empty()
  for (const n of [1, 2, 3]) site.start(n, { joinToken: 'used' }).catch(() => {})
  await site.says(/^2: Waiting for a leader.*remove cluster\.join_token/)
  expect(site.nodes.size).toBe(0)
})

test('a member moves while the others run, and clients are told its new address', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  site.ports[3] = site.ports[7] as number
  await site.start(3)
  await site.voters(1, 2, 3)
  expect(await site.get(3, 'first')).toBe('1')
  await site.stop(1, 2, 3)
  expect((await site.start(1)).view.members[2]?.port).toBe(site.ports[7])
})

test('a cluster at new addresses does not dial the old ones, not even after a restart', async () => {
  const site = await Site.ofThree()
  await site.stop(1, 2, 3)
  const [oldPort] = site.ports.splice(1, 3, ...site.ports.slice(7)).slice(2)
  await site.startAll(1, 2)
  await site.get(1, 'first')
  let dialled = 0
  const original = createServer((socket) => {
    dialled++
    socket.destroy()
  })
  onTestFinished(() => void original.close())
  await once(original.listen(oldPort, '127.0.0.1'), 'listening')
  await site.stop(1)
  await site.start(1)
  expect([await site.get(1, 'first'), dialled]).toEqual(['1', 0])
})

test.each([
  ['nothing listens', 8, /ECONNREFUSED/],
  ['another member listens', 2, /Node "2" answers there/]
])('a node that advertises an address where %s says so, and keeps its token', async (_, n, cause) => {
  const site = await Site.ofThree()
  const token = await site.invite(4)
  const ending = new AbortController()
  const started = site.start(4, { ...token, reachedAt: { port: site.ports[n] as number }, signal: ending.signal })
  const warning = (): string | undefined => site.said.find((line) => /^4: .*replication\.advertise/.test(line))
  await site.until(() => site.nodes.has(4) || warning() !== undefined)
  expect(warning()).toMatch(cause)
  expect(warning()).toContain(`127.0.0.1:${site.ports[n]}`)
  ending.abort()
  await expect(started).rejects.toThrow()
  await site.start(4, token)
  await site.voters(1, 2, 3, 4)
})

test('a member that restarts with a wrong advertised address says so', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  // At its former port, the others could reach it before they have learnt the new address.
  const listen = { host: '127.0.0.1', port: site.ports[7] as number }
  await site.start(3, { listen, reachedAt: { port: site.ports[8] as number } })
  await site.says(new RegExp(`^3: .*127.0.0.1:${site.ports[8]}.*replication.advertise`))
})
