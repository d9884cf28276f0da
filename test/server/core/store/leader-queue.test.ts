// Tests that calls wait for a leader only for a limited time, and that they are then made once and in order.
import { expect, test } from 'vitest'
import { LeaderQueue } from '../../../../server/core/store/leader-queue.ts'
import { FakeClock } from '../../support/served.ts'

function start() {
  const clock = new FakeClock()
  const state = { isReady: false }
  const made: string[] = []
  const queue = new LeaderQueue({ nowMs: clock.dateMs, after: clock.after, isReady: () => state.isReady })
  const told: string[] = []
  const call = (name: string, made_ = () => Promise.resolve(name)) => {
    const promise = queue.run(() => {
      made.push(name)
      return made_()
    })
    void promise.then(
      (result) => told.push(`${name}: ${result}`),
      (error: { code?: string; message: string }) => told.push(`${name}: ${error.code ?? error.message}`)
    )
    return promise
  }
  const settled = () => new Promise((resolve) => setImmediate(resolve))
  return { clock, state, made, queue, told, call, settled }
}

test('a call is made at once if there is a leader', () => {
  const { state, made, call } = start()
  state.isReady = true
  void call('a')
  expect(made).toEqual(['a'])
})

test('calls wait for a leader and are made in order', async () => {
  const { state, made, queue, told, call, settled } = start()
  for (const name of ['a', 'b', 'c']) void call(name)
  queue.release()
  expect(made).toEqual([])
  state.isReady = true
  queue.release()
  expect(made).toEqual(['a', 'b', 'c'])
  await settled()
  expect(told).toEqual(['a: a', 'b: b', 'c: c'])
  expect(queue.count).toBe(0)
})

test('no call overtakes waiting calls, even if it is made while they are released', async () => {
  const { state, made, queue, call, settled } = start()
  void call('a', () => {
    void call('c')
    return Promise.resolve('a')
  })
  void call('b')
  state.isReady = true
  void call('late')
  expect(made).toEqual([])
  queue.release()
  await settled()
  expect(made).toEqual(['a', 'b', 'late', 'c'])
})

test('the remaining calls wait again when the leader is lost', () => {
  const { state, made, queue, call } = start()
  void call('a', () => {
    state.isReady = false
    return Promise.resolve('a')
  })
  void call('b')
  state.isReady = true
  queue.release()
  expect([made, queue.count]).toEqual([['a'], 1])
})

test('without a leader, each call is rejected after two seconds and never made', async () => {
  const { clock, made, told, call, settled } = start()
  void call('a').catch(() => {})
  clock.pass(1)
  void call('b').catch(() => {})
  await settled()
  expect(told).toEqual([])
  clock.pass(1)
  await settled()
  expect(told).toEqual(['a: NO_LEADER'])
  clock.pass(1)
  await settled()
  expect([told, made]).toEqual([['a: NO_LEADER', 'b: NO_LEADER'], []])
})

test('an exception rejects its call, and close rejects all calls', async () => {
  const { state, queue, told, call, settled } = start()
  void call('a', () => {
    throw new Error('thrown')
  }).catch(() => {})
  state.isReady = true
  queue.release()
  state.isReady = false
  void call('b').catch(() => {})
  queue.close()
  await settled()
  expect(told.sort()).toEqual(['a: thrown', 'b: NO_LEADER'])
})
