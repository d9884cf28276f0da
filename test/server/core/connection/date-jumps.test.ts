// The durations and time limits of a server do not depend on the date.
import { expect, test } from 'vitest'
import { Pause } from '../../../../server/core/services/pause.ts'
import { connectTo } from '../../support/ask.ts'
import { FakeClock, served } from '../../support/served.ts'

const jumps = [86_400_000, -900_000]

test.each(jumps)('a jump of %d ms changes no age, and closes no connection as idle', async (offMs) => {
  const clock = new FakeClock()
  const ask = await connectTo((await served({ clock, limits: { idleMs: 60_000 } })).address)
  await ask('PING')
  clock.pass(1)
  clock.offMs = offMs
  clock.pass(4)
  expect(await ask('CLIENT', 'INFO')).toContain(' age=5 ')
  expect(await ask('INFO', 'server')).toContain('uptime_in_seconds:5 ')
})

test.each(jumps)('the longer of two pauses applies across a jump of %d ms', (offMs) => {
  const clock = new FakeClock()
  const pause = new Pause(clock)
  pause.begin('ALL', offMs > 0 ? 5000 : 1000)
  clock.offMs = offMs
  pause.begin('ALL', offMs > 0 ? 1000 : 5000)
  clock.pass(4)
  expect(pause.mode).toBe('ALL')
  clock.pass(1)
  expect(pause.mode).toBeUndefined()
})
