// Scripts and shard channels in a cluster.
import { describe, expect, test, vi } from 'vitest'
import { deadlines, msOf } from '../../../../server/base/topology/deadlines.ts'
import { tickMs } from '../../../../server/cluster/member/timing.ts'
import { seedOf } from '../../../support/campaign.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { eventually, longPrefix, neverBusy, start, threads } from './support.ts'

async function startGroup(forwardsWrites: boolean) {
  const { group, leader, follower } = await startCluster(() => ({ forwardsWrites }))
  for (const id of [leader, follower]) neverBusy(group.server(id))
  return { leader: await group.connect(leader), follower: await group.connect(follower) }
}

describe.each(threads)('on the %s thread', (_, prefix) => {
  test('a follower gets the effects of a script, reads them with EVAL_RO and refuses EVAL', async () => {
    const { leader, follower } = await startGroup(false)
    const read = `${prefix} return redis.call('get', 'k')`
    const value = await leader('EVAL', `redis.call('set', 'k', math.random()) ${read}`, 0)
    expect(value).toMatch(/^\$\d+ \d/)
    expect(await follower('EVAL_RO', read, 0)).toBe(value)
    await follower('CLIENT CAPA redirect')
    expect(await follower('EVAL', read, 0)).toMatch(/^-REDIRECT/)
  })

  test('a follower forwards a script that only it has cached, in a transaction and in a pipeline', async () => {
    const { leader, follower } = await startGroup(true)
    const sha = (await follower('SCRIPT LOAD', `${prefix} return redis.call('incr', KEYS[1])`)).slice(-40)
    for (const line of ['MULTI', `EVALSHA ${sha} 1 n`, 'INCR n']) await follower(line)
    expect(await follower('EXEC')).toBe('*2 :1 :2')
    await leader('SCRIPT FLUSH')
    const request = requestOf('EVALSHA', sha, '1', 'n')
    expect(await follower.peer.ask([request, request])).toEqual([':3\r\n', ':4\r\n'])
  })
})

test('a long script writes nothing if the term changes while it runs', async () => {
  const store = await databaseStore()
  const { ask } = await start({ store })
  let term = 0
  vi.spyOn(store, 'status').mockImplementation(() => ({ role: 'LEADER', term: ++term, commitIndex: 0 }))
  expect(await ask('EVAL', `${longPrefix} return redis.call('incr', 'n')`, 0)).toContain('The leader changed')
  expect(await ask('INCR n')).toBe(':1')
})

describe('a script without an end that a follower has forwarded', () => {
  const endless = "redis.call('set', 'k', 1) while true do end"

  async function begin(group: ServedMembers) {
    neverBusy(group.server(1))
    const running = (await group.connect(2))('EVAL', endless, 0)
    await expect.poll(() => group.members.store(1).isLocked, eventually).toBe(true)
    return { running }
  }

  test.each(['SCRIPT', 'FUNCTION'])(
    'outlasts all timeouts, until %s KILL at a member that forwards no writes',
    async (name) => {
      const group = await ServedMembers.start(seedOf('endless'), {}, (id) => ({ forwardsWrites: id === 2 }))
      const { running } = await begin(group)
      await group.pass(7)
      const third = await group.connect(3)
      expect(await third(`${name} KILL`)).toBe('+OK')
      expect(await running).toContain('Script killed by user')
      expect(await third(`${name} KILL`)).toMatch(/^-NOTBUSY/)
      expect([await third('GET k'), group.members.leader?.id]).toEqual(['$-1', 1])
    }
  )

  test('ends at FAILOVER and does not run again, while a write that has waited goes to the new leader', async () => {
    const { group } = await startCluster(() => ({ forwardsWrites: true }))
    const { running } = await begin(group)
    const waiting = (await group.connect(3))('INCR k')
    const failover = (await group.connect(1))('FAILOVER')
    await expect.poll(() => group.server(1).view.cluster?.view.isHandingOver, eventually).toBe(true)
    // The handover first waits for the writes that the leader has accepted.
    for (let ms = 0; ms < msOf(deadlines.acceptedWrites); ms += tickMs) {
      group.members.tick()
      await turns(20)
    }
    expect(await failover).toBe('+OK')
    expect(await running).toContain('has lost the leadership. Nothing was written.')
    expect(await waiting).toBe(':1')
  })
})

test('a shard message reaches the subscribers of other members, and a plain message does not reach them', async () => {
  const { leader, follower } = await startGroup(false)
  await follower('SSUBSCRIBE c')
  await leader('PUBLISH c plain')
  await leader('SPUBLISH c shard')
  expect(await follower.next()).toBe('*3 $8 smessage $1 c $5 shard')
})
