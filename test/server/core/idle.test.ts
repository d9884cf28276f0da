// An idle server sets few timers besides its tick of each second, and still reports expiries in time.
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { askLines } from '../support/ask.ts'
import { clientOf, databaseStore, FakeClock, served } from '../support/served.ts'

test('with expiring keys and fields, and a subscriber of expiries', async () => {
  const clock = new FakeClock()
  const store = await databaseStore(scratch(), { clock: clock.dateMs })
  const after = vi.spyOn(clock as { after: FakeClock['after'] }, 'after')
  const server = await served({ store, clock, keyspaceEvents: 'Exh' })
  const [client, subscriber] = [await clientOf(server), await clientOf(server)]
  await askLines(subscriber, 'SUBSCRIBE __keyevent@0__:expired')
  const pass = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      clock.pass(1)
      await turn()
    }
  }
  const pauses = (): number[] => after.mock.calls.map(([ms]) => ms)
  await askLines(client, 'SET key value EX 86400', 'HSET hash kept 1', 'HSETEX hash EX 86400 FIELDS 1 field 1')
  const timersInMinute = async (): Promise<number[]> => {
    after.mockClear()
    await pass(60)
    return pauses()
  }
  // Keys and fields each read the date every ten seconds.
  await expect.poll(timersInMinute, { interval: 1 }).toEqual(Array(12).fill(10_000))
  await askLines(client, 'SET soon value EX 1', 'HSETEX hash EX 1 FIELDS 1 soon 1')
  expect(pauses().slice(-2).sort()).toEqual([100, 50])
  clock.offMs = 86_400_000
  const expired = async (): Promise<number> => pass(1).then(() => server.statistics.counts.fieldsExpiredInBackground)
  await expect.poll(expired, { interval: 1 }).toBe(2)
})
