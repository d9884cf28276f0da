import { expect, test } from 'vitest'
import { LongReplies } from '../../../../server/cluster/forwarding/long-replies.ts'
import { FakeClock } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'

const mebibyte = 2 ** 20

function start() {
  const clock = new FakeClock()
  const all = new LongReplies(clock.after)
  const admitted: string[] = []
  /** Asks for a share, and waits for it if there is no room. */
  const ask = (name: string, mebibytes: number, isBacklogged = () => false) => {
    const share = all.shareOf(isBacklogged)
    if (share.admit(mebibytes * mebibyte)) admitted.push(name)
    else share.wait().then(() => admitted.push(name))
    return share
  }
  return { clock, ask, admitted: () => turns(1).then(() => admitted.join(' ')) }
}

test('shares wait in their order, and only one alone exceeds the total', async () => {
  const { ask, admitted } = start()
  const [first, large] = [ask('first', 5), ask('large', 20), ask('small', 1), ask('last', 7)]
  expect(await admitted()).toBe('first')
  first.release()
  expect(await admitted()).toBe('first large')
  expect(large.admit(20 * mebibyte)).toBe(true)
  large.release()
  expect(await admitted()).toBe('first large small last')
})

test('a backlogged link delays only its own shares, until the backlog is gone', async () => {
  const { clock, ask, admitted } = start()
  let isBacklogged = true
  ask('slow', 1, () => isBacklogged)
  ask('other', 1)
  clock.pass(1)
  expect(await admitted()).toBe('other')
  isBacklogged = false
  clock.pass(1)
  expect(await admitted()).toBe('other slow')
})
