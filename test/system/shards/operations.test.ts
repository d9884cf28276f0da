// Operations of whole servers: parallel moves, a controller that is cut off, and an etcd as it runs in production.

import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { fieldsOf } from '../../../lib/base/fields.ts'
import { systemClock } from '../../../server/base/net/clock.ts'
import { etcdError } from '../../../server/cluster/shards/etcd/errors.ts'
import { Etcd } from '../../../server/cluster/shards/etcd/etcd.ts'
import { Gateway } from '../../../server/cluster/shards/etcd/gateway.ts'
import { callNames } from '../../../server/cluster/shards/moves/messages.ts'
import type { MemberShard } from '../../../server/core/store/shard-state.ts'
import { StoreError } from '../../../server/core/store/store.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { connectTo } from '../../server/support/ask.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { isLong } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from './support/shards.ts'
import {
  addAt,
  balance,
  changeAt,
  cheapHashes,
  etcdOfTest,
  login,
  requireLogins,
  shardsAt
} from './support/with-etcd.ts'

const slotCounts = async (site: ServedShards) =>
  (await site.member('b').shards.control.status())?.shards.map(({ slotCount }) => slotCount)

async function started(sizes: Record<string, number>): Promise<ServedShards> {
  const { endpoints } = await etcdOfTest()
  return ServedShards.unsharded(sizes, () => ({ shards: { etcd_endpoints: endpoints } }))
}

describe.runIf(skipUnless(...needsEtcd))('operations', () => {
  test('two moves run at once, and another shard takes the office of a controller that is cut off', async () => {
    const site = await started({ a: 1, b: 1, c: 1, d: 1 })
    const [a, b] = [site.member('a'), site.member('b')]
    const asks = await Promise.all(site.members.map(({ port }) => connectTo({ port })))
    const keys = Array.from({ length: 100 }, (_, i) => `key${i}`)
    await asks[0]?.(`MSET ${keys.map((key) => `${key} of-${key}`).join(' ')}`)
    await balance(site, 'ab')
    for (const name of 'cd') await addAt(a, site.member(name))
    const sending = new Set<string>()
    let isCut = false
    for (const { shards, shardId } of site.members) {
      const call = shards.calls.call.bind(shards.calls)
      vi.spyOn(shards.calls, 'call').mockImplementation(async (to, name, request) => {
        if (isCut && (shardId === a.shardId) !== (to === a.shardId)) throw new Error('The network is cut.')
        if (name === callNames.batch) await until(() => sending.add(shardId).size >= 2)
        return call(to, name, request)
      })
    }
    await changeAt(a, 'rebalance')
    expect(await slotCounts(site)).toEqual([4096, 4096, 4096, 4096])
    for (const key of keys) {
      const replies = await Promise.all(asks.map((ask) => ask(`GET ${key}`)))
      expect(replies.filter((reply) => !reply.startsWith('-MOVED'))).toEqual([`$${key.length + 3} of-${key}`])
    }

    isCut = true
    // This saves the time until the links notice it.
    if (!isLong) vi.spyOn(a.shards, 'isReachable').mockImplementation((id) => id === a.shardId)
    const transfers = [{ sourceId: b.shardId, targetId: site.member('c').shardId, slots: [[8192, 8192]] }] as const
    await expect.poll(() => b.shards.control.change({ kind: 'migrate', transfers })).toBeDefined()
    await expect.poll(() => slotCounts(site)).toEqual([4096, 4095, 4097, 4096])
    await until(() => !a.shards.control.figures.isController)
  })

  test('add can follow init at a follower that is behind, and outlasts an election in the new group', async () => {
    const site = await started({ a: 2, b: 1 })
    const [follower, b] = [site.member('a', 2), site.member('b')]
    // The follower sees the record only when it waits for the leader's log.
    const [shard, { reads }] = [follower.store.shard as MemberShard, follower.store]
    const update = vi.spyOn(shard, 'update').mockReturnValue()
    await changeAt(follower, 'init')
    vi.spyOn(reads, 'barrier').mockImplementationOnce(() => {
      update.mockRestore()
      shard.update()
      return reads.barrier()
    })
    const replace = vi
      .spyOn(b.serving.server.view.users, 'replace')
      .mockRejectedValueOnce(new StoreError('OUTCOME_UNKNOWN', 'The leader was lost.'))
      .mockRejectedValueOnce(new StoreError('NO_LEADER', 'There is no leader.'))
    await addAt(follower, b)
    expect(replace).toHaveResolvedTimes(1)
  })

  test('init and the removal of the last shard report their change, although etcd answers too late', async () => {
    const a = (await started({ a: 1 })).member('a')
    const { transact } = Etcd.prototype
    const late = vi.spyOn(Etcd.prototype, 'transact').mockImplementation(async function (this: Etcd, ...args) {
      const result = await transact.apply(this, args)
      if (args[1].every((write) => 'put' in write && !write.put.includes('/shards/'))) return result
      throw etcdError('member', 'etcd has not answered.')
    })
    onTestFinished(() => late.mockRestore())
    expect((await shardsAt(a, 'init')).stdout).toContain('is the shard shard1, with all slots')
    expect((await shardsAt(a, 'remove', 'shard1')).stdout).toContain('is a cluster without shards')
    expect(a.logged.join()).toContain('etcdctl del')
  })

  test.each(['simple', 'jwt'])(
    'TLS, expiring %s tokens, compaction, and a member of etcd that hangs or dies',
    async (kind) => {
      const { ca, first } = makeCertificates(scratch())
      const tokens =
        kind === 'simple'
          ? ['--auth-token-ttl', '1']
          : ['--auth-token', `jwt,priv-key=${first.key},sign-method=HS256,ttl=2s`]
      const flags = ['--cert-file', first.cert, '--key-file', first.key, ...tokens, ...cheapHashes]
      const etcd = await etcdOfTest({ size: 3, scheme: 'https', flags })
      const { endpoints } = etcd
      const root = new Gateway(
        { endpoints: endpoints.slice(2), prefix: '', ca: ca.cert, ...login, user: 'root' },
        systemClock
      )
      atEnd(() => root.close())
      const send = (path: string, body = {}) => root.send({ path, body })
      await requireLogins({ send })
      const shards = {
        etcd_endpoints: endpoints,
        etcd_ca: ca.cert,
        etcd_user: login.user,
        etcd_password: login.password
      }
      const site = await ServedShards.unsharded({ a: 1, b: 1, c: 2 }, () => ({ shards }))
      const [a, c] = [site.member('a'), site.member('c')]
      const compact = async (): Promise<void> => {
        const { header } = await send('kv/put', { key: btoa('other') })
        await send('kv/compaction', { revision: fieldsOf(header)['revision'], physical: true })
      }
      await balance(site, 'abc')
      await compact()
      // All tokens expire, except the simple one of the controller, which etcd extends at each use.
      await sleep(7_000)
      expect(site.members.flatMap(({ logged }) => logged).join()).not.toContain('token')
      await changeAt(site.member('c', 2), 'remove', 'c')

      etcd.first.process?.signal('SIGSTOP')
      await addAt(a, c)
      await compact()
      await changeAt(a, 'rebalance')
      expect(await slotCounts(site)).toEqual([5462, 5461, 5461])

      etcd.first.process?.signal('SIGCONT')
      await etcd.members[1]?.stop()
      await changeAt(c, 'remove', 'a')
      expect(await slotCounts(site)).toEqual([8192, 8192])
      await until(() => site.members.every((member) => member === a || member.shards.control.figures.hasController))
    }
  )
})
