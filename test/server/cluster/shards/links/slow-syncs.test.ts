// The time limits of calls between shards, on a virtual clock.
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { withinMs } from '../../../../../lib/base/clock.ts'
import { ask } from '../../../../../server/cluster/shards/controller/poll.ts'
import { ShardConnections } from '../../../../../server/cluster/shards/links/connections.ts'
import { LeaderCalls } from '../../../../../server/cluster/shards/links/leader-calls.ts'
import { TickClock, tickMs } from '../../support/served-members.ts'

/** The shards `a` and `b`, and a follower of `a`. Each leader answers `control.wait` after `ms`. */
function site(syncMsOfB: number) {
  const clock = new TickClock()
  const shards = ['a', 'b'].map((id) => ({
    id,
    name: id,
    stamp: [0],
    members: [{ id: '1', name: id, peer: [`${id}:1`] }]
  }))
  const leaders = new Map<string, LeaderCalls>()
  const memberOf = (ownId: string, role: string, quorumSyncMs: number) => {
    const view = { ownId: '2', members: [{ id: '2', role }], quorumSyncMs }
    const live = {
      ownId,
      map: { id: 'map' },
      shard: (id: string) => shards.find((one) => one.id === id),
      onChange() {}
    }
    const open = (_: unknown, { route }: { route: { toId: string } }) => ({
      isEnded: false,
      call: (request: never, ms: number) =>
        withinMs(clock, ms, (leaders.get(route.toId) as LeaderCalls).answer(request, ownId), 'It is silent.')
    })
    const connections = new ShardConnections({ open } as never, live as never)
    const calls = new LeaderCalls({ view, clock, members: () => [] } as never, live as never, connections)
    calls.handle('control.wait', async ({ fields }) => {
      if (fields['ms'] !== 0) await new Promise<void>((resolve) => clock.after(Number(fields['ms']), resolve))
      return { fields: {} }
    })
    if (role === 'leader') leaders.set(ownId, calls)
    return { calls, view }
  }
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += tickMs, await setImmediate()) clock.tick()
  }
  const isAnswered = async (call: Promise<unknown>, ms: number) => {
    const outcome = Promise.allSettled([call])
    await pass(ms + tickMs)
    return (await outcome)[0].status === 'fulfilled'
  }
  return {
    a: memberOf('a', 'leader', 0),
    follower: memberOf('a', 'follower', 0),
    b: memberOf('b', 'leader', syncMsOfB),
    pass,
    call: ({ calls }: { calls: LeaderCalls }, to: string, ms: number, involvesAll = false) =>
      isAnswered(calls.call(to, 'control.wait', { fields: { ms }, involvesAll }), ms),
    ask: ({ calls }: { calls: LeaderCalls }, to: string, ms: number) =>
      isAnswered(ask({ shards: { calls }, clock } as never, to, 'wait', { ms }), ms)
  }
}

test('with quick disks, a call has 5 seconds and a question of the controller 2', async () => {
  const { a, call, ask } = site(0)
  expect([await call(a, 'b', 4_900), await call(a, 'b', 5_100)]).toEqual([true, false])
  expect([await ask(a, 'b', 1_900), await ask(a, 'b', 2_100)]).toEqual([true, false])
})

test('the limits grow with the syncs that another shard has reported, and stay finite', async () => {
  const { a, b, call, ask } = site(1_500)
  await call(a, 'b', 0)
  expect([await call(a, 'b', 12_000), await ask(a, 'b', 6_000), await call(b, 'b', 12_000)]).toEqual([true, true, true])
  expect([await call(a, 'b', 24_000), await ask(a, 'b', 12_000)]).toEqual([false, false])
})

test('a call to a quick shard follows the slowest one only if it involves all shards, also at a follower', async () => {
  const { a, follower, call } = site(1_500)
  await call(a, 'b', 0)
  await call(follower, 'a', 0)
  for (const member of [a, follower])
    expect([await call(member, 'a', 5_100), await call(member, 'a', 12_000, true)]).toEqual([false, true])
  expect(await call(follower, 'b', 12_000)).toBe(true)
})

test('they shrink again when the disks are quick, or their shard has been silent for long', async () => {
  const { a, b, call, pass } = site(1_500)
  await call(a, 'b', 0)
  await call(b, 'a', 0)
  b.view.quorumSyncMs = 0
  await call(a, 'b', 0)
  expect([await call(a, 'b', 5_100), await call(b, 'a', 5_100)]).toEqual([false, false])
  b.view.quorumSyncMs = 1_500
  await call(a, 'b', 0)
  await pass(180_000)
  expect(await call(a, 'b', 5_100)).toBe(false)
})
