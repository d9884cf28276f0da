// Tests leadership as a member sees it, and the result of calls that only the leader answers.
import { expect, test } from 'vitest'
import { Leadership } from '../../../../server/cluster/member/leadership.ts'
import { keepsCaller } from '../../../support/garbage.ts'

function leadership() {
  const state = { nowMs: 0 }
  const all = new Leadership({
    id: 1,
    nowMs: () => state.nowMs,
    addressOf: (id) => (id === 2 ? 'two:6379' : undefined)
  })
  return { all, state }
}

const codeOf = (error: unknown) => (error as { code?: string }).code

test('a leader may decide once an entry of its term is applied', async () => {
  const { all } = leadership()
  const before = all.whenReady()
  all.roleChanged({ leader: 1, role: 'leader' })
  expect([all.isLeader, all.isReady]).toEqual([true, false])
  const held = all.whenReady()
  all.ready()
  await Promise.all([before, held])
  expect(all.whenReady()).toBe(undefined)
  all.roleChanged({ leader: 0, role: 'follower' })
  expect([all.isLeader, all.isReady, all.leader, all.lastLeader]).toEqual([false, false, 0, 1])
})

test('a follower returns the address of the leader, also to waiting calls', async () => {
  const { all } = leadership()
  const held = Promise.resolve(all.whenReady()).catch((error: unknown) => error)
  all.roleChanged({ leader: 2, role: 'follower' })
  expect(await held).toMatchObject({ code: 'NOT_LEADER', leader: 'two:6379' })
  all.ready()
  expect(all.isReady).toBe(false)
  await expect(all.whenReady()).rejects.toMatchObject({ code: 'NOT_LEADER' })
  all.roleChanged({ leader: 3, role: 'follower' })
  await expect(all.whenReady()).rejects.toMatchObject({ code: 'NOT_LEADER', leader: undefined })
})

test('a call is rejected after two seconds, and all calls when the member closes', async () => {
  const { all, state } = leadership()
  const first = Promise.resolve(all.whenReady()).catch(codeOf)
  state.nowMs = 1_500
  const second = Promise.resolve(all.whenReady()).catch(codeOf)
  all.tick()
  state.nowMs = 2_000
  all.tick()
  expect(await first).toBe('NO_LEADER')
  all.close(Object.assign(new Error('it is over'), { code: 'OVER' }))
  expect(await second).toBe('OVER')
})

test('the error that refused calls share does not keep the first of them', async () => {
  const leadership = new Leadership({ id: 1, nowMs: () => 0, addressOf: () => 'leader:9000' })
  leadership.roleChanged({ leader: 2, role: 'follower' })
  expect(await keepsCaller(() => leadership.notLeader())).toBe(false)
  expect(leadership.notLeader()).toBe(leadership.notLeader())
})
