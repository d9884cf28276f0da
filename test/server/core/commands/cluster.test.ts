// The role of a member, and which connections may use the commands of the cluster.
import { expect, test } from 'vitest'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { expectReply } from '../../support/ask.ts'
import { respOf } from '../../support/raw-client.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { usersWith } from '../../support/users.ts'

test('HELLO tells the role of the member', async () => {
  const { connect, leader, follower } = await startCluster()
  for (const [id, role] of [
    [leader, 'master'],
    [follower, 'replica']
  ] as const) {
    const client = await connect(id)
    client.send(Buffer.concat([respOf('HELLO'), respOf('QUIT')]))
    const words = (await client.rest()).split('\r\n')
    expect(words[words.indexOf('mode') + 2]).toBe('cluster')
    expect(words[words.indexOf('role') + 2]).toBe(role)
  }
})

test('the commands for cluster clients need a login, but no role; those that change the cluster need a role', async () => {
  const users = () => usersWith('ada', '+@read ~a*')
  const { group } = await startCluster(async () => ({ users: await users() }))
  const client = await clientOf(group.server(1))
  const noAuth = '-NOAUTH Authentication required.\r\n'
  for (const words of ['SENTINEL MASTERS', 'CLUSTER SLOTS', 'READONLY', 'SUBSCRIBE +switch-master']) {
    await expectReply(client, words.split(' '), noAuth)
  }
  await expectReply(client, ['AUTH', 'ada', 'ada'], '+OK\r\n')
  await expectReply(client, ['READONLY'], '+OK\r\n')
  await expectReply(client, ['CLUSTER', 'KEYSLOT', 'foo'], ':12182\r\n')
  await expectReply(client, ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'nobody'], '*-1\r\n')
  client.send(Buffer.concat([respOf('VARVE.CLUSTER', 'TRANSFER'), respOf('QUIT')]))
  expect(await client.rest()).toMatch(/^-NOPERM /)
})

test('a server without a cluster refuses cluster commands', async () => {
  const client = await clientOf(await served({ store: await databaseStore() }))
  for (const words of ['CLUSTER SLOTS', 'CLUSTER INFO', 'READONLY', 'READWRITE', 'ASKING']) {
    await expectReply(client, words.split(' '), '-ERR This instance has cluster support disabled\r\n')
  }
  await expectReply(
    client,
    ['SENTINEL', 'MASTERS'],
    '-ERR This instance has sentinel support disabled: it is no member of a cluster\r\n'
  )
  await expectReply(
    client,
    ['VARVE.CLUSTER', 'STATUS'],
    '-ERR this server runs alone: it is no member of a cluster\r\n'
  )
  await expectReply(client, ['INFO', 'cluster'], '$30\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n')
})
